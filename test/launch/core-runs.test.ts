/** Which runs of a job are over while COMMAND goes on. */
import { describe, expect, it } from 'vitest'
import { runsOf } from '../../lib/launch/core-runs.ts'
import { JOIN_TIMEOUT_MS } from '../../lib/base/limits.ts'
import { laterMeeting, programBase, type JobRun } from '../../lib/rank/index.ts'

const JOB = 'a'.repeat(32)
const line = (over: Partial<JobRun>): JobRun => {
  const { base = JOB, nth = 0 } = over
  return {
    base, nth, meeting: laterMeeting(base, nth), rank: 0, world: 1, pid: 10, launch: 's', named: '-.-.-',
    ...over,
  }
}
/** A process that has begun and ended runs 0 to `last`, the last one perhaps not. */
const through = (pid: number, rank: number, world: number, last: number, ended = false): JobRun[] =>
  Array.from({ length: last + 1 }, (_, nth) => [
    line({ pid, rank, world, nth }), ...nth < last || ended ? [line({ pid, rank, world, nth, exit: 0 })] : [],
  ]).flat()
const look = (lines: JobRun[], dead: number[] = [], age = 0): boolean[] =>
  runsOf(lines, { job: JOB, isAlive: (pid) => !dead.includes(pid), ageOf: () => age }).map(({ over }) => over)

describe('a run of several ranks', () => {
  it('is over when all of them have ended it and begun the next', () => {
    expect(look([...through(10, 0, 2, 1), ...through(11, 1, 2, 1)])).toEqual([true, false])
  })

  it('waits for a rank that is still in it, or in one before it', () => {
    expect(look([...through(10, 0, 2, 2), ...through(11, 1, 2, 0)])).toEqual([false, false, false])
    expect(look([...through(10, 0, 2, 2), ...through(11, 1, 2, 1)])).toEqual([true, false, false])
  })

  it('waits a while for ranks that nobody has seen, which may have no logger at all', () => {
    expect(look(through(10, 0, 4, 1))).toEqual([false, false])
    expect(look(through(10, 0, 4, 1), [], JOIN_TIMEOUT_MS)).toEqual([true, false])
    // Who was not in the first is not waited for in the next.
    expect(look(through(10, 0, 4, 2))).toEqual([false, true, false])
  })

  it('is over without a rank that died in it', () => {
    expect(look([...through(10, 0, 2, 1), line({ pid: 11, rank: 1, world: 2 })], [11])).toEqual([true, false])
  })
})

it('the newest run stays open: its ranks may be started again', () => {
  expect(look(through(10, 0, 1, 2, true), [10])).toEqual([true, true, false])
})

it('a program with an experiment of its own is over with its process', () => {
  const base = programBase(JOB, 'eval')
  const lines = [line({}), line({ base, pid: 20 })]
  expect(look(lines)).toEqual([false, false])
  expect(look(lines, [20])).toEqual([false, true])
})

it('what a process is about to begin is no run yet', () => {
  expect(look([line({ meeting: '' })])).toEqual([])
})

it('a later stage that is killed takes the failure of COMMAND, and a finished one does not', () => {
  const lines = [...through(10, 0, 1, 0, true), line({ base: 'b', pid: 20 })]
  const facts = { job: JOB, isAlive: () => false, ageOf: () => 0, hasFailed: true }
  expect(look(lines, [10, 20])).toEqual([false, false])
  expect(runsOf(lines, facts).map(({ over }) => over)).toEqual([true, false])
  expect(runsOf(lines.slice(0, 2), facts).map(({ over }) => over)).toEqual([false])
})

it.each<[string, Partial<JobRun>, isRetriable: boolean, hadExited: boolean, over: boolean]>([
  ['has succeeded', { exit: 0 }, true, true, true],
  ['may still fail', { exit: 0 }, true, false, false],
  ['has failed', { exit: 1 }, true, true, false],
  ['has failed after end()', { exit: 0, failed: true }, true, true, false],
  ['has failed before a newer one began', { exit: 1 }, false, true, true],
])('a later run stays open only for a retry: its program %s', (_, end, isRetriable, hadExited, over) => {
  const lines = [line({ base: 'later' }), line({ base: 'later', ...end })]
  const facts = { job: JOB, isAlive: () => false, ageOf: () => 0 }
  expect(runsOf(lines, { ...facts, isRetriable: () => isRetriable, hadExited: () => hadExited }))
    .toMatchObject([{ over }])
})
