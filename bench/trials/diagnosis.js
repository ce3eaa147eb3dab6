// What the probe of diagnosis costs a rank: CPU time per 50 ms step of a DDP job, with it and without it.
// Both jobs run at once, so that they share the machine's noise.
// The optional argument is a Python with PyTorch.
import { BENCH_PYTHON, benchPath, report } from '../kit.js'
import { withAndWithoutDiagnosis } from './diagnosis-kit.js'

const STEP_MICROS = 50_000

const { off, on } = await withAndWithoutDiagnosis([
  process.argv[2] ?? BENCH_PYTHON,
  benchPath('trials/diagnosis.py'),
])
report({
  'CPU, off': off.micros,
  'CPU, on': on.micros,
  overhead: (100 * (on.micros - off.micros)) / STEP_MICROS,
})
