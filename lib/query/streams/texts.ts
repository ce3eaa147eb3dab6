import { entriesWith, type Topic } from '../../derived/positions.ts'
import type { Entry, Ledger } from '../../ledger/index.ts'
import { Kind } from '../../record/index.ts'
import type { Batch } from '../../state/types.ts'
import { PayloadReader, type PayloadCursor } from './payload-reader.ts'

export interface TextRecord {
  rank: number
  /** By the aggregator's clock, ms since the epoch; never goes back within one life of a rank. */
  time: number
  /** Null: `run.text`. */
  stream: 'stdout' | 'stderr' | null
  line: string
  role: string
}

/** The texts of a ledger that grows, in order of admission, each once; those of one rank in order. */
export class Texts {
  private readonly said: PayloadReader

  constructor(saved?: PayloadCursor) {
    this.said = new PayloadReader(Kind.text, saved)
  }

  save(): PayloadCursor {
    return this.said.save()
  }

  get topics(): readonly Topic[] {
    return this.said.topics
  }

  /** World size, as far as known. */
  get world(): number {
    return this.said.world
  }

  /** Position of the entry that is to be read next. */
  get next(): number {
    return this.said.pos + 1
  }

  /** What came since the last call. */
  * read(ledger: Ledger): Generator<TextRecord> {
    // Later calls poll for a few new entries, which costs less than opening the index.
    const entries = this.next === 1 ? entriesWith(ledger, this.topics) : ledger.entries(this.next)
    for (const entry of entries) yield* this.take(entry)
  }

  * take(entry: Entry, decoded?: Batch | null): Generator<TextRecord> {
    for (const { role, rank, time, body: { line, stream, cut } } of this.said.take(entry, decoded)) {
      if (typeof line !== 'string') continue
      const from = stream === 'stdout' || stream === 'stderr' ? stream : null
      yield { rank, time, stream: from, line: cut === true ? `${line}…` : line, role }
    }
  }
}
