import { expect, it } from 'vitest'
import { shortenAtWord } from '../../lib/record/finding-text.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { attemptsOf, isEventful } from '../../lib/ui/model/core-attempts.ts'
import { momentsOf } from '../../lib/ui/model/core-moments.ts'
import { highestRow, linesOf, stepTicks } from '../../lib/ui/model/core-rank-lines.ts'

const ranks = Array.from({ length: 1024 }, (_, rank) => ({
  role: 'default',
  rank,
  row: rank,
  host: `node${rank >> 3}`,
  mesh: { tp: rank % 8 },
}))
const mapOf = (steps: number[], width: number, cells: number[] = []) => ({
  metric: 'm',
  ranks: [],
  width,
  steps: Float64Array.from(steps),
  cells: Float64Array.from(cells),
})

it.each([
  ['', 256],
  ['host', 128],
  ['mesh:tp', 8],
  ['mesh:constructor', 1],
])('puts each of 1,024 ranks on one line when grouped by "%s"', (key, count) => {
  const { lines } = linesOf(ranks, key)
  expect(lines).toHaveLength(count)
  expect(lines.flatMap(({ rows }) => rows).toSorted((a, b) => a - b)).toEqual(ranks.map(({ row }) => row))
})

it('orders hosts by number, and shows the highest rank of a shared line', () => {
  expect(linesOf(ranks, 'host').lines[10]).toMatchObject({ group: 'node10', label: '×8' })
  expect(highestRow(mapOf([0], 1, [NaN, -3, -1, -2]), [0, 1, 2, 3], 0)).toBe(2)
})

it('puts each step tick into the column that has this step, also across gaps', () => {
  const steps = [0, 4, 8, 1000, 1004, 5000]
  expect(stepTicks(mapOf(steps, 4)).map(({ step, at }) => [step, Math.floor(at * steps.length)])).toEqual([
    [0, 0],
    [1000, 3],
    [5000, 5],
  ])
})

const statusOf = (fields: object): RunStatus =>
  ({
    startedAt: 1,
    endedAt: 9000,
    status: 'finished',
    ranks: 1024,
    members: [],
    failed: [],
    ...fields,
  }) as unknown as RunStatus
const failure = (rank: number, at: number) => ({
  rank,
  at,
  host: 'h',
  pid: rank,
  exit: 1,
  signal: null,
  lastStep: 5,
  recovered: true,
})

it('lists the failures of one attempt as one event, and ends the attempt there', () => {
  const status = statusOf({
    launches: [1, 5000].map((startedAt, at) => ({ role: 'default', launch: at + 1, ranks: 1024, startedAt })),
    failed: [
      ...ranks.map(({ rank }) => failure(rank, 2000 + rank)),
      { ...failure(7, 6000), recovered: false },
    ],
  })
  expect(momentsOf(status, new Map()).map(({ text }) => text)).toEqual([
    expect.stringMatching(/^rank 0 .*; ranks 1–1023 also failed$/),
    expect.stringMatching(/^rank 7 /),
    'run ended: finished',
  ])
  expect(attemptsOf(status, 9000)).toMatchObject([
    { until: 3023, hasFailed: true },
    { until: 9000, hasFailed: true },
  ])
})

it('does not count resume(step=0) in the first attempt as an event', () => {
  const after = (step: number) =>
    momentsOf(statusOf({ rewinds: [{ role: 'default', launch: 1, step, time: 5 }] }), new Map())
  expect([isEventful(after(0)), isEventful(after(10))]).toEqual([false, true])
})

it('shortens a message after a word where there is one', () => {
  expect(shortenAtWord('out of memory', 13)).toBe('out of memory')
  expect(shortenAtWord('CUDA out of memory', 16)).toBe('CUDA out of …')
  expect(shortenAtWord(`a ${'x'.repeat(20)}`, 8)).toBe('a xxxxx…')
})
