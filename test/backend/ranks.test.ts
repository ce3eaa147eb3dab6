/** Each rank as a run of its own in TensorBoard: bounded, and whole after a write that ended halfway. */
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { AppendFile } from '../../lib/backend/append-file.ts'
import type { Cursor, StreamRow } from '../../lib/backend/port.ts'
import { RankWriter } from '../../lib/backend/tensorboard/ranks.ts'
import { TENSORBOARD_RANKS_MAX } from '../../lib/backend/tensorboard/limits.ts'
import type { Row } from '../../lib/record/row.ts'

let dir: string
beforeEach(() => { dir = mkdtempSync(join(tmpdir(), 'rz-ranks-')) })
afterEach(() => { rmSync(dir, { recursive: true }) })

const fileIn = (name: string): AppendFile => new AppendFile(join(dir, name), Buffer.from('head'))
const writer = (): RankWriter => new RankWriter(fileIn('merged'), (rank) => fileIn(`rank-${rank}`))
const files = (): Record<string, string> => Object.fromEntries(
  readdirSync(dir).map((name) => [name, readFileSync(join(dir, name)).toString('base64')]))

const rowOf = (step: number, ranks: readonly number[]): StreamRow => ({
  n: step, at: step, time: step, of: ranks, amends: false, has: () => false, nth: step, sinceMs: 0,
  isBehind: false, ranks: ranks.map((rank) => [rank, rank]),
  row: { metric: 'loss', step, value: 1, count: ranks.length, expected: ranks.length, nan: 0, inf: 0 } as Row,
})

async function written(to: RankWriter, ...rows: StreamRow[]): Promise<Cursor> {
  const outcome = await to.write(to.pack(rows.map((row) => to.encode(row).data)))
  expect(outcome.is).toBe('done')
  return outcome.is === 'done' ? outcome.cursor ?? null : null
}

it('has no more runs than TensorBoard reads, and says so', async () => {
  const to = writer()
  await to.open(null)
  const cursor = await written(to, rowOf(1, Array.from({ length: 3000 }, (_, rank) => rank)))
  expect(readdirSync(dir)).toHaveLength(TENSORBOARD_RANKS_MAX + 1)
  expect(to.isCut).toBe(true)
  // Ranks that log the same are one entry of the ledger.
  expect(cursor!['ranks']).toEqual([[0, TENSORBOARD_RANKS_MAX - 1, expect.any(Number)]])
  const open = readdirSync('/dev/fd').length
  await to.end()
  expect(readdirSync('/dev/fd').length).toBe(open - 1)
})

it('writes a batch again at its place, whatever part of it was there', async () => {
  const [first, second] = [rowOf(1, [0, 1, 2]), rowOf(2, [0, 2])]
  const before = writer()
  await before.open(null)
  const cursor = await written(before, first)
  await written(before, second)
  await before.end()
  const whole = files()
  appendFileSync(join(dir, 'rank-2'), 'half of a rec')
  const after = writer()
  await after.open(cursor)
  await written(after, second)
  await after.end()
  expect(files()).toEqual(whole)
})
