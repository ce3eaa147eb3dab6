import { expect, test } from 'vitest'
import { greatest, least } from '../../lib/base/extremes.ts'
import { changesSince, marksOf } from '../../lib/query/charts/changes.ts'
import { historyIn } from '../../lib/query/history.ts'
import { State } from '../../lib/state/index.ts'
import { ARCHIVED_FAILURES_MAX } from '../../lib/state/limits.ts'
import { outcomeOf } from '../../lib/state/outcome.ts'
import type { Desk } from './desk.ts'
import { launchOf, newDesk, recompute, type Trainer } from './resume-desk.ts'
import { OPTIONS } from './snapshot-law.ts'
import { EAGER, NEVER, replayed, shown } from './archive-kit.ts'

const [RANKS, LAUNCHES, STEPS] = [6, 8, 10]
const KILLED = { departure: { exit: null, signal: 'SIGKILL', cause: 'pidfd' } } as const

/** Each launch loads the state of the one before, and is killed two steps after it has taken its own. */
function restarted(afterLaunch: (desk: Desk) => void = () => {}): { desk: Desk; first: Trainer[] } {
  const desk = newDesk()
  desk.state = new State(EAGER, () => {})
  const launches = Array.from({ length: LAUNCHES }, (_, n) => launchOf(RANKS, 100_000 * (n + 1)))
  let saved: string | null = null
  for (const [n, launch] of launches.entries()) {
    desk.now = launch[0]!.time + 1000
    for (const one of launch)
      (saved === null ? one : one.load(saved)).train(n * STEPS, (n + 1) * STEPS - 1, () => ({ n }))
    saved = launch[0]!.save()
    for (const one of launch) desk.join(one.train((n + 1) * STEPS, (n + 1) * STEPS + 1, () => ({ n })))
    for (const one of launch) desk.take(one)
    for (const one of launch) desk.end(one, KILLED)
    afterLaunch(desk.drain())
    recompute(desk)
  }
  return { desk, first: launches[0]! }
}

test('a restart, its rewind, the status and the indexer leave older archives packed', () => {
  const unpacked: number[] = []
  const { desk } = restarted(({ state, ledger, now }) => {
    shown(state)
    state.health(now)
    const changes = changesSince(
      ledger,
      { ...marksOf(historyIn(state)), pos: state.pos - 1 },
      historyIn(state),
    )
    for (const family of state.inside().metrics.families) changes(family)
    unpacked.push(state.archives.all.slice(0, -2).filter(({ isPacked }) => !isPacked).length)
  })
  expect(unpacked).toEqual(Array(LAUNCHES).fill(0))
  const { members, failed, omitted, books, lastSteps } = shown(desk.state)
  // When the last launch began, the one before still had the last process of most ranks.
  const old = LAUNCHES - 2
  expect([members.length, failed.length]).toEqual([2 * RANKS, 2 * RANKS + old * ARCHIVED_FAILURES_MAX])
  expect(omitted).toEqual({
    launches: old,
    members: { default: old * RANKS },
    failed: old * (RANKS - ARCHIVED_FAILURES_MAX),
  })
  expect([books.logged, lastSteps![0]!.step]).toEqual([LAUNCHES * RANKS * (STEPS + 2), LAUNCHES * STEPS + 1])
  expect(outcomeOf(desk.state).status).toBe('failed')
})

test('packed archives, also from a snapshot, give the status of a state without any', () => {
  const entries = restarted().desk.ledger.list
  const plain = shown(replayed(entries, NEVER))
  const state = replayed(entries, EAGER, [entries.length])
  state.archives.pack()
  expect(state.archives.all.map(({ isPacked }) => isPacked)).toEqual(Array(LAUNCHES - 2).fill(true))
  const lists = { members: plain.members, failed: plain.failed, processes: plain.processes }
  expect({ ...shown(state), ...lists, omitted: undefined }).toEqual(plain)
  state.archives.dissolve()
  expect(shown(state)).toEqual(plain)
})

test.each([
  [{ keptLaunches: 3 }, LAUNCHES - 3],
  [{ keptProcesses: 4 * RANKS }, 3],
  [{ least: 2 * RANKS }, 6],
  [{ least: 7 * RANKS }, 0],
])('with the sizes %j, %i launches are archived', (sizes, launches) => {
  const options = { ...OPTIONS, archiveSizes: { ...EAGER.archiveSizes, ...sizes } }
  expect(shown(replayed(restarted().desk.ledger.list, options)).omitted?.launches ?? 0).toBe(launches)
})

test('late records of an archived process count', () => {
  const { desk, first } = restarted()
  const before = shown(desk.state)
  desk.take(first[1]!.train(0, 2, () => ({ late: 1 })))
  const after = shown(desk.state)
  expect([after.books.admitted - before.books.admitted, after.members.length]).toEqual([3, 3 * RANKS])
  expect(after.books).toEqual(shown(replayed(desk.ledger.list, NEVER)).books)
})

test('the extremes of more values than a call takes', () => {
  const values = Array.from({ length: 200_000 }, (_, i) => i)
  expect([least(values), greatest(values), least([]), greatest([], 1)]).toEqual([0, 199_999, Infinity, 1])
})
