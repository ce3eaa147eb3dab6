/** What a loaded state keeps, over generated histories. */
import { expect, test } from 'vitest'
import { inheritedChunks } from '../../lib/fork/history.ts'
import { nextStepAt } from '../../lib/query/next-step.ts'
import { parseState } from '../../lib/record/run-state.ts'
import { sized } from '../setup/tier.ts'
import { finish, type Desk } from '../state/desk.ts'
import { SEED } from '../state/history-model.ts'
import { finalRows, newDesk, type Brief } from '../state/resume-desk.ts'
import { History, rowsToKeep, type Job } from './histories.ts'
import { Random } from './random.ts'

const SEEDS = Array.from({ length: sized({ long: 75, full: 2000 }) }, (_, i) => SEED + i)

/** A node measures its offset against the head, whose own clock is hours off. Any job may be synced late. */
function store(jobs: readonly Job[], random: Random, now: number): Desk {
  const desk = Object.assign(newDesk(), { now })
  const late = random.chance(0.3) ? random.pick(jobs) : null
  for (const job of [...jobs.filter((one) => one !== late), ...(late === null ? [] : [late])]) {
    const { ranks, skews } = job
    for (const [rank, { origin }] of ranks.entries())
      desk.commit(desk.state.join(origin, 1, desk.now, { offset: skews[0]! - skews[rank]! }))
    const open = [...ranks]
    while (open.length > 0) {
      const one = random.pick(open)
      const acked = desk.state.acked(one.instance)
      if (acked < one.seq) desk.take(one, Math.min(one.seq, acked + random.between(1, 30)))
      else desk.end(open.splice(open.indexOf(one), 1)[0]!)
      if (random.chance(0.3)) desk.decide()
    }
  }
  return desk
}

function forEachSeed(
  check: (history: History, loaded: NonNullable<Job['loaded']>, random: Random) => void,
): void {
  for (const seed of SEEDS) {
    const random = new Random(seed, 1)
    const history = new History(random)
    try {
      check(history, history.choose()!, random)
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
  }
}

function rowsAfter(history: History, loaded: Job['loaded'], random: Random, order = [0, 1, 2, 3]): Brief[] {
  const earlier = [...history.jobs]
  const last = history.start(loaded, order.length, order)
  history.jobs.pop()
  return finalRows(store([...earlier, last], random, history.now + 1e8))
}

test('no row that was complete before a loaded state is discarded, and the later steps are', () => {
  forEachSeed((history, loaded, random) => {
    const rows = rowsAfter(history, loaded, random)
    const kept = new Set(rows.map(([metric, step]) => `${metric} ${step}`))
    expect([...rowsToKeep(loaded)].filter((row) => !kept.has(row))).toEqual([])
    const { job, step: next, completeAt } = loaded.checkpoint
    const own = job.points.filter(
      ({ metric, step, time }) => metric === 'implicit' && step < next && time < completeAt,
    )
    expect(rows).toEqual(
      expect.arrayContaining(own.map(({ step, value }) => ['implicit', step, value, 1, 1])),
    )
    const isCertain = job.loaded === null && !(job.hasSilent && loaded.ranks.includes(job.ranks.length - 1))
    if (isCertain && loaded.checkpoint.states.size === job.ranks.length)
      expect(rows.filter(([metric, step]) => metric === 'loss' && step >= next)).toEqual([])
  })
})

test('the order in which ranks load, and in which records arrive, changes nothing', () => {
  forEachSeed((history, loaded, random) => {
    expect(rowsAfter(history, loaded, random, [3, 1, 0, 2])).toEqual(rowsAfter(history, loaded, random))
  })
})

test('a fork equals its parent rewound', () => {
  forEachSeed((history, { checkpoint, ranks: [rank] }, random) => {
    const parent = store(history.jobs, random, history.now + 1e8).drain()
    const fork = { run: 'parent', step: 0, at: checkpoint.states.get(rank!)!.text }
    const desk = Object.assign(newDesk(), { now: parent.now })
    const options = { run: 'fork', fork, clock: () => desk.now, onAsset: () => {} }
    for (const chunk of inheritedChunks(parent.ledger, options)) desk.commit(chunk?.drafts ?? [])
    // A fork does not know the ranks whose values were all discarded.
    const values = (rows: readonly Brief[]): unknown[] => rows.map((row) => row.slice(0, 4))
    expect(values(finalRows(desk))).toEqual(
      values(rowsAfter(history, { checkpoint, ranks: [rank!] }, random)),
    )
  })
})

test('calls without a step continue at the checkpoint from the state of a rank that does not log', () => {
  let certain = 0
  forEachSeed((history, _, random) => {
    const checkpoint = history.checkpoints.findLast(
      ({ job, states }) => job === history.jobs[0] && job.hasSilent && states.size > 1,
    )
    if (checkpoint === undefined) return
    const { ledger, state } = store(history.jobs, random, history.now + 1e8).drain()
    const saved = parseState([...checkpoint.states.values()].at(-1)!.text)!
    const { step, isDoubtful } = finish(nextStepAt(ledger, state, saved, 0))!
    expect(step).toBeGreaterThanOrEqual(checkpoint.step)
    if (!isDoubtful) expect(step).toBe(checkpoint.step)
    certain += Number(!isDoubtful)
  })
  expect(certain).toBeGreaterThan(5)
})
