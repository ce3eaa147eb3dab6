// What the probe costs the training thread in a step with 1,000 collectives, on a simulated GPU.
// Both jobs run at once, so that they share the machine's noise.
// The optional argument is a Python with the CUDA build of PyTorch.
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildSimulator } from '../../test/gpu/build.js'
import { BENCH_PYTHON, benchPath, remove, report } from '../kit.js'
import { withAndWithoutDiagnosis } from './diagnosis-kit.js'

const dir = mkdtempSync(join(tmpdir(), 'collectives-'))
try {
  const library = join(dir, 'libcuda.so.1')
  buildSimulator(library)
  const python = [`LD_PRELOAD=${library}`, 'CUDASIM_SPIN=0', process.argv[2] ?? BENCH_PYTHON]
  const { off, on } = await withAndWithoutDiagnosis(['env', ...python, benchPath('trials/collectives.py')])
  const added = on.micros - off.micros
  report({ 'CPU, off': off.micros, 'CPU, on': on.micros, overhead: (100 * added) / off.stepMicros })
} finally {
  remove(dir)
}
