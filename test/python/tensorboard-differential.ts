/** Compares a run under `--take` with the event files of the same calls without rankzero. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import type { Place } from '../scenario/harness.ts'
import { envOf } from './kit.ts'

const CALLS = join(import.meta.dirname, 'tensorboard_calls.py')

/** tensorboardX imports comet_ml if that is installed. */
export const QUIET = { COMET_ERROR_TRACKING_ENABLE: 'false', RANKZERO_PROVENANCE: 'no', OMP_NUM_THREADS: '1' }

type Found = Record<string, unknown[]>
type Result = { names: string[]; expected: Found; actual: Found }

export const warningsOf = (stderr: string): string[] =>
  Array.from(stderr.matchAll(/tensorboard: ([^:]+): /g), (match) => match[1]!).toSorted()

export const eventFilesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.includes('tfevents'))

/** Plays the call sequences of `count` seeds from `first` on, and returns the warnings. */
export async function expectSameAsTensorBoard(
  place: Place,
  python: string,
  take: string,
  [first, count]: [number, number],
): Promise<string> {
  const env = { ...envOf(place), ...QUIET }
  const run = async (launcher: string[], mode: string): Promise<Result & { stderr: string }> => {
    const done = await place.run([...launcher, python, CALLS, mode, `${first}`, `${count}`], env, place.root)
    expect(done.code, done.stderr).toBe(0)
    const result = JSON.parse(readFileSync(join(place.root, `${mode}.json`), 'utf8')) as Result
    return { ...result, stderr: done.stderr }
  }
  const taken = await run(['run', '--take', take, '--'], 'play')
  const { names, expected, actual } = await run(['/usr/bin/env'], 'compare')

  for (const [kind, values] of Object.entries(expected)) expect(values.length, kind).toBeGreaterThan(0)
  expect(actual).toEqual(expected)
  expect(names).toContain('torch.utils.tensorboard.summary.hparams.')
  expect(names).toContain('tensorboardX.SummaryWriter.add_embedding')
  expect(taken.names).toEqual(names)
  const files = take.endsWith('+') ? eventFilesIn(join(place.root, 'compare')).length : 0
  expect(eventFilesIn(join(place.root, 'play'))).toHaveLength(files)
  return taken.stderr
}
