/** What the heads of large or long jobs would have put into a topic, without the jobs. */
import { kafkaBackend } from '../../lib/backend/kafka/index.ts'
import type { KafkaAccess } from '../../lib/backend/kafka/login.ts'
import { backendSettings, keysOf, type StreamEntry } from '../../lib/backend/index.ts'
import { resolveKeys } from '../../lib/config/keys.ts'
import type { Entry } from '../../lib/ledger/index.ts'
import { KAFKA_BATCH_BYTES, KAFKA_BATCH_ENTRIES } from '../../lib/backend/kafka/limits.ts'
import { readEntries } from '../../lib/query/streams/entry-reader.ts'
import { Kind } from '../../lib/record/index.ts'
import { BatchBuilder } from '../../lib/wire/index.ts'
import { originOf } from '../state/sender.ts'
import { MemoryLedger } from '../state/desk.ts'

export interface Job {
  run: string
  ranks: number
  metrics: number
  steps: number
  /** Between two steps, ms. */
  everyMs: number
  /** Steps of a batch. */
  perBatch: number
}

const utf8 = new TextEncoder()
export const metricOf = (i: number): string => `part${i % 4}/m${i}`
/** Exact as a double, and so is its mean over ranks. */
export const valueAt = (rank: number, step: number, metric: number): number => rank + 1000 * step + metric / 4

const instanceOf = (rank: number): string => (rank + 1).toString(16).padStart(32, '0')

/** The ledger of its head, an entry at a time: all join, log step by step, and end. It ended just now. */
export function* ledgerOf({ run, ranks, metrics, steps, everyMs, perBatch }: Job): Generator<Entry> {
  const begun = Date.now() - steps * everyMs
  let pos = 0
  const note = (kind: string, at: number, body: object): Entry =>
    ({ type: 'note', pos: ++pos, at, kind, body })
  yield note('session', begun, { state: 'live', project: 'default', name: run, key: run, explicit: false })
  for (let rank = 0; rank < ranks; rank++) {
    const origin = originOf(instanceOf(rank), rank, {
      run, worldSize: ranks, localRank: rank % 8, node: `n${Math.floor(rank / 8)}`, startedAt: begun,
      bootId: `b${Math.floor(rank / 8)}`, pid: 1000 + rank,
    })
    yield note('joined', begun, { origin, first: 1, ledgerBefore: null, offset: 0, blur: 0 })
  }
  const names = Array.from({ length: metrics }, (_, i) => metricOf(i))
  const values = new Float64Array(metrics)
  for (let from = 0; from < steps; from += perBatch) {
    const to = Math.min(steps, from + perBatch)
    for (let rank = 0; rank < ranks; rank++) {
      const builder = new BatchBuilder(instanceOf(rank))
      builder.reset(from === 0 ? 1 : from + 3)
      const say = (seq: number, kind: Kind, body: object): void =>
        builder.payload(seq, kind, begun, utf8.encode(JSON.stringify(body)))
      if (from === 0) {
        say(1, Kind.open, { source: 'test' })
        say(2, Kind.layout, { id: 0, names })
      }
      for (let step = from; step < to; step++) {
        for (let i = 0; i < metrics; i++) values[i] = valueAt(rank, step, i)
        builder.values(step + 3, 0, step, NaN, begun + step * everyMs, values, 0, metrics)
      }
      if (to === steps) say(steps + 3, Kind.end, { exit: 0, logged: steps * metrics, refused: 0 })
      const { instance, firstSeq, lastSeq } = builder
      const at = begun + to * everyMs
      yield { type: 'batch', pos: ++pos, at, instance, firstSeq, lastSeq, data: builder.finish() }
    }
  }
  for (let rank = 0; rank < ranks; rank++) {
    yield note('ended', begun + steps * everyMs, {
      instance: instanceOf(rank), seq: steps + 3, logged: steps * metrics, lost: 0, refused: 0,
      departure: { exit: 0, signal: null, cause: 'end-record' }, at: begun + steps * everyMs,
    })
  }
}

export function* streamOf(job: Job, parts = 1): Generator<StreamEntry> {
  const all = ledgerOf(job)
  for (const entry of readEntries(Object.assign(new MemoryLedger(), { entries: () => all }), 1, parts)) {
    if (entry === 'idle') return
    if (entry !== 'busy') yield entry
  }
}

export const accessOf = async (env: Record<string, string> = {}): Promise<KafkaAccess> =>
  ({ keys: await resolveKeys({ env, layers: [] }, keysOf(['kafka'])), settings: backendSettings(env) })

/** By the backend itself, in batches as the outbox cuts them. It stops for `meanwhile` at entry 100. */
export async function produce(
  job: Job, place: { servers: string; topic: string; parts: number }, meanwhile?: () => Promise<void>,
): Promise<void> {
  const backend = kafkaBackend(
    { run: job.run, servers: place.servers, topic: place.topic, parts: `${place.parts}` }, await accessOf())
  const writer = backend.entries!
  const { signal } = new AbortController()
  const must = async (work: Promise<{ is: string }>): Promise<void> => {
    const outcome = await work
    if (outcome.is !== 'done') throw new Error(JSON.stringify(outcome))
  }
  await must(writer.open(null))
  let [waiting, bytes]: [Uint8Array[], number] = [[], 0]
  const send = async (): Promise<void> => {
    if (waiting.length > 0) await must(writer.write(writer.pack(waiting, 0), signal));
    [waiting, bytes] = [[], 0]
  }
  for (const entry of streamOf(job, place.parts)) {
    const { data } = writer.encode(entry)
    if (waiting.length >= KAFKA_BATCH_ENTRIES || bytes + data.length > KAFKA_BATCH_BYTES) await send()
    waiting.push(data)
    bytes += data.length
    if (meanwhile !== undefined && entry.n === 100) await send().then(meanwhile)
  }
  await send()
  await must(writer.end('finished', signal))
  backend.close?.()
}
