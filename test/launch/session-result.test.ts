import { describe, expect, it } from 'vitest'
import { withOptionNames } from '../../lib/cli/session-errors.ts'
import { awaitedRun, conductOf, resultOf, type Launch } from '../../lib/launch/launcher-api/core-result.ts'
import { NO_BOOKS, type RunStatus } from '../../lib/record/run-status.ts'

const statusOf = (more: object) =>
  ({
    state: 'ended',
    status: 'finished',
    books: NO_BOOKS,
    fault: null,
    backends: [],
    ...more,
  }) as never as RunStatus

/** `b2!` is a call of command b that logs to run 2 and fails. `^` before it is a `restart()`. */
function jobStatus(calls: string, exit: 'finished' | 'failed' | 'killed' = 'finished') {
  const statuses = new Map<string, string>()
  const launches = calls.split(' ').map((word, pid): Launch => {
    const [, restart, call = '', run = '', failure] = /^(\^)?(\w)(\d)?(!)?$/.exec(word) ?? []
    if (run) statuses.set(run, failure ? 'failed' : 'finished')
    const exits = [{ rank: 0, pid, exit: failure ? 1 : 0, signal: null, stopped: false }]
    return { call, isRestart: restart !== undefined, meetings: run ? [run] : [], exits }
  })
  const runs = [...statuses].map(([id, status]) => awaitedRun({ meeting: id, id }, statusOf({ status })))
  return resultOf('1', runs, conductOf(launches, exit)).status
}

describe('the status of a job', () => {
  it.each([
    ['a1 b2', 'finished'],
    ['a1 b2!', 'failed'],
    ['a1! b2', 'failed'],
    ['a1 b! c2', 'failed'],
    ['a1! ^b1', 'finished'],
    ['a1 b2! ^c3', 'finished'],
    ['a1 b2! ^b3! ^c4 d5', 'finished'],
    ['a1 b2! ^b3!', 'failed'],
    ['a1! b2! ^b3', 'failed'],
    ['a1! b2 a3', 'finished'],
    ['a1 a2!', 'failed'],
    ['a1 b! ^b2', 'finished'],
  ])('after %s is %s', (calls, status) => expect(jobStatus(calls)).toBe(status))

  it.each(['failed', 'killed'] as const)('is %s if the launcher says so after its runs', (exit) =>
    expect(jobStatus('a1 b2', exit)).toBe(exit),
  )

  const guests = { state: 'live', liveJobs: ['other'] }
  const roles = [{ role: 'eval', main: false, status: 'failed' }]
  it.each([
    ['has not ended', { state: 'draining', status: null }, null, null],
    ['shows the end of an earlier job', { state: 'live' }, null, null],
    ['is kept open by a guest', guests, null, 'finished'],
    ['it has visited', { roles }, 'eval', 'failed'],
  ])('with a run that %s', (_, status, role, expected) => {
    const run = awaitedRun({ meeting: 'm', id: '1' }, statusOf(status), role)
    expect(resultOf('1', [run], conductOf([], 'finished')).status).toBe(expected)
  })
})

it.each([
  ['everything has arrived', {}, {}, []],
  ['points are left', {}, { pending: 3, fault: 'refused' }, [['mlflow', 3, 0, 'refused']]],
  ['files are left', {}, { assets: { pending: 1 }, versions: { pending: 2 } }, [['mlflow', 0, 3, null]]],
  ['only the end is left', {}, { state: 'retrying' }, [['mlflow', 0, 0, null]]],
  ['the ledger lacks points', { books: { pending: 5 } }, {}, [['local', 5, 0, null]]],
  ['the run is open', { state: 'draining' }, {}, [['local', 0, 0, null]]],
])('lists what is pending if %s', (_, status, backend, expected) => {
  const backends = [{ name: 'mlflow', state: 'ended', pending: 0, link: 'http://m/1', ...backend }]
  const { run } = awaitedRun({ meeting: 'm', id: '1' }, statusOf({ backends, ...status }))
  expect(run.pending.map(Object.values)).toEqual(expected)
  expect(run.links).toEqual({ mlflow: 'http://m/1' })
})

it.each([
  ['choose another --key, or use --on-collision wait', 'choose another key, or use on_collision wait'],
  ['worldSize is 0', 'world_size is 0'],
  ["the run's --name is '--key onHang'", "the run's name is '--key onHang'"],
  ['no runs in /data/onHang', 'no runs in /data/onHang'],
  ['use: rankzero sync R --dir D; or set --dir', 'use: rankzero sync R --dir D; or set dir'],
  ['--unknown stays', '--unknown stays'],
])('an error names options: %s', (text, expected) => expect(withOptionNames(text, true)).toBe(expected))
