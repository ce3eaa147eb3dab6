/** The ticks that two Gloo ranks see after each step. `J` is a jump, and `|` separates unequal ranks. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { SITE, WheelPlace } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import type { Place } from '../scenario/harness.ts'

let place: Place
beforeEach(() => void (place = new WheelPlace({ RANKZERO_PROVENANCE: 'no', OMP_NUM_THREADS: '1' })))
afterEach(() => place.dispose())

const LOOPS = {
  built_before_init: '1 2 3',
  plain: '0 0 | 0 0 0',
  subgroup: '0 0 | 0 0 0',
  probe_on_rank_0: '1 2 3',
  evaluation_with_gradients: '1 2 3',
  local_steps: '1 2 3',
  local_hook: '0 0',
  skipped_step: '1 2 3 | 1 1 3',
  unused_parameters: '1 2 3',
  zero: '1 2 3',
  scaler: '1 1 3',
  fsdp1: '1 2 3 | 1 1 3',
  fsdp1_original_parameters: '1 2 3 | 1 1 3',
  fsdp2: '1 2 3 | 1 1 3',
  join: '1 J0 JJ0 | 1 2 J0 J1 J2 JJ0',
  fork: '1 1',
  compiled_model: '1 2 3',
  compiled_step: '0 0 0',
  new_group: 'J1 J2',
}

async function seen(flags: string[], opening: string, loops: string[]): Promise<Record<string, string>> {
  const program = [VENV_PYTHON, join(import.meta.dirname, 'clock_trainer.py'), opening, ...loops]
  const job = await place.run(['run', '--nproc', '2', ...flags, '--', ...program], { PYTHONPATH: SITE })
  expect(job.code, job.stderr).toBe(0)
  const ranks = [0, 1].map(
    (rank) =>
      JSON.parse(readFileSync(join(place.root, `ticks-${rank}.json`), 'utf8')) as Record<string, unknown>,
  )
  const ofBoth = (name: string): string => [...new Set(ranks.map((one) => one[name]))].join(' | ')
  return Object.fromEntries(['start', 'hooks', ...loops].map((name) => [name, ofBoth(name)]))
}

it('counts only the steps that all ranks take together', async () => {
  expect(await seen([], 'init', Object.keys(LOOPS))).toEqual({ start: '0', hooks: '1', ...LOOPS })
}, 180_000)

it.each([
  { flags: ['--no-diagnosis'], opening: 'init', start: '0', hooks: '1', ticks: '1 2 3' },
  { flags: ['--no-diagnosis', '--no-auto-log'], opening: 'init', start: '0', hooks: '0', ticks: '0 0 0' },
  { flags: ['--no-auto-log'], opening: 'lazy', start: '2', hooks: '1', ticks: '1 2 3' },
  { flags: ['--no-diagnosis'], opening: 'lazy', start: '0', hooks: '1', ticks: '0 0 0' },
])('starts at the same step on all ranks, or not at all: $flags, $opening', async (job) => {
  const { flags, opening, start, hooks, ticks } = job
  expect(await seen(flags, opening, ['built_before_init'])).toEqual({
    start,
    hooks,
    built_before_init: ticks,
  })
})
