/**
 * Histograms and confusion matrices of a run, merged over ranks.
 *
 * In: the entries of a ledger in order, also while it grows. Out: what there is by name and step.
 * Invariants: of a rank the last word on a step holds, that of its newest life first; a second process that
 * has the same rank stays out (docs/reference/rows.md). Memory is that of the records that are wanted.
 */
import { entriesWith, payloadTopic } from '../derived/positions.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import { labelOf } from '../record/comet-labels.ts'
import type { ValueLabel } from '../record/value-labels.ts'
import { asConfusion, mergeConfusions, type Confusion } from '../record/confusion.ts'
import { asHistogram, edgesOf, mergeHistograms, type Histogram } from '../record/histogram.ts'
import { globMatcher } from '../record/glob.ts'
import { countsOf, Kind, type CountsOf, type CountsType } from '../record/index.ts'
import type { State } from '../state/index.ts'
import { turnsOf } from '../state/membership/archive-summary.ts'
import { isAccepted } from '../state/membership/members.ts'
import { isOlder, type Member, type Rank } from '../state/model.ts'
import { jsonOf } from '../state/payload.ts'
import type { Batch, Notes } from '../state/types.ts'
import { newState, outlined } from './reading.ts'
import { restoreReadState } from './restore.ts'
import { selectNamed, type Source } from '../state/rows/surviving.ts'

const AS = { histogram: asHistogram, confusion: asConfusion }

interface OfStep {
  step: number
  /** Whose counts are in it, ascending. */
  ranks: number[]
}
export type StepHistogram = OfStep & Histogram
export type StepConfusion = OfStep & Confusion

/** The JSON of what each life said of one name, by step. */
type Said = Map<number, Map<Member, Source & { text: string }>>

/** Whether the contents of these are kept. */
export type Wanted = (name: string, type: CountsType, step: number) => boolean

/** Members are given by `Member.index`. */
export interface SavedCounts {
  records: { type: CountsType; name: string; step: number; member: number; seq: number; text: string }[]
  lastSeqs: Map<number, number>
}

const decoder = new TextDecoder()

export class CountsReader {
  /** Characters of all that is kept. */
  size = 0
  /** The first `read` may replace it with a snapshot. */
  state: State
  /** By `Member.index`: records up to this seq were read or skipped, and do not count if they come again. */
  private lastSeqs = new Map<number, number>()
  private readonly wanted: Wanted
  private readonly unfinished = new Map<Member, number[][]>()
  private readonly said = { histogram: new Map<string, Said>(), confusion: new Map<string, Said>() }

  constructor(wanted: Wanted = () => true, state = newState(undefined, false)) {
    this.wanted = wanted
    this.state = state
  }

  /** Reads what came since the last call; stops for breath after each entry. */
  * read(ledger: Ledger): Generator<void> {
    if (this.state.pos === 0) {
      this.state = restoreReadState(ledger, {}, false)
      const { pos } = this.state
      for (const entry of pos === 0 ? [] : entriesWith(ledger, [payloadTopic(Kind.counts), 'note:skip'])) {
        if (entry.pos > pos) break
        this.hear(entry, entry.type === 'batch' ? outlined(entry.data) : null)
        yield
      }
    }
    for (const entry of ledger.entries(this.state.pos + 1)) {
      this.take(entry)
      yield
    }
  }

  /** What it has heard in the entry, wanted or not. */
  take(entry: Entry): (CountsOf & { rank: Rank })[] {
    const batch = entry.type === 'batch' ? outlined(entry.data) : null
    this.state.apply(entry, batch ?? undefined)
    return this.hear(entry, batch)
  }

  /** As `take`, for an entry that the state has applied already. */
  hear(entry: Entry, batch: Batch | null): (CountsOf & { rank: Rank })[] {
    const skip = entry.type === 'note' && entry.kind === 'skip' ? entry.body as Notes['skip'] : null
    const member = this.state.roster.get(entry.type === 'batch' ? entry.instance : skip?.instance ?? '')
    if (member === undefined || member.rank === null) return []
    const { index, rank } = member
    const { first } = member.unpack()
    const last = this.lastSeqs.get(index) ?? first - 1
    const fresh = (batch?.payloads ?? []).filter(({ seq, kind }) => kind === Kind.counts && seq > last)
    this.lastSeqs.set(index, Math.max(last, skip?.to ?? fresh.at(-1)?.seq ?? 0))
    return fresh.map(({ seq, body }) => this.keep(member, seq, body)).filter((counts) => counts !== null)
      .map((counts) => ({ ...counts, rank }))
  }

  save(): SavedCounts {
    const records = (['histogram', 'confusion'] as const).flatMap((type) =>
      [...this.said[type]].flatMap(([name, steps]) => [...steps].flatMap(([step, lives]) =>
        [...lives.values()].map((record) => ({ ...record, type, name, step, member: record.member.index })))))
    return { records, lastSeqs: this.lastSeqs }
  }

  /** The state must be at the position of `save`. */
  restore({ records, lastSeqs }: SavedCounts): void {
    this.lastSeqs = lastSeqs
    for (const { type, name, step, member, seq, text } of records) {
      this.store(type, name, step, { member: this.state.roster.list[member]!, seq, text })
    }
  }

  /** Grows whenever steps that were read before may have gained or lost counts without a record of theirs. */
  accepted(): number {
    const { roster, timeline } = this.state
    const turns = this.state.archives.summaries.reduce((sum, one) => sum + one.turns, turnsOf(roster.recent))
    const ended = roster.list.filter(({ hasEnded }) => hasEnded).length
    const ends = timeline.rewinds.size === 0 ? 0 : turns + ended
    const placed = roster.list.filter((member) => isAccepted(member) && member.launch !== null)
    const calls = [...timeline.rewinds.values()].flat().flatMap(({ callers }) => [...callers.values()])
    return placed.length + calls.reduce((sum, seq) => sum + seq + 1, 0) + ends + timeline.cutCount
  }

  /** In order of their first record. */
  names(type: CountsType): string[] {
    return [...this.said[type].keys()]
  }

  /** Ascending: those that at least one rank has counts of. */
  steps(type: CountsType, name: string): number[] {
    const steps = [...this.said[type].get(name)?.keys() ?? []]
    return steps.filter((step) => this.has(type, name, step)).sort((a, b) => a - b)
  }

  /** Null: there is none. */
  histogram(name: string, step: number): StepHistogram | null {
    const parts = this.parts<Histogram>('histogram', name, step)
    return parts === null ? null : { step, ranks: parts.ranks, ...mergeHistograms(parts.bodies) }
  }

  /** Null: there is none. */
  confusion(name: string, step: number): StepConfusion | null {
    const parts = this.parts<Confusion>('confusion', name, step)
    return parts === null ? null : { step, ranks: parts.ranks, ...mergeConfusions(parts.bodies) }
  }

  /** The Comet drop-in's label, of the lowest rank. */
  label(type: CountsType, name: string, step: number): { label?: ValueLabel } {
    const [lowest] = this.state.comet ? this.latest(type, name, step) : []
    const { comet } = JSON.parse(lowest?.[1] ?? '{}') as { comet?: unknown }
    return comet === undefined ? {} : { label: labelOf(comet) }
  }

  has(type: CountsType, name: string, step: number): boolean {
    return this.counted(type, name, step).length > 0
  }

  /** What was said of a step that nobody asks for any more. */
  forget(type: CountsType, name: string, step: number): void {
    const said = this.said[type].get(name)
    for (const { text } of said?.get(step)?.values() ?? []) this.size -= text.length
    said?.delete(step)
  }

  private keep(member: Member, seq: number, bytes: Uint8Array): CountsOf | null {
    const body = jsonOf(bytes)
    const counts = this.state.runMetadata.named(countsOf(body), member.rank!)
    const whole = counts?.type === 'confusion' ? this.joined(member, body) : body
    if (counts === null || whole === null || AS[counts.type](whole[counts.type]) === null) return null
    const { type, name, step } = counts
    if (!this.wanted(name, type, step)) return counts
    const text = whole === body ? decoder.decode(bytes) : JSON.stringify(whole)
    this.store(type, name, step, { member, seq, text })
    return counts
  }

  /** Null until the last record of a matrix has come, and if one of them was lost. */
  private joined(member: Member, body: Record<string, unknown>): Record<string, unknown> | null {
    const { part, cells, labels } = (body['confusion'] ?? {}) as Partial<Confusion>
    if (!Array.isArray(part)) return body
    const parts = part[0] === 0 ? [] : this.unfinished.get(member) ?? []
    this.unfinished.delete(member)
    if (parts.length !== part[0] || !Array.isArray(cells)) return null
    if (parts.push(cells) === part[1]) return { ...body, confusion: { labels, cells: parts.flat() } }
    this.unfinished.set(member, parts)
    return null
  }

  private store(type: CountsType, name: string, step: number, record: Source & { text: string }): void {
    const { member, text } = record
    const all = this.said[type]
    const said: Said = all.get(name) ?? new Map()
    all.set(name, said)
    const lives = said.get(step) ?? new Map<Member, Source & { text: string }>()
    this.size += text.length - (lives.get(member)?.text.length ?? 0)
    said.set(step, lives.set(member, record))
  }

  private counted(type: CountsType, name: string, step: number): Source[] {
    const all = [...this.said[type].get(name)?.get(step)?.values() ?? []]
    return selectNamed(this.state.timeline, name, step, all.filter(({ member }) => isAccepted(member)))
  }

  /** The JSON of each rank, in rank order. */
  private latest(type: CountsType, name: string, step: number): [rank: number, text: string][] {
    const last = new Map<Rank, Member>()
    const said = this.said[type].get(name)?.get(step)
    for (const { member: life } of this.counted(type, name, step)) {
      const other = last.get(life.rank!)
      if (other === undefined || isOlder(other, life)) last.set(life.rank!, life)
    }
    const lives = [...last].sort(([a], [b]) => a.rank - b.rank)
    return lives.map(([{ rank }, life]) => [rank, said!.get(life)!.text])
  }

  private parts<T>(type: CountsType, name: string, step: number): { ranks: number[]; bodies: T[] } | null {
    const all = this.latest(type, name, step)
    if (all.length === 0) return null
    const bodies = all.map(([, text]) => (JSON.parse(text) as Record<CountsType, T>)[type])
    return { ranks: all.map(([rank]) => rank), bodies }
  }
}

/** A histogram merged across ranks, with `step`, `ranks`, `counts`, `nan`, `inf` and the fields below. */
export type MergedHistogram = OfStep & Omit<Histogram, 'e' | 'first'> & {
  /** Histogram name. */
  name: string
  /** Bin edges, one more than there are counts. */
  edges: number[]
}
export type MergedConfusion = { name: string } & StepConfusion

export interface CountsOptions {
  /** Names or globs, any of which may match; without one: all. */
  name?: string | readonly string[]
  /** Told when none matches, with those that there are. */
  unmatched?: (names: readonly string[]) => void
}

/** By name and step. */
export function* histogramsOf(ledger: Ledger, options: CountsOptions = {}): Generator<MergedHistogram> {
  for (const [name, step, reader] of everyStep(ledger, 'histogram', options)) {
    const { e, first, ...all } = reader.histogram(name, step)!
    yield { name, ...all, edges: edgesOf({ ...all, e, first }) }
  }
}

/** By name and step. */
export function* confusionsOf(ledger: Ledger, options: CountsOptions = {}): Generator<MergedConfusion> {
  for (const [name, step, reader] of everyStep(ledger, 'confusion', options)) {
    yield { name, ...reader.confusion(name, step)! }
  }
}

function* everyStep(
  ledger: Ledger, type: CountsType, { name, unmatched }: CountsOptions,
): Generator<[name: string, step: number, reader: CountsReader]> {
  const matches = globMatcher(name ?? '*')
  const all = new Set<string>()
  const reader = new CountsReader((one, its) => {
    if (its === type) all.add(one)
    return its === type && matches(one)
  })
  for (const reading = reader.read(ledger); reading.next().done !== true;);
  const names = reader.names(type).sort()
  if (names.length === 0) unmatched?.([...all])
  for (const one of names) for (const step of reader.steps(type, one)) yield [one, step, reader]
}
