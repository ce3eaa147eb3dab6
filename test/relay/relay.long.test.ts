/** `rankzero relay` with a topic in memory and real heads: every row, once, though it dies now and then. */
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { StreamEntry } from '../../lib/backend/index.ts'
import { encodeEntry, messagesOf, overMessage } from '../../lib/backend/kafka/core-message.ts'
import type { Source, Taker, TopicMessage } from '../../lib/backend/kafka/reader.ts'
import { inheritedChunks } from '../../lib/fork/history.ts'
import { readEndpoint } from '../../lib/ledger/run-directory.ts'
import { readEntries } from '../../lib/query/streams/entry-reader.ts'
import { rows as rowsOf } from '../../lib/query/tables/export-rows.ts'
import { runRelay, type RelayOptions } from '../../lib/relay/index.ts'
import { metricOf, streamOf, valueAt, type Job } from '../backend/topic.ts'
import { CLI, kill, Place, sleep, until } from '../scenario/harness.ts'
import type { Desk } from '../state/desk.ts'
import { deliver, launchOf, newDesk, Trainer } from '../state/resume-desk.ts'

let place: Place
beforeEach(() => { place = new Place() })
afterEach(() => { place.dispose() })

const JOB: Job = {
  run: '20261224-100000.000-abcdef', ranks: 4, metrics: 5, steps: 200, everyMs: 100, perBatch: 7,
}

function topicOf(job: Job, parts = 1, stream: Iterable<StreamEntry> = streamOf(job, parts)): TopicMessage[] {
  const session = { project: 'default', name: job.run, key: null }
  const all = [...stream].flatMap((entry) => messagesOf(encodeEntry(job.run, entry)))
  const over = Array.from({ length: parts }, (_, part) =>
    overMessage(job.run, part, parts, session, Date.now(), 'finished'))
  const next = Array.from({ length: parts }, () => 0n)
  return [...all, ...over].map(({ part, about, value }) =>
    ({ partition: part, offset: next[part]!++, header: about, value }))
}

/** Gives out what is not committed, as brokers do. */
class Topic {
  readonly committed = new Map<number, bigint>()
  /** Messages from this offset on have not been written yet. */
  written = Infinity
  readonly #messages: readonly TopicMessage[]

  constructor(messages: readonly TopicMessage[]) {
    this.#messages = messages
  }

  /** `pauseMs`: after each message, so that there is time for something to happen. */
  open(taker: Taker, pauseMs: number): Source {
    let isOpen = true
    const left = this.#messages.filter(({ partition, offset }) =>
      offset >= (this.committed.get(partition) ?? 0n) && offset < this.written)
    return {
      start: async () => {
        for (const message of left) {
          while (isOpen && !taker.hasRoom()) await sleep(1)
          if (!isOpen) return
          taker.take(message)
          if (pauseMs > 0) await sleep(pauseMs)
        }
      },
      commit: (offsets) => {
        if (isOpen) for (const [partition, offset] of offsets) this.committed.set(partition, offset)
        return Promise.resolve(isOpen)
      },
      isAtEnd: () => Promise.resolve(this.#messages.every(({ partition, offset }) =>
        offset < (this.committed.get(partition) ?? 0n))),
      close: () => {
        isOpen = false
        return Promise.resolve()
      },
    }
  }
}

function relay(topic: Topic, pauseMs: number, stopped: Promise<void>): Promise<number> {
  const options: RelayOptions = {
    open: (_, taker) => topic.open(taker, pauseMs), report: () => {}, untilEnd: true, stopped,
    place: { cli: [process.execPath, CLI], dir: place.dir, env: { ...place.env, RANKZERO_BACKEND: 'jsonl' } },
  }
  return runRelay(options)
}

function expectWhole(run: string): void {
  const mean = (JOB.ranks - 1) / 2
  const rows = place.rows(run).map(({ metric, step, value, count }) => ({ metric, step, value, count }))
  const wanted = Array.from({ length: JOB.metrics }, (_, i) => i)
    .sort((a, b) => metricOf(a) < metricOf(b) ? -1 : 1).flatMap((i) =>
    Array.from({ length: JOB.steps }, (_, step) =>
      ({ metric: metricOf(i), step, value: valueAt(0, step, i) + mean, count: JOB.ranks })))
  expect(rows).toEqual(wanted)
  expect(place.audit(run)).toMatchObject({ balanced: true, complete: true, status: 'finished' })
}

it('makes a run whole, though relay and head go again and again', async () => {
  const topic = new Topic(topicOf(JOB))
  const past = (offset: number): Promise<void> =>
    until(`offset ${offset}`, 120_000, () => (topic.committed.get(0) ?? 0n) > offset).then(() => {})
  topic.written = 40
  await relay(topic, 5, past(10))
  await until('no head', 60_000, () => place.processes('aggregator').length === 0)
  topic.written = 80
  await relay(topic, 5, place.one('aggregator').then(kill).then(() => past(50)))
  topic.written = Infinity
  // A relay that was killed has not said how far it was.
  topic.committed.set(0, 10n)
  expect(await relay(topic, 0, new Promise(() => {}))).toBe(0)
  expectWhole(JOB.run)
  const lines = spawnSync('sort', ['-u', `${place.dir}/${JOB.run}/rows.jsonl`]).stdout.toString().split('\n')
  expect(lines).toHaveLength(JOB.metrics * JOB.steps + 1)
})

it('counts as lost what the topic has no more', async () => {
  const messages = topicOf(JOB)
  const topic = new Topic(messages)
  const first = BigInt(messages.length >> 1)
  topic.committed.set(0, first)
  expect(await relay(topic, 0, new Promise(() => {}))).toBe(0)
  const { balanced, complete, ranks } = place.audit(JOB.run)
  expect({ balanced, complete }).toEqual({ balanced: true, complete: true })
  expect(ranks).toHaveLength(JOB.ranks)
  const rows = place.rows(JOB.run, '--metric', metricOf(0))
  expect(rows.at(-1)).toMatchObject({ step: JOB.steps - 1, count: JOB.ranks })
  expect(rows.length).toBeGreaterThan(JOB.steps / 4)
  for (const { logged, admitted, lost } of ranks) {
    expect(logged).toBe(JOB.metrics * JOB.steps)
    expect(admitted).toBeGreaterThan(0)
    expect(lost).toBe(logged - admitted)
  }
})

it('does not touch the run itself, nor what another relay has', async () => {
  await relay(new Topic(topicOf(JOB)), 0, new Promise(() => {}))
  const other = relay(new Topic([]), 0, sleep(1500))
  await expect(relay(new Topic([]), 0, sleep(0))).rejects.toThrow(/another relay is using/)
  await other
  // As if the run had been made here.
  const path = join(place.dir, JOB.run, 'endpoint.json')
  writeFileSync(path, JSON.stringify({ ...readEndpoint(join(place.dir, JOB.run)), meeting: 'f'.repeat(32) }))
  await expect(relay(new Topic(topicOf(JOB)), 0, sleep(60_000))).rejects.toThrow(/is the original run/)
})

async function expectSameRows(source: Desk): Promise<void> {
  const stream: StreamEntry[] = []
  for (const entry of readEntries(source.drain().ledger, 1)) {
    if (entry === 'idle') break
    if (entry !== 'busy') stream.push(entry)
  }
  expect(await relay(new Topic(topicOf(JOB, 1, stream)), 0, new Promise(() => {}))).toBe(0)
  // Each aggregator closes rows at its own time.
  expect(place.rows(JOB.run)).toMatchObject([...rowsOf(source.ledger)].map(({ amended: _, ...row }) => row))
  expect(place.audit(JOB.run)).toMatchObject({ balanced: true, complete: true })
}

it('keeps a replaced rank in the launch that only heartbeats prove', async () => {
  const source = newDesk()
  const [silent, replaced] = launchOf(2, 1000).map((one) => one.train(0, 9, () => ({ loss: 1 })))
  source.join(silent!).join(replaced!).take(silent!).take(replaced!).end(replaced!)
  const heir = new Trainer(1, 2, 5000).train(5, 9, () => ({ loss: 3 }))
  source.join(heir).take(heir)
  source.now = 60_000
  expect(source.beat(silent!).beat(heir).decide().map(({ kind }) => kind)).toContain('launch')
  source.end(silent!).end(heir)
  expect([...rowsOf(source.ledger)].at(-1)).toMatchObject({ value: 2, count: 2 })
  await expectSameRows(source)
})

it('rebuilds a fork of a run with roles, a pool and a rewind on fewer ranks', async () => {
  const parent = deliver(newDesk(), launchOf(3, 1000).map((one) => one.train(0, 19, () => ({ loss: 9 }))))
  deliver(parent, launchOf(2, 2000).map((one) => one.resume(5).train(5, 12, () => ({ loss: 5 }))))
  deliver(parent, [new Trainer(0, 1, 3000, { jobRole: 'eval' }).train(2, 3, () => ({ loss: 100 }))])
  // The fork copies the later worker first, and nothing of the first one.
  deliver(parent, [15, 4, 2].map((first) => new Trainer(0, 1, 3000, { jobRole: 'rollout', pool: true })
    .train(first, 15, () => ({ reward: first }))))
  const fork = newDesk()
  const options = { run: JOB.run, fork: { run: 'parent', step: 10 }, clock: () => fork.now, onAsset() {} }
  for (const chunk of inheritedChunks(parent.drain().ledger, options)) fork.commit(chunk?.drafts ?? [])
  for (const member of fork.state.roster.list) {
    const { instance } = member
    const { acked: seq, admitted: logged } = member.unpack()
    const departure = { exit: 0, signal: null, cause: 'end-record' }
    fork.note('ended', { instance, seq, logged, lost: 0, refused: 0, departure, at: fork.now })
  }
  deliver(fork, [new Trainer(0, 1, 9000).train(10, 15, () => ({ loss: 2 })).resume(11)
    .train(12, 13, () => ({ loss: 1 }))])
  await expectSameRows(fork)
})

it('replaces values by rank in a run that was stored before launches existed', async () => {
  const source = Object.assign(newDesk(), { isLegacy: true })
  deliver(source, launchOf(2, 1000).map((one) => one.train(0, 3, () => ({ loss: 1 }))))
  await expectSameRows(deliver(source, [new Trainer(0, 1, 2000).train(2, 3, () => ({ loss: 3 }))]))
})
