/** A cut that breaks an invariant is reported and never stored, and the run continues. */
import { afterEach, expect, it, vi } from 'vitest'
import { Committer } from '../../lib/aggregator/commit.ts'
import { rewinder } from '../../lib/aggregator/storage/ledger-tasks.ts'
import type { Notice } from '../../lib/journal/notices.ts'
import * as rewinds from '../../lib/query/rewind/index.ts'
import { NO_CUT } from '../../lib/state/rewinds/cuts.ts'
import type { Cut } from '../../lib/state/types.ts'
import type { Desk } from '../state/desk.ts'
import { finalRows, newDesk, Trainer } from '../state/resume-desk.ts'

/** The indexes of the processes, and the IDs of the metrics. */
const [FIRST, EVALUATOR, CALLER, LATER] = [0, 1, 2, 3]
const [LOSS, SCORE] = [0, 1]

afterEach(() => vi.restoreAllMocks())

/** Ten steps, and a rewind to step 3 that has no cut yet. */
function newRun(later = new Trainer(0, 1, 9000)): Desk {
  const desk = newDesk()
  for (const one of [
    new Trainer(0, 1, 1000).train(0, 9, () => ({ loss: 1 })),
    new Trainer(0, 1, 1000, { jobRole: 'eval' }).train(0, 0, () => ({ score: 1 })),
    new Trainer(0, 1, 5000).resume(3),
    later,
  ])
    desk.join(one).take(one).end(one, { at: one.time })
  return desk
}

/** Runs the aggregator's task to its end. Returns the lines of its log and those for stderr. */
async function rewind({ ledger, state, now }: Desk): Promise<{ logged: string[]; printed: string[] }> {
  const [logged, notices]: [string[], Notice[]] = [[], []]
  const report = (line: string): void => void logged.push(line)
  const committer = new Committer(ledger, (entry) => state.apply(entry), report, report)
  committer.stopGrouping()
  await rewinder({ state, committer, clock: () => now, report }, notices).finish()
  return { logged, printed: notices.map(({ line }) => line) }
}

function spoilNextCut(change: () => Partial<Cut>): void {
  vi.spyOn(rewinds, 'resolveRewind').mockImplementationOnce(function* (_, state, one) {
    yield
    return rewinds.noteOf(one, state.pos, { ...NO_CUT, step: 3, ...change() })
  })
}

const lossRows = (desk: Desk): number => finalRows(desk).filter(([metric]) => metric.endsWith('loss')).length
const ofPass = (...pass: [number, number, number]): Partial<Cut> => ({
  timed: [{ metrics: [[LOSS, LOSS]], passes: [pass] }],
})
const ofMetrics = (...ids: number[]): Partial<Cut> => ({
  timed: ids.map((id) => ({ metrics: [[id, id]], passes: [] })),
})

it('stores a valid cut, and says what it discards', async () => {
  const desk = newRun()
  expect(await rewind(desk)).toEqual({
    logged: [],
    printed: [expect.stringContaining('discarded steps 4 to 9 of loss. To undo')],
  })
  expect(desk.state.timeline.unresolved.size).toBe(0)
  expect(lossRows(desk)).toBe(4)
})

it.each<[string, Partial<Cut>]>([
  ['ends at a step', { step: NaN }],
  ['counts the points', { points: -1 }],
  ['names metrics of its run', ofMetrics(2)],
  ['names metrics of its own role', ofMetrics(SCORE)],
  ['names each metric once', ofMetrics(LOSS, LOSS)],
  ['names processes of its run', ofPass(4, 0, 3)],
  ['names processes of its own role', ofPass(EVALUATOR, 0, 3)],
  ['names no process of a later launch', { records: [[LATER, []]] }],
  ['names passes that have begun', ofPass(FIRST, 1, 3)],
  ['ends each pass at a step', ofPass(FIRST, 0, Infinity)],
  ['keeps its own launch', { launches: [CALLER] }],
  ['names records by their sequence numbers', { records: [[FIRST, [[NaN, 1, 1]]]] }],
  ['has no common step', { saved: { member: FIRST, time: 1004 } }],
  ['has the time of that state', { step: null, saved: { member: FIRST, time: NaN } }],
  ['keeps end at a step', { scores: { step: -2, metrics: [], members: [] } }],
  ['are of other roles', { scores: { step: 3, metrics: [[LOSS, LOSS]], members: [] } }],
])('keeps all rows if a cut breaks the invariant "%s"', async (invariant, change) => {
  const desk = newRun()
  spoilNextCut(() => change)
  const { logged, printed } = await rewind(desk)
  expect(printed).toEqual([expect.stringMatching(`^cannot rewind the run: .*${invariant}.*No data is lost`)])
  expect(logged).toEqual(printed)
  expect(desk.ledger.list.at(-1)).toMatchObject({ body: { cut: { ...NO_CUT, line: printed[0] } } })
  expect(lossRows(desk)).toBe(10)
})

it('does not let a broken cut hold up the next rewind', async () => {
  const desk = newRun(new Trainer(0, 1, 9000).resume(6))
  spoilNextCut(() => ({ step: NaN }))
  await rewind(desk)
  expect(desk.state.timeline.unresolved.size).toBe(0)
  expect(lossRows(desk)).toBe(7)
})

it('retries after an error of the disk, and lets rows close meanwhile', async () => {
  const desk = newRun()
  spoilNextCut(() => {
    throw new Error('EIO')
  })
  expect((await rewind(desk)).printed).toEqual([expect.stringMatching(/EIO.*until a retry succeeds/)])
  expect(desk.state.timeline).toMatchObject({ awaitsCut: false, unresolved: { size: 1 } })
  await rewind(desk)
  expect(desk.state.timeline.unresolved.size).toBe(0)
  expect(lossRows(desk)).toBe(4)
})

it('opens a run whose stored cut would not pass the check', () => {
  const desk = newRun()
  const cut = { ...NO_CUT, step: 3, ...ofMetrics(SCORE, 7), launches: [CALLER] }
  desk.note('cut', rewinds.noteOf(rewinds.nextRewind(desk.state), desk.state.pos, cut))
  expect(lossRows(desk.restart())).toBe(4)
})
