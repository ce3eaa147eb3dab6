import { entriesBackward, entriesWith, entryAt, type Topic } from '../../derived/positions.ts'
import type { Entry, Ledger } from '../../ledger/index.ts'
import { Kind } from '../../record/index.ts'
import type { Batch } from '../../state/types.ts'
import { outlined } from '../reading.ts'
import { PayloadReader, type PayloadCursor } from './payload-reader.ts'

/** A line that a rank has logged or printed. */
export interface TextRecord {
  /** Rank within its role. */
  rank: number
  /** By the aggregator's clock, in ms since the epoch. It never decreases within one attempt of a rank. */
  time: number
  /** Where it was printed, or null for `run.text()`. */
  stream: 'stdout' | 'stderr' | null
  /** The text. */
  line: string
  /** Role of the rank. */
  role: string
  /** @internal Recorded without `capture`. */
  isAutomatic?: true
}

/** How the record of an unfinished line begins. */
const OPEN_LINE = Buffer.from('{"open"')

/** The texts of a ledger that grows, in order of admission, each once; those of one rank in order. */
export class Texts {
  /** With `withPrinted`: the latest state of each stream's unfinished line, such as a progress bar. */
  readonly openLines = new Map<string, TextRecord>()
  private readonly said: PayloadReader
  private readonly withPrinted: boolean
  /** Positions that `seekTail` has left for the next `read`, ascending. */
  private tail: number[] = []

  /** `withPrinted`: also the output that was recorded without `capture`. */
  constructor(saved?: PayloadCursor, withPrinted = false) {
    this.withPrinted = withPrinted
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

  /**
   * Makes the first `read` skip most texts before the newest `count`. Newest is meant by time: after an
   * outage, the last entries hold old texts.
   *
   * @returns The times of those texts, newest first. If there are fewer than `count`, none is skipped.
   */
  * seekTail(ledger: Ledger, count: number): Generator<'busy', number[]> {
    for (const entry of entriesWith(ledger, ['note:joined'])) {
      if (entry.type === 'note') Array.from(this.take(entry))
      this.said.pos = entry.pos
      yield 'busy'
    }
    const { speakers, pos } = this.save()
    const exhausted = new Set<string>()
    let [times, since, sortsAt] = [[] as number[], -Infinity, count]
    const newest = (): number[] => times.sort((a, b) => b - a).slice(0, count)
    for (const entry of entriesBackward(ledger, this.topics, pos)) {
      yield 'busy'
      if (entry.type === 'note') continue
      // No text is newer than its admission.
      if (entry.at < since) break
      const speaker = speakers.get(entry.instance)
      if (speaker === undefined || exhausted.has(entry.instance)) continue
      const texts = outlined(entry.data)?.payloads.filter(({ kind }) => kind === Kind.text) ?? []
      if (texts.length > 0) this.tail.push(entry.pos)
      for (const { time, body } of texts) {
        if (OPEN_LINE.equals(body.subarray(0, OPEN_LINE.length))) continue
        if (time + speaker.offset < since) exhausted.add(entry.instance)
        else times.push(time + speaker.offset)
      }
      if (times.length < sortsAt) continue
      times = newest()
      since = times.at(-1) ?? since
      sortsAt = 2 * count
    }
    this.tail.reverse()
    return newest()
  }

  /** What came since the last call. */
  * read(ledger: Ledger): Generator<TextRecord> {
    const end = this.said.pos
    for (const pos of this.tail.splice(0)) for (const entry of entryAt(ledger, pos)) yield* this.take(entry)
    this.said.pos = end
    // Later calls poll for a few new entries, which costs less than opening the index.
    const entries = this.next === 1 ? entriesWith(ledger, this.topics) : ledger.entries(this.next)
    for (const entry of entries) yield* this.take(entry)
  }

  * take(entry: Entry, decoded?: Batch | null): Generator<TextRecord> {
    for (const { role, rank, time, body } of this.said.take(entry, decoded)) {
      const { open, printed, stream, cut, line = this.withPrinted ? printed : undefined } = body
      const from = stream === 'stdout' || stream === 'stderr' ? stream : null
      if (this.withPrinted && typeof open === 'string') {
        this.openLines.set(`${role} ${rank} ${from}`, { rank, time, stream: from, line: open, role })
      }
      if (typeof line !== 'string') continue
      if (this.openLines.size > 0) this.openLines.delete(`${role} ${rank} ${from}`)
      const automatic = printed === undefined ? null : { isAutomatic: true as const }
      yield { rank, time, stream: from, line: cut === true ? `${line}…` : line, role, ...automatic }
    }
  }
}
