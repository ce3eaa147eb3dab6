/**
 * Turns records of a parent's processes into ledger entries of the fork. Pure.
 *
 * Each process gets a copy with a new instance ID and its own sequence numbers. The same records give the
 * same entries, so an interrupted copy continues by skipping what the fork already has.
 */
import { createHash } from 'node:crypto'
import type { EntryDraft } from '../ledger/index.ts'
import { isOrdered } from '../query/rewind/core-scope.ts'
import { Kind, type Inheritance } from '../record/index.ts'
import type { Member, Metric } from '../state/model.ts'
import type { JoinedBody } from '../state/types.ts'
import { BatchBuilder } from '../wire/index.ts'
import { FORK_CHUNK_BYTES, FORK_CHUNK_RECORDS, FORK_CHUNK_VALUES } from './limits.ts'

interface Copy {
  instance: string
  seq: number
  /** By the IDs of their metrics, and by the list itself, which is usually that of a shape. */
  layouts: Map<string, number>
  known: WeakMap<readonly Metric[], number>
}

const utf8 = new TextEncoder()

export class Copies {
  readonly #run: string
  readonly #parent: Pick<Inheritance, 'run' | 'step'>
  readonly #joins: ReadonlyMap<string, JoinedBody>
  readonly #copies = new Map<Member, Copy>()
  readonly #builders = new Map<Copy, BatchBuilder>()
  #joined: JoinedBody[] = []
  #records = 0
  #values = 0
  #bytes = 0

  /** `run`: the ID of the fork. `joins`: the parent's `joined` notes, by instance. */
  constructor(
    run: string,
    parent: Pick<Inheritance, 'run' | 'step'>,
    joins: ReadonlyMap<string, JoinedBody>,
  ) {
    this.#run = run
    this.#parent = parent
    this.#joins = joins
  }

  get isFull(): boolean {
    return (
      this.#records >= FORK_CHUNK_RECORDS ||
      this.#values >= FORK_CHUNK_VALUES ||
      this.#bytes >= FORK_CHUNK_BYTES
    )
  }

  payload(member: Member, kind: Kind, time: number, body: Uint8Array): void {
    const copy = this.#copyOf(member)
    this.#builderOf(copy).payload(++copy.seq, kind, time, body)
    this.#records++
    this.#bytes += body.length
  }

  /** The ID under which the copy of a process logs these metrics. */
  layout(member: Member, metrics: readonly Metric[], time: number): number {
    const { layouts, known } = this.#copyOf(member)
    if (known.has(metrics)) return known.get(metrics)!
    const key = metrics.map(({ id }) => id).join()
    const id = layouts.get(key) ?? layouts.size + 1
    known.set(metrics, id)
    if (layouts.has(key)) return id
    layouts.set(key, id)
    const names = metrics.map(({ name }) => name)
    this.payload(member, Kind.layout, time, utf8.encode(JSON.stringify({ id, names })))
    return id
  }

  values(
    member: Member,
    layout: number,
    step: number,
    weight: number,
    time: number,
    row: Float64Array,
  ): void {
    const copy = this.#copyOf(member)
    this.#builderOf(copy).values(++copy.seq, layout, step, weight, time, row, 0, row.length)
    this.#records++
    this.#values += row.length
  }

  /** The entries for everything that was added since the last call. */
  take(at: number): EntryDraft[] {
    const drafts: EntryDraft[] = this.#joined.map((body) => ({ type: 'note', kind: 'joined', at, body }))
    for (const builder of this.#builders.values()) {
      const { instance, firstSeq, lastSeq } = builder
      drafts.push({ type: 'batch', at, instance, firstSeq, lastSeq, data: builder.finish() })
    }
    this.#joined = []
    this.#builders.clear()
    this.#records = this.#values = this.#bytes = 0
    return drafts
  }

  #builderOf(copy: Copy): BatchBuilder {
    const builder = this.#builders.get(copy) ?? new BatchBuilder(copy.instance)
    this.#builders.set(copy, builder)
    return builder
  }

  #copyOf(member: Member): Copy {
    const known = this.#copies.get(member)
    if (known !== undefined) return known
    const instance = this.#renamed(member.instance)
    const copy: Copy = { instance, seq: 0, layouts: new Map(), known: new WeakMap() }
    this.#copies.set(member, copy)
    const body = { ...this.#joins.get(member.instance)! }
    delete body.layouts
    const { parent } = member.unpack().origin
    const { order: launch, kind } = member.launch!
    const inherited: Inheritance = {
      ...this.#parent,
      launch,
      ...(kind === 'legacy' && { legacy: true }),
      ...(isOrdered(member) && { ordered: true }),
    }
    const origin = {
      ...member.unpack().origin,
      instance: copy.instance,
      run: this.#run,
      inherited,
      ...(parent !== undefined && { parent: this.#renamed(parent) }),
    }
    this.#joined.push({ ...body, origin, first: 1, ledgerBefore: null, launches: true })
    return copy
  }

  /** The original may still be running, and journals and artifact snapshots are looked up by its ID. */
  #renamed(instance: string): string {
    return createHash('sha256').update(`${this.#run} ${instance}`).digest('hex').slice(0, 32)
  }
}
