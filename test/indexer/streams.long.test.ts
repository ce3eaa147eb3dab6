/** Streams that start from a checkpoint or use the position index equal a full replay, and read far less. */
import { mkdtempSync, readdirSync, rmSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CHECKPOINTS } from '../../lib/derived/checkpoints.ts'
import { openDerived } from '../../lib/derived/index.ts'
import { thinned } from '../../lib/indexer/checkpoints.ts'
import type { Entry, Ledger } from '../../lib/ledger/index.ts'
import { observed } from '../ledger/observed.ts'
import { readAssets } from '../../lib/query/streams/asset-reader.ts'
import { readCounts } from '../../lib/query/streams/counts-stream.ts'
import { histogramsOf } from '../../lib/query/counts.ts'
import { readEntries } from '../../lib/query/streams/entry-reader.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { summarize } from '../../lib/query/summaries.ts'
import { readSystems } from '../../lib/query/streams/system-reader.ts'
import { readTexts } from '../../lib/query/streams/text-reader.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { randomRun } from '../derived/random-run.ts'
import { SEAL_AFTER, type Desk } from '../state/desk.ts'
import { launchOf, newDesk, Trainer } from '../state/resume-desk.ts'
import { indexInPasses, ledgerWith, withoutDerived } from './indexed.ts'
import { rounds } from '../setup/tier.ts'

type Stream = (ledger: Ledger, from: number) => Generator<{ n: number } | 'busy' | 'idle', never>

const STREAMS = {
  rows: (ledger, from) => readRows(ledger, from, true),
  texts: readTexts,
  systems: readSystems,
  assets: readAssets,
  counts: readCounts,
  entries: readEntries,
  parts: (ledger, from) => readEntries(ledger, from, 3),
} satisfies Record<string, Stream>

let root: string
const ledgers: Ledger[] = []
beforeAll(() => void (root = mkdtempSync(join(tmpdir(), 'rankzero-streams-'))))
afterAll(() => {
  for (const ledger of ledgers) ledger.close()
  rmSync(root, { recursive: true })
})

/** A run with a backend that has received nothing yet, indexed except for the last `tail` entries. */
async function indexed(entries: readonly Entry[], pass: number, tail = 0): Promise<Ledger> {
  const body = { backend: 'mlflow', is: 'batch', batch: 1, from: 1, to: 1, digest: '', points: 1, at: 0 }
  const all = [{ type: 'note', kind: 'outbox', at: 0, body } as const, ...entries]
  const ledger = ledgerWith(join(root, `${ledgers.length}`), all)
  ledgers.push(ledger)
  await indexInPasses(ledger, pass, { upTo: all.length - tail })
  return ledger
}

/** The next items, with the function `has` replaced by its answers. */
function itemsOf(stream: Stream, ledger: Ledger, from = 1, most = Infinity): object[] {
  const items: object[] = []
  for (const item of stream(ledger, from)) {
    if (item === 'idle' || items.length === most) break
    if (item === 'busy') continue
    const { has = () => false } = item as { has?: (name: string) => boolean }
    items.push({ ...item, shapes: undefined, has: ['loss', 'acc', 'eval/loss'].filter(has) })
  }
  return items
}

/** Starts on both sides of every checkpoint, and at the end. */
function expectSameItems(name: keyof typeof STREAMS, ledger: Ledger): void {
  const all = itemsOf(STREAMS[name], withoutDerived(ledger))
  const checkpoints = openDerived(ledger)!.section(CHECKPOINTS)!.data
  const starts = checkpoints.flatMap(({ items }) => {
    const count = name === 'parts' ? 3 * items.entries : name === 'assets' ? 0 : items[name]
    return [Math.max(1, count), count + 1]
  })
  for (const from of new Set([...starts, all.length + 1])) {
    expect(itemsOf(STREAMS[name], ledger, from), `${name} from ${from}`).toEqual(all.slice(from - 1))
  }
}

/** Two ranks and a node agent. Each choice picks what one of the ranks records beside its values. */
function runWithPayloads(choices: readonly number[]): Desk {
  const desk = newDesk()
  const agent = new Trainer(0, 1, desk.now, { role: 'agent' })
  const ranks = launchOf(2, desk.now)
  for (const one of [agent, ...ranks]) desk.join(one)
  for (const [step, choice] of choices.entries()) {
    desk.now += SEAL_AFTER
    for (const rank of ranks) rank.train(step, step, () => ({ loss: step, lr: 1, acc: NaN, norm: 2 }))
    record(desk, ranks[step % 2]!, step, choice)
    if (choice === 0) for (const rank of ranks) rank.say(Kind.counts, countsAt(step))
    if (choice === 1) desk.take(agent.log({ 'sys/cpu': step }, 100 * step, { time: desk.now }))
    for (const rank of ranks) desk.take(rank)
    desk.decide()
  }
  for (const one of ranks) desk.end(one.say(Kind.end, {}))
  return desk.drain().note('session', { state: 'ended' })
}

const countsAt = (step: number): object => ({ name: 'w', step, histogram: histogramOf([step, 1]) })

function record(desk: Desk, rank: Trainer, step: number, choice: number): void {
  const { instance } = rank
  if (choice === 2) rank.say(Kind.text, { line: `step ${step}` }, desk.now - (step % 3) * 30_000)
  else if (choice === 3) rank.say(Kind.asset, { type: 'file', name: `${step % 9}`, uri: 'file:///a' })
  else if (choice === 4) rank.say(Kind.counts, countsAt(step >> 1))
  else if (choice === 5) rank.say(Kind.lost, { points: { loss: 2, norm: 3, '': 1 } })
  else if (choice === 6) rank.say(Kind.refused, { values: { acc: 1, lr: 2 } })
  else if (choice === 7) rank.resume(Math.max(0, step - 3))
  else if (choice === 8 && step > 1) {
    desk.note('skip', { instance, from: rank.seq, to: rank.seq, points: { loss: 1, acc: 1 }, cause: 'test' })
  } else if (choice === 9) {
    const data = rank.blob()
    desk.commit([{ type: 'batch', at: desk.now, instance, firstSeq: 1, lastSeq: rank.seq, data }])
  }
}

describe('a stream that starts from a checkpoint', () => {
  test('has the rows of a full replay, with late points, rewinds, roles and NaN', async () => {
    const property = fc.property(fc.noBias(fc.nat()), fc.nat(20), async (seed, tail) => {
      const ledger = await indexed(randomRun(seed, 80), 25, tail)
      for (const name of ['rows', 'systems', 'entries'] as const) expectSameItems(name, ledger)
    })
    await fc.assert(property, { numRuns: rounds(4) })
  })

  test('has the x values of a full replay', async () => {
    const desk = newDesk()
    const trainer = new Trainer(0, 1, desk.now).say(Kind.define, { metric: '*', stepMetric: 'epoch' })
    desk.join(trainer)
    for (let step = 0; step < 40; step++) {
      if (step % 8 === 0) trainer.train(step, step, () => ({ epoch: step / 8 }))
      if (step % 4 === 3) trainer.train(step, step, () => ({ acc: step }))
      desk.take(trainer.train(step, step, () => ({ loss: step })))
      desk.now += SEAL_AFTER
      desk.decide()
    }
    const ledger = await indexed(desk.drain().ledger.list, 15)
    const rows = itemsOf(STREAMS.rows, ledger) as { row: { metric: string }; x?: number | null }[]
    const xs = rows.filter(({ row }) => row.metric === 'acc').map(({ x }) => x)
    expect(xs).toEqual([0, null, 1, null, 2, null, 3, null, 4, null])
    expectSameItems('rows', ledger)
  })

  test('has the texts, assets, counts, system metrics and entries of a full replay', async () => {
    const choices = fc.array(fc.noBias(fc.nat(9)), { minLength: 30, maxLength: 40 })
    const property = fc.property(choices, fc.nat(20), async (some, tail) => {
      const ledger = await indexed(runWithPayloads(some).ledger.list, 25, tail)
      for (const name of ['texts', 'assets', 'counts', 'systems', 'parts'] as const)
        expectSameItems(name, ledger)
      expect([...histogramsOf(ledger)]).toEqual([...histogramsOf(withoutDerived(ledger))])
    })
    await fc.assert(property, { numRuns: rounds(3) })
  })

  test.each(['streams', 'state', 'positions'])(
    'is the same when the %s files are damaged',
    async (prefix) => {
      const choices = Array.from({ length: 30 }, (_, step) => step % 8)
      const ledger = await indexed(runWithPayloads(choices).ledger.list, 60)
      const dir = join(dirname(ledger.path), 'derived')
      const files = readdirSync(dir).filter((name) => name.startsWith(prefix))
      expect(files).not.toEqual([])
      for (const name of files) truncateSync(join(dir, name), 40)
      for (const name of ['rows', 'texts', 'assets', 'counts'] as const) expectSameItems(name, ledger)
    },
  )
})

describe('the ledger entries that are read', () => {
  const [PASS, STEPS] = [100, 400]
  let desk: Desk
  let ledger: Ledger

  beforeAll(async () => {
    // One payload of each kind in 40 steps, and a rollback near the end.
    const choices = Array.from({ length: STEPS }, (_, step) => (step % 40 < 4 ? step % 40 : -1))
    desk = runWithPayloads(choices.with(STEPS - 2, 7))
    ledger = await indexed(desk.ledger.list, PASS, 10)
    expect(desk.state.pos).toBeGreaterThan(10 * PASS)
  })

  function countReads(read: (ledger: Ledger) => unknown): number {
    let count = 0
    read(observed(ledger, () => count++))
    return count
  }

  test.each(Object.entries<Stream>(STREAMS))('are few for a restarted sender of %s', (_, stream) => {
    const total = itemsOf(stream, ledger).length
    expect(total).toBeGreaterThan(3)
    expect(countReads((counted) => itemsOf(stream, counted, total + 1))).toBeLessThan(PASS)
  })

  test('are at most its backlog before the first row of a backend that lags', () => {
    const total = itemsOf(STREAMS.rows, ledger).length
    for (const share of [0.6, 0.75, 0.9]) {
      const reads = countReads((counted) => itemsOf(STREAMS.rows, counted, Math.round(share * total), 1))
      expect(reads).toBeLessThan((1 - share) * desk.state.pos + PASS / 2)
    }
  })

  test('are few for all texts and all histograms', () => {
    expect(countReads((counted) => itemsOf(readTexts, counted))).toBeLessThan(PASS)
    expect(countReads((counted) => [...histogramsOf(counted)])).toBeLessThan(PASS)
  })

  test('are few for the last values after a rollback', () => {
    expect(desk.state.summaries.stale.size).toBeGreaterThan(0)
    expect(countReads((counted) => [...summarize(counted, desk.state)])).toBeLessThan(PASS)
  })
})

test('thinning keeps few checkpoints, and one near any position', async () => {
  const property = fc.property(fc.array(fc.integer({ min: 1, max: 100 }), { size: 'large' }), (passes) => {
    let [kept, end] = [[] as { pos: number }[], 0]
    for (const size of passes) kept = thinned([...kept, { pos: (end += size) }])
    expect(kept.length).toBeLessThanOrEqual(2 * Math.log2(end + 1) + 2)
    for (const [i, { pos }] of kept.entries()) {
      expect(pos - (kept[i - 1]?.pos ?? 0)).toBeLessThanOrEqual(Math.max(100, end - pos))
    }
  })
  await fc.assert(property, { numRuns: rounds(50) })
})
