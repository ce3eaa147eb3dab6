import { describe, expect, it } from 'vitest'
import { rows } from '../../lib/query/tables/export-rows.ts'
import type { Origin } from '../../lib/record/index.ts'
import { finalStatus } from '../../lib/session/core-status.ts'
import { commandExit, gone, member } from '../session/members.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

let made = 0
const worker = (rank: number, worldSize: number, more: Partial<Origin> = {}): Sender => {
  const instance = (++made).toString(16).padStart(32, '0')
  return new Sender(
    originOf(instance, rank, { worldSize, pid: made, startedAt: made, elastic: 'a', ...more }),
  )
}

function rowsOf(...losses: [Sender, value: number, steps: number[]][]): number[][] {
  const desk = new Desk()
  for (const [one, loss, steps] of losses) {
    for (const step of steps) one.log({ loss }, step)
    desk.join(one).take(one)
  }
  return [...rows(desk.drain().ledger)].map(({ value, count, expected }) => [Number(value), count, expected])
}

describe('an elastic launch', () => {
  it.each([
    ['grows', 2, 3],
    ['gives a new worker the rank of a running one', 1, 2],
  ])('%s', (_, rank, size) => {
    expect(
      rowsOf([worker(0, 2), 10, [0]], [worker(1, 2), 20, [0, 1]], [worker(rank, size), 60, [1]]),
    ).toEqual([
      [15, 2, 2],
      [40, 2, 2],
    ])
  })

  it('is replaced by the next one', () => {
    const later = worker(0, 1, { elastic: 'b', follows: { jobs: 1, processes: 2 } })
    expect(rowsOf([worker(0, 2), 10, [0, 1]], [worker(1, 2), 20, [0, 1]], [later, 1, [1]])).toEqual([
      [15, 2, 2],
      [1, 1, 1],
    ])
  })

  it('keeps a child with the new rank of its parent', () => {
    const [first, second] = [worker(0, 1), worker(0, 1)]
    const child = worker(0, 1, { elastic: undefined, shared: true, parent: second.origin.instance })
    expect(rowsOf([first, 10, [0, 1]], [second, 20, [0]], [child, 30, [1]])).toEqual([
      [15, 2, 2],
      [20, 2, 2],
    ])
  })

  it.each([
    ['the launcher succeeds', [commandExit(0)], 9, 'finished'],
    ['the launcher fails', [commandExit(1)], 3, 'failed'],
    ['the others train on without a wrapper', [], 3, 'finished'],
    ['nothing shows that they did', [], 9, 'failed'],
  ])('lists a dead worker if %s', (_, seen, lastStep, status) => {
    const members = [member(0, { ...gone({ signal: 'SIGKILL' }), lastStep }), member(1)]
    expect(
      finalStatus({ worldSize: 2, members: members.map((one) => ({ ...one, elastic: 'a' })), seen }),
    ).toMatchObject({
      status,
      failed: [{ rank: 0, recovered: status === 'finished' }],
    })
  })
})
