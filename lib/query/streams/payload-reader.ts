import { payloadTopic, type Topic } from '../../derived/positions.ts'
import type { Entry } from '../../ledger/index.ts'
import type { Kind, Origin } from '../../record/index.ts'
import { jsonOf } from '../../state/payload.ts'
import { roleOf } from '../../state/membership/roles.ts'
import type { Batch } from '../../state/types.ts'
import { outlined } from '../reading.ts'

export interface SentPayload {
  role: string
  rank: number
  host: string
  /** By the aggregator's clock, ms since the epoch; never goes back within one life of a rank. */
  time: number
  body: Record<string, unknown>
}

interface Speaker {
  role: string
  rank: number
  host: string
  /** Aggregator's clock minus its node's, ms. */
  offset: number
  lastSeq: number
  time: number
}

/** All that a `PayloadReader` needs to continue. */
export interface PayloadCursor { pos: number; world: number; speakers: Map<string, Speaker> }

/** The payloads of one kind, of workers, in a ledger that grows: in order of admission, each once. */
export class PayloadReader {
  /** Position of the last entry that was read. */
  pos: number
  /** World size, as far as known. */
  world: number
  private readonly kind: Kind
  /** The only entries that it needs. */
  readonly topics: readonly Topic[]
  private readonly speakers: Map<string, Speaker>

  constructor(kind: Kind, saved?: PayloadCursor) {
    this.kind = kind
    this.topics = ['note:joined', payloadTopic(kind)]
    this.pos = saved?.pos ?? 0
    this.world = saved?.world ?? 1
    this.speakers = saved?.speakers ?? new Map()
  }

  save(): PayloadCursor {
    return { pos: this.pos, world: this.world, speakers: this.speakers }
  }

  /** `decoded`: the entry's batch, if the caller has it. */
  * take(entry: Entry, decoded?: Batch | null): Generator<SentPayload> {
    this.pos = entry.pos
    if (entry.type === 'note') this.note(entry.kind, entry.body)
    else yield* this.batch(entry.instance, decoded ?? outlined(entry.data))
  }

  private note(kind: string, body: unknown): void {
    if (kind !== 'joined') return
    const { origin, offset, rank: assigned } = body as { origin: Origin; offset: number; rank?: number }
    const rank = assigned ?? origin.rank
    this.world = Math.max(this.world, origin.worldSize, (assigned ?? 0) + 1)
    if (origin.role !== 'worker' || this.speakers.has(origin.instance)) return
    const { node: host } = origin
    this.speakers.set(origin.instance, { role: roleOf(origin), rank, host, offset, lastSeq: 0, time: 0 })
  }

  private* batch(instance: string, batch: Batch | null): Generator<SentPayload> {
    const speaker = this.speakers.get(instance)
    if (speaker === undefined) return
    for (const { seq, kind, time, body } of batch?.payloads ?? []) {
      if (kind !== this.kind || seq <= speaker.lastSeq) continue
      speaker.lastSeq = seq
      speaker.time = Math.max(speaker.time, time + speaker.offset)
      const { role, rank, host } = speaker
      yield { role, rank, host, time: speaker.time, body: jsonOf(body) }
    }
  }
}
