// What the probe of diagnosis costs a rank: CPU time per 50 ms step of a DDP job, with it and without it.
// Both jobs run at once, so that they share the machine's noise.
// The optional argument is a Python with PyTorch.
import { execFile } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { BENCH_PYTHON, benchPath, CLI, remove, report } from '../kit.js'

const NPROC = 2
const STEP_MICROS = 50_000
const python = process.argv[2] ?? BENCH_PYTHON
const dir = mkdtempSync(join(tmpdir(), 'diagnosis-'))

async function microsPerStep(isOn) {
  const options = ['--nproc', String(NPROC), '--console', 'raw', '--dir', join(dir, String(isOn))]
  const command = [CLI, 'run', ...options, '--', python, benchPath('trials/diagnosis.py')]
  const env = { ...process.env, RANKZERO_DIAGNOSIS: isOn ? 'on' : 'off', OMP_NUM_THREADS: '1' }
  const { stdout } = await promisify(execFile)(process.execPath, command, { env })
  const ranks = stdout.match(/\{.*?\}/g).map((line) => JSON.parse(line))
  if (ranks.some(({ isProbed }) => isProbed !== isOn))
    throw new Error(`diagnosis is not ${env.RANKZERO_DIAGNOSIS}`)
  return ranks.reduce((sum, { micros }) => sum + micros, 0) / ranks.length
}

try {
  const [off, on] = await Promise.all([microsPerStep(false), microsPerStep(true)])
  report({ 'CPU, off': off, 'CPU, on': on, overhead: (100 * (on - off)) / STEP_MICROS })
} finally {
  remove(dir)
}
