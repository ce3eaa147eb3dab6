/** Runs one script with the real trackers, or under `--take`, for tests that compare the two. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { envOf } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'
import type { Scripts } from './kit.ts'

/** A run ends soon after its process, so only a hang reaches this limit. */
const END_MS_MAX = 120_000
const OFFLINE = { WANDB_MODE: 'offline', WANDB_ERROR_REPORTING: 'false', WANDB_SILENT: 'true' }

async function resultOf<T>(
  place: Scripts,
  launcher: string[],
  [script, ...args]: string[],
  env: NodeJS.ProcessEnv,
): Promise<T> {
  const out = join(place.root, 'result.json')
  const command = [...launcher, place.python, join(import.meta.dirname, script!), out, ...args]
  const folders = { WANDB_DATA_DIR: place.root, WANDB_CACHE_DIR: place.root, WANDB_CONFIG_DIR: place.root }
  const done = await place.run(command, { ...OFFLINE, ...folders, ...env }, place.folder)
  expect(done.code, done.stderr + done.stdout).toBe(0)
  return JSON.parse(readFileSync(out, 'utf8')) as T
}

/** Runs `SCRIPT OUT ARGS... real` without rankzero, and returns the JSON that it wrote to OUT. */
export const withRealTrackers = <T>(place: Scripts, script: string[]): Promise<T> =>
  resultOf(place, ['/usr/bin/env'], [...script, 'real'], {})

/** Runs `SCRIPT OUT ARGS...` under `--take`, and returns the JSON in OUT once all of its runs have ended. */
export async function withTake<T>(place: Scripts, trackers: string, script: string[]): Promise<T> {
  const env = { ...envOf(place), PYTHONPATH: undefined }
  const result = await resultOf<T>(place, ['run', '--take', trackers, '--'], script, env)
  await until('the end of all runs', END_MS_MAX, () =>
    place.runs().every((run) => place.picture(run)?.state === 'ended'),
  )
  return result
}
