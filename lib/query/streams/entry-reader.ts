import type { EntryBody, SessionFacts, StreamEntry } from '../../backend/index.ts'
import { cursorsBefore } from '../../derived/checkpoints.ts'
import type { Entry, Ledger } from '../../ledger/index.ts'
import { KAFKA_NAMES_MAX } from '../limits.ts'
import { Kind, type Origin } from '../../record/index.ts'
import { jsonOf } from '../../state/payload.ts'
import type { Batch, Notes } from '../../state/types.ts'
import type { Decision, Layout } from '../../wire/index.ts'
import { Splitter } from './core-split.ts'
import { addToTotals, type SplitTotals } from './core-split-totals.ts'
import { outlined } from '../reading.ts'

export interface EntryCursor {
  /** Entries of the stream so far, before they are divided into parts. */
  n: number
  session: SessionFacts
  origins: Map<string, Origin>
  /** Their decisions are left out, because backends have stored positions in a stream without them. */
  legacy: Set<string>
  layouts: Map<string, readonly Layout[]>
  /** Only the indexer updates them: a reader's `Splitter` continues by itself. */
  totals: SplitTotals
}

export const newEntryCursor = (): EntryCursor => ({
  n: 0, session: { project: null, name: null, key: null }, origins: new Map(), legacy: new Set(),
  layouts: new Map(), totals: new Map(),
})

/** What a ledger has of its instances, as a stream for backends, numbered from 1, without end. */
export function* readEntries(
  ledger: Ledger, from: number, parts = 1,
): Generator<StreamEntry | 'busy' | 'idle', never> {
  const [saved] = cursorsBefore<EntryCursor>(ledger, 'entries', Math.ceil(from / parts))
  const cursor = saved?.cursor ?? newEntryCursor()
  const splitter = new Splitter(parts, cursor.totals)
  let [n, pos] = [cursor.n * parts, saved?.pos ?? 0]
  for (;;) {
    for (const entry of ledger.entries(pos + 1)) {
      pos = entry.pos
      const found = advance(cursor, entry, entry.type === 'batch' ? outlined(entry.data) : null)
      if (found !== null) {
        const [origin, body] = found
        for (const [part, own] of splitter.split(origin.instance, body).entries()) {
          if (++n >= from) yield { n, time: entry.at, part, parts, session: cursor.session, origin, ...own }
        }
      }
      yield 'busy'
    }
    yield 'idle'
  }
}

/** Advances the cursor of a checkpoint by one ledger entry. */
export function countEntry(cursor: EntryCursor, entry: Entry, batch: Batch | null): void {
  const found = advance(cursor, entry, batch)
  if (found !== null) addToTotals(cursor.totals, found[0].instance, found[1], batch)
}

/** Null: the entry is not part of the stream. */
function advance(cursor: EntryCursor, entry: Entry, batch: Batch | null): [Origin, EntryBody] | null {
  const { origins, legacy } = cursor
  if (entry.type === 'note' && entry.kind === 'session') cursor.session = factsOf(entry.body)
  if (entry.type === 'note' && entry.kind === 'joined') {
    const { origin, launches } = entry.body as Notes['joined']
    // A relay derives totals and rates by itself.
    if (origin.derivedFrom === undefined) origins.set(origin.instance, origin)
    if (launches !== true) legacy.add(origin.instance)
  }
  const [instance, body] = bodyOf(entry, batch, new Layouts(cursor.layouts))
  const origin = origins.get(instance)
  if (body === null || origin === undefined || (body.is === 'decision' && legacy.has(instance))) return null
  cursor.n++
  return [origin, body]
}

function factsOf(note: unknown): SessionFacts {
  const { project = null, name = null, key = null } = note as Partial<SessionFacts>
  // A generated one is of that run alone.
  return { project, name, key: (note as { explicit?: boolean }).explicit === true ? key : null }
}

/** Null: it is a decision of this head, which another one makes for itself. */
function bodyOf(
  entry: Entry, batch: Batch | null, known: Layouts,
): [instance: string, body: EntryBody | null] {
  if (entry.type === 'batch') {
    const { instance, firstSeq: first, lastSeq: last, data } = entry
    return [instance, { is: 'batch', first, last, ...known.take(instance, batch), data }]
  }
  if (entry.kind === 'joined') {
    const { origin, ledgerBefore: ledger, blur = 0, layouts = [], ...rest } = entry.body as Notes['joined']
    const { first, offset, rank, launches } = rest
    known.learn(origin.instance, layouts)
    return [origin.instance, { is: 'joined', body: { first, ledger, offset, blur, layouts, rank, launches } }]
  }
  if (entry.kind === 'launch' || entry.kind === 'heir' || entry.kind === 'conflict') {
    const decision = { kind: entry.kind, body: entry.body } as Decision
    return [decision.body.instance, { is: 'decision', body: decision }]
  }
  if (entry.kind !== 'skip' && entry.kind !== 'ended') return ['', null]
  const body = entry.body as Notes['skip'] & Notes['ended']
  return [body.instance, { is: entry.kind, body }]
}

/** What the records of each instance are of, as far as it has been said. */
class Layouts {
  readonly #known: Map<string, readonly Layout[]>

  constructor(known: Map<string, readonly Layout[]>) {
    this.#known = known
  }

  learn(instance: string, more: readonly Layout[]): void {
    if (more.length === 0) return
    const known = this.#known.get(instance) ?? []
    const fresh = more.filter(({ id }) => known.every((one) => one.id !== id))
    const all = [...known, ...fresh]
    const names = all.reduce((sum, one) => sum + one.names.length, 0)
    // Every message has them: of more names, only those that came first.
    if (names <= KAFKA_NAMES_MAX) this.#known.set(instance, all)
  }

  /** Those before the batch; and its points, 0 of a damaged one, which the audit names. */
  take(instance: string, batch: Batch | null): { points: number; layouts: readonly Layout[] } {
    const layouts = this.#known.get(instance) ?? []
    const said = (batch?.payloads ?? []).filter(({ kind }) => kind === Kind.layout)
    this.learn(instance, said.map(({ body }) => jsonOf(body)).flatMap(({ id, names }) =>
      typeof id === 'number' && Array.isArray(names) ? [{ id, names: names.map(String) }] : []))
    return { points: batch?.points ?? 0, layouts }
  }
}
