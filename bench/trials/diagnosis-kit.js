// Runs a job of two ranks twice at once, with diagnosis and without it.
import { execFile } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { CLI, objectsIn, remove } from '../kit.js'

async function meansOf(command, isOn) {
  const dir = mkdtempSync(join(tmpdir(), 'diagnosis-'))
  try {
    const words = [CLI, 'run', '--nproc', '2', '--dir', dir, '--', ...command]
    const variables = { RANKZERO_DIAGNOSIS: isOn ? 'on' : 'off', OMP_NUM_THREADS: '1', CUDASIM_DIR: dir }
    const { stdout } = await promisify(execFile)(process.execPath, words, {
      env: { ...process.env, ...variables },
    })
    const ranks = objectsIn(stdout)
    if (ranks.some(({ isProbed }) => isProbed !== isOn))
      throw new Error(`diagnosis is not ${variables.RANKZERO_DIAGNOSIS}`)
    const meanOf = (name) => ranks.reduce((sum, rank) => sum + rank[name], 0) / ranks.length
    return Object.fromEntries(Object.keys(ranks[0]).map((name) => [name, meanOf(name)]))
  } finally {
    remove(dir)
  }
}

/** Each rank prints a JSON object. Returns the means of its fields. */
export async function withAndWithoutDiagnosis(command) {
  const [off, on] = await Promise.all([meansOf(command, false), meansOf(command, true)])
  return { off, on }
}
