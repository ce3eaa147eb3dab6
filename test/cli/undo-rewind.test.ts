/** Each `undo-rewind` gives the history of the same job without its last rewind. */
import { dirname } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { present } from '../../lib/base/assert.ts'
import { undoRewindCommand } from '../../lib/cli/manage/undo-rewind.ts'
import * as delivery from '../../lib/cli/sync/deliver.ts'
import * as indexing from '../../lib/cli/sync/reindex.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { scratch } from '../journal/helpers.ts'
import { writeRun } from '../reader/ended-runs.ts'
import type { Desk } from '../state/desk.ts'
import { deliver, finalRows, launchOf, newDesk, Trainer } from '../state/resume-desk.ts'

beforeEach(() => {
  // The desk takes the place of the aggregator and the indexer, which the command would start.
  vi.spyOn(delivery, 'deliver').mockResolvedValue({} as Awaited<ReturnType<typeof delivery.deliver>>)
  vi.spyOn(indexing, 'reindexAndUpload').mockResolvedValue(true)
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  vi.stubEnv('RANKZERO_CLI', '/bin/false')
})
afterEach(() => void vi.restoreAllMocks())

async function undo(desk: Desk, status: Partial<RunStatus> = {}): Promise<Desk> {
  const dir = writeRun(scratch(), 0, [], status)
  const before = openLedger(ledgerPath(dir))
  const pos = before.append(desk.ledger.list)
  before.close()
  await undoRewindCommand(() => {}).parseAsync([dir, '--dir', dirname(dir)], { from: 'user' })
  const after = openLedger(ledgerPath(dir), { readonly: true })
  desk.commit([...after.entries(pos + 1)])
  after.close()
  return desk
}

/** Two ranks log 0 at steps 0 to 9. Launch N then goes back to one of those steps, and logs N once. */
function job(by: string, steps: number[]): Desk {
  const [desk, first, states] = [newDesk(), launchOf(2, 1000), [] as string[][]]
  for (let step = 0; step <= 9; step++)
    states.push(first.map((one) => one.train(step, step, () => ({ loss: 0 })).save()))
  deliver(desk, first)
  for (const [i, step] of steps.entries()) {
    const launch = launchOf(2, 2000 + 1000 * i)
    for (const [rank, one] of launch.entries()) {
      if (by === 'states') one.load(present(states[step]?.[rank], 'a state'))
      else one.resume(step)
      one.train(step + 1, step + 1, () => ({ loss: i + 1 }))
    }
    deliver(desk, launch)
  }
  return desk
}

/** The value of each step, with a dot for a step without a row. */
function curve(desk: Desk): string {
  const values: unknown[] = []
  for (const [, step, value] of finalRows(desk)) values[step] = value
  return Array.from(values, (value) => value ?? '.').join('')
}

it.each([
  ['steps', [6, 4, 1], ['003', '003002', '00300201', '0030020100']],
  ['states', [6, 4, 1], ['003', '003002', '00300201', '0030020100']],
  ['steps', [4, 4], ['000002', '000002', '0000020000']],
  // The second rewind discards nothing, so it needs no undo.
  ['steps', [4, 9], ['000001....2', '00000100002']],
  ['steps', [4, 5], ['0000012', '0000012000']],
  ['steps', [4, 5, 6], ['00000123', '0000012300']],
  // The later state brings back what the first rewind has discarded, until it is undone itself.
  ['states', [2, 6], ['00000002', '0001...2', '0001000200']],
])('rewinds to the %s %j are undone from last to first', async (by, steps, expected) => {
  const desk = job(by, steps)
  const curves = [curve(desk)]
  while (curves.length < expected.length) curves.push(curve(await undo(desk)))
  expect(curves).toEqual(expected)
  await expect(undo(desk)).rejects.toThrow('no rewind of run')
})

it('rewinds within one process are undone one at a time', async () => {
  const one = new Trainer(0, 1, 1000).train(0, 9, () => ({ loss: 0 }))
  one.resume(6).train(7, 7, () => ({ loss: 1 }))
  one.resume(2).train(3, 3, () => ({ loss: 2 }))
  const desk = deliver(newDesk(), [one])
  expect([curve(desk), curve(await undo(desk)), curve(await undo(desk))]).toEqual([
    '0002',
    '00020001',
    '0002000100',
  ])
})

it('a rewind after an undo cuts the restored history', async () => {
  const desk = await undo(job('steps', [2]))
  deliver(
    desk,
    launchOf(2, 5000).map((one) => one.resume(6)),
  )
  expect([curve(desk), curve(await undo(desk))]).toEqual(['0001000', '0001000000'])
})

it.each([
  ['a', 'b'],
  ['b', 'a'],
])('the rewind of role %s stays if role %s has rewound later', async (...roles) => {
  const desk = newDesk()
  for (const jobRole of ['a', 'b']) {
    const one = new Trainer(0, 1, 1000 + 1000 * roles.indexOf(jobRole), { jobRole })
    deliver(desk, [one.train(0, 3, () => ({ [jobRole]: 0 })).resume(1)])
  }
  const restored = [...rows((await undo(desk)).drain().ledger)].filter(({ step }) => step === 3)
  expect(restored.map(({ metric }) => metric)).toEqual([roles[1]])
})

it('a run that has not ended is refused', async () => {
  await expect(undo(job('steps', [2]), { state: 'opening' })).rejects.toMatchObject({ code: 'LOCK_HELD' })
})
