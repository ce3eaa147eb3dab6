/**
 * Divides what a run is made of by metric, for aggregators that share one. Pure.
 *
 * In: entries of the ledger in order. Out: the same for each part.
 * Invariants: every part has every record, under its own seq, so numbering and admission are as ever; a
 * metric is in one part, with all its values; counts of points add up over the parts to those of the whole.
 * What has no metric goes to all parts, or, where it would be there twice, to the first.
 */
import { createHash } from 'node:crypto'
import type { EntryBody, JoinFacts } from '../../backend/port.ts'
import { Kind, KIND_MAX, KIND_VALUES_ELSEWHERE } from '../../record/index.ts'
import { jsonOf, sumOf } from '../../state/payload.ts'
import { BatchBuilder, decodeBatch, type End, type Group, type Layout, type Skip } from '../../wire/index.ts'
import type { InstanceTotals, SplitTotals } from './core-split-totals.ts'

const utf8 = new TextEncoder()

/** Nobody has to agree with anybody. */
export const partOf = (metric: string, parts: number): number =>
  createHash('sha256').update(metric).digest().readUInt32LE() % parts

/** Said once, of the whole run. */
const OF_FIRST: readonly number[] = [Kind.text, Kind.asset]
/** Keeps the place of a record that says nothing to a part: of a kind that readers pass on. */
const FILLER: [Kind, Uint8Array] = [KIND_MAX as Kind, utf8.encode('{}')]

/** Points of one instance so far, by part. */
interface Sums { logged: number[]; lost: number[]; refused: number[] }

/** A record, to be added to the batch of each part. */
interface Adding { seq: number; add: () => void }

export class Splitter {
  readonly #parts: number
  /** By instance and layout: which columns belong to each part. */
  readonly #columns = new Map<string, Map<number, number[][]>>()
  readonly #sums = new Map<string, Sums>()

  /** `before`: the totals of earlier entries, to continue after them. */
  constructor(parts: number, before: SplitTotals = new Map()) {
    this.#parts = parts
    if (parts > 1) for (const [instance, totals] of before) this.#restore(instance, totals)
  }

  #restore(instance: string, { layouts, others, lost, refused }: InstanceTotals): void {
    const sums = this.#sumsOf(instance)
    for (const [id, { names, records }] of layouts) {
      this.#layout(instance, id, names).forEach((own, part) => sums.logged[part]! += records * own.length)
    }
    const add = (to: number[], points: ReadonlyMap<string, number>): void => {
      for (const [metric, count] of points) to[metric === '' ? 0 : partOf(metric, this.#parts)]! += count
    }
    add(sums.logged, others)
    add(sums.logged, lost)
    add(sums.lost, lost)
    add(sums.refused, refused)
  }

  /** One for each part, in order. */
  split(instance: string, entry: EntryBody): EntryBody[] {
    if (this.#parts === 1) return [entry]
    if (entry.is === 'batch') {
      return this.#batch(instance, entry.data).map((each, part) =>
        ({ ...entry, ...each, layouts: this.#layouts(instance, entry.layouts, part) }))
    }
    return this.#each((part) => {
      if (entry.is === 'joined') return { is: entry.is, body: this.#joined(instance, entry.body, part) }
      if (entry.is === 'skip') return { is: entry.is, body: this.#skipped(entry.body, part) }
      if (entry.is === 'decision') return entry
      return { is: entry.is, body: this.#ended(entry.body, part) }
    })
  }

  #each<T>(make: (part: number) => T): T[] {
    return Array.from({ length: this.#parts }, (_, part) => make(part))
  }

  #joined(instance: string, body: JoinFacts, part: number): JoinFacts {
    return { ...body, layouts: this.#layouts(instance, body.layouts, part) }
  }

  #layouts(instance: string, layouts: readonly Layout[], part: number): Layout[] {
    return layouts.map(({ id, names }) =>
      ({ id, names: this.#layout(instance, id, names)[part]!.map((column) => names[column]!) }))
      .filter(({ names }) => names.length > 0)
  }

  /** Columns of each part. */
  #layout(instance: string, id: number, names: readonly string[]): number[][] {
    const known = this.#columns.get(instance) ?? new Map<number, number[][]>()
    this.#columns.set(instance, known)
    const found = known.get(id)
    if (found !== undefined) return found
    const columns: number[][] = this.#each(() => [])
    names.forEach((name, column) => columns[partOf(name, this.#parts)]!.push(column))
    known.set(id, columns)
    return columns
  }

  #sumsOf(instance: string): Sums {
    const zeros = (): number[] => this.#each(() => 0)
    const sums = this.#sums.get(instance) ?? { logged: zeros(), lost: zeros(), refused: zeros() }
    this.#sums.set(instance, sums)
    return sums
  }

  #batch(instance: string, data: Uint8Array): { data: Uint8Array; points: number }[] {
    const { firstSeq, groups, unmatched, payloads } = decodeBatch(data)
    const builders = this.#each(() => new BatchBuilder(instance))
    for (const builder of builders) builder.reset(firstSeq)
    const records: Adding[] = []
    // Layouts first: records of the same batch are of them.
    for (const { kind, body } of payloads) {
      const { id, names } = kind === Kind.layout ? jsonOf(body) : {}
      if (typeof id === 'number' && Array.isArray(names)) this.#layout(instance, id, names.map(String))
    }
    for (const group of [...groups, ...unmatched]) {
      for (const one of this.#values(instance, group, builders)) records.push(one)
    }
    const sums = this.#sumsOf(instance)
    for (const { seq, kind, time, body } of payloads) {
      records.push({ seq, add: () => builders.forEach((builder, part) => {
        const [as, what] = this.#payload(instance, kind, body, part, sums)
        builder.payload(seq, as, time, what)
      }) })
    }
    for (const { add } of records.sort((a, b) => a.seq - b.seq)) add()
    return builders.map((builder) => ({ data: builder.finish(), points: builder.points }))
  }

  #values(instance: string, group: Group, builders: readonly BatchBuilder[]): Adding[] {
    const { layout, count, width, seqs, steps, times, weights, marks, values } = group
    const sums = this.#sumsOf(instance)
    // Of a layout that nobody has defined, nothing can be named: it stays together.
    const columns = this.#columns.get(instance)?.get(layout)
      ?? this.#each((part) => part === 0 ? Array.from({ length: width }, (_, column) => column) : [])
    const row = new Float64Array(width)
    return Array.from(seqs, (seq, i) => ({ seq, add: () => builders.forEach((builder, part) => {
      const own = columns[part]!
      if (own.length === 0) return builder.payload(seq, KIND_VALUES_ELSEWHERE, times[i]!, FILLER[1])
      for (const [to, column] of own.entries()) row[to] = values[column * count + i]!
      builder.values(seq, layout, steps[i]!, weights?.[i] ?? NaN, times[i]!, row, 0, own.length, marks?.[i])
      sums.logged[part]! += own.length
    }) }))
  }

  #payload(
    instance: string, kind: Kind, body: Uint8Array, part: number, sums: Sums,
  ): [Kind, Uint8Array] {
    if (OF_FIRST.includes(kind)) return part === 0 ? [kind, body] : FILLER
    const json = jsonOf(body)
    const written = (changed: object): [Kind, Uint8Array] =>
      [kind, utf8.encode(JSON.stringify({ ...json, ...changed }))]
    switch (kind) {
      case Kind.layout: {
        const names = Array.isArray(json['names']) ? json['names'].map(String) : []
        const own = this.#columns.get(instance)?.get(Number(json['id']))?.[part] ?? []
        return own.length === 0 ? FILLER : written({ names: own.map((column) => names[column]!) })
      }
      case Kind.counts:
        return partOf(String(json['name']), this.#parts) === part ? [kind, body] : FILLER
      case Kind.lost: {
        const points = this.#own(json['points'], part)
        sums.lost[part]! += sumOf(points)
        sums.logged[part]! += sumOf(points)
        return written({ points })
      }
      case Kind.refused: {
        const values = this.#own(json['values'], part)
        sums.refused[part]! += sumOf(values)
        return written({ values })
      }
      case Kind.end:
        return written({
          logged: share(Number(json['logged']), sums.logged, part),
          refused: share(Number(json['refused']), sums.refused, part),
        })
      default: return [kind, body]
    }
  }

  /** Counts by metric; '' is none. */
  #own(counts: unknown, part: number): Record<string, number> {
    const all = Object.entries(counts ?? {}) as [string, number][]
    return Object.fromEntries(all.filter(([metric]) =>
      (metric === '' ? 0 : partOf(metric, this.#parts)) === part))
  }

  #skipped(body: Skip, part: number): Skip {
    const points = this.#own(body.points, part)
    this.#sumsOf(body.instance).logged[part]! += sumOf(points)
    return { ...body, points }
  }

  #ended(body: End, part: number): End {
    const { logged, lost, refused } = this.#sumsOf(body.instance)
    return {
      ...body, logged: share(body.logged, logged, part), lost: share(body.lost, lost, part),
      refused: share(body.refused, refused, part),
    }
  }
}

/** What is known of each part; what nobody can place by metric is counted in the first. */
function share(whole: number, sums: readonly number[], part: number): number {
  if (part > 0) return sums[part]!
  return Math.max(0, whole - sums.slice(1).reduce((sum, each) => sum + each, 0))
}
