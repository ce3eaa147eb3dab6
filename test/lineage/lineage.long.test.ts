/** More of the generated programs, and what TensorBoard shows of them. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { pointsOf } from '../../lib/backend/core-series.ts'
import { rowRecord, versionRecord } from '../../lib/backend/tensorboard/core-events.ts'
import type { Ledger } from '../../lib/ledger/index.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { freePort, Server } from '../backend/servers.ts'
import { scratch } from '../journal/helpers.ts'
import { sized } from '../setup/tier.ts'
import { checkSeeds } from './verdict.ts'

test('a curve has exactly the values of the weights that were kept', () => {
  expect(checkSeeds(60, sized({ long: 400, full: 3000 })).faults).toEqual([])
})

function eventsOf(ledger: Ledger): Buffer {
  const records = [versionRecord(Date.now())]
  const stream = readRows(ledger, 1, false, undefined, undefined, false, true)
  for (let { value } = stream.next(); value !== 'idle'; { value } = stream.next())
    if (value !== 'busy') records.push(rowRecord(value, pointsOf(value, 'none')))
  return Buffer.concat(records)
}

test("TensorBoard's default loader ends with the surviving curves", async () => {
  const dir = scratch('disk')
  const curves: { run: string; tag: string; points: [step: number, value: number][] }[] = []
  checkSeeds(0, sized({ long: 60, full: 400 }), ({ cluster: { ledger } }, seed) => {
    const run = `seed-${seed}`
    mkdirSync(join(dir, run))
    writeFileSync(join(dir, run, 'events.out.tfevents.1.host'), eventsOf(ledger))
    for (const [tag, own] of Map.groupBy(rows(ledger), ({ metric }) => metric))
      curves.push({ run, tag, points: own.map(({ step, value }) => [step, Math.fround(Number(value))]) })
  })
  vi.useRealTimers()
  const port = await freePort()
  const flags = ['--logdir', dir, '--host', '127.0.0.1', '--port', `${port}`, '--load_fast', 'true']
  const board = new Server(port, dir, '/data/runs', ['-m', 'tensorboard.main', ...flags])
  onTestFinished(() => board.kill())
  await board.start()
  const shown = async (run: string, tag: string, from: number): Promise<unknown[]> => {
    const answer = await fetch(
      `${board.url}/data/plugin/scalars/scalars?${new URLSearchParams({ run, tag })}`,
    )
    const points = ((await answer.json()) as [number, number, number][]).map(([, ...point]) => point)
    // An event file can only replace a series from one of its values on, so a dead first score stays.
    return points.filter(([step]) => step >= from || !tag.includes('test'))
  }
  for (const { run, tag, points } of curves)
    await expect
      .poll(() => shown(run, tag, points[0]![0]), { timeout: 20_000, message: `${tag} of ${run}` })
      .toEqual(points)
})
