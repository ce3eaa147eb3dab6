/** Runs mlflow_differential.py. */
import { join } from 'node:path'
import { expect } from 'vitest'
import { envOf } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'
import type { Scripts } from './kit.ts'

export const MLFLOW_ENV = { MLFLOW_TRACKING_URI: 'rankzero://', MLFLOW_ALLOW_FILE_STORE: 'true' }
const SCRIPT = join(import.meta.dirname, 'mlflow_differential.py')

/** Logs `seeds` sequences, `perRun` of them to each rankzero run, and reads them from another process. */
export async function logToBothStores(place: Scripts, first: number, seeds: number, perRun: number) {
  // Not `place.alone()`, which expects no findings: these sequences log NaN.
  const python = async (...args: string[]): Promise<string> => {
    const env = { ...envOf(place), ...MLFLOW_ENV, PYTHONDONTWRITEBYTECODE: '' }
    const done = await place.run(['/usr/bin/env', place.python, SCRIPT, ...args], env, place.folder)
    expect(done.code, done.stderr).toBe(0)
    return done.stdout
  }
  await python('write', ...[first, seeds, perRun].map(String))
  await until('the end of all runs', 120_000, () =>
    place.runs().every((run) => place.picture(run)?.state === 'ended'),
  )
  const stdout = await python('read')
  const { expected, actual } = JSON.parse(stdout) as Record<'expected' | 'actual', { runs: object }>
  expect(Object.keys(expected.runs).length).toBeGreaterThan(seeds)
  return { expected, actual }
}
