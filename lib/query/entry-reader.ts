import type { EntryBody, SessionFacts, StreamEntry } from '../backend/index.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import { KAFKA_NAMES_MAX } from './limits.ts'
import { Kind, type Origin } from '../record/index.ts'
import { jsonOf } from '../state/payload.ts'
import type { Notes } from '../state/types.ts'
import type { Decision, Layout } from '../wire/index.ts'
import { Splitter } from './core-split.ts'
import { outlined } from './reading.ts'

/** What a ledger has of its instances, as a stream for backends, numbered from 1, without end. */
export function* readEntries(
  ledger: Pick<Ledger, 'entries'>, from: number, parts = 1,
): Generator<StreamEntry | 'busy' | 'idle', never> {
  const splitter = new Splitter(parts)
  const origins = new Map<string, Origin>()
  // Their decisions are left out, because backends have stored positions in a stream without them.
  const legacy = new Set<string>()
  const layouts = new Layouts()
  let session: SessionFacts = { project: null, name: null, key: null }
  let [n, pos] = [0, 0]
  for (;;) {
    for (const entry of ledger.entries(pos + 1)) {
      pos = entry.pos
      if (entry.type === 'note' && entry.kind === 'session') session = factsOf(entry.body)
      if (entry.type === 'note' && entry.kind === 'joined') {
        const { origin, launches } = entry.body as Notes['joined']
        origins.set(origin.instance, origin)
        if (launches !== true) legacy.add(origin.instance)
      }
      const [instance, body] = bodyOf(entry, layouts)
      const origin = origins.get(instance)
      if (body !== null && origin !== undefined && !(body.is === 'decision' && legacy.has(instance))) {
        for (const [part, own] of splitter.split(instance, body).entries()) {
          if (++n >= from) yield { n, time: entry.at, part, parts, session, origin, ...own }
        }
      }
      yield 'busy'
    }
    yield 'idle'
  }
}

function factsOf(note: unknown): SessionFacts {
  const { project = null, name = null, key = null } = note as Partial<SessionFacts>
  // A generated one is of that run alone.
  return { project, name, key: (note as { explicit?: boolean }).explicit === true ? key : null }
}

/** Null: it is a decision of this head, which another one makes for itself. */
function bodyOf(entry: Entry, known: Layouts): [instance: string, body: EntryBody | null] {
  if (entry.type === 'batch') {
    const { instance, firstSeq: first, lastSeq: last, data } = entry
    return [instance, { is: 'batch', first, last, ...known.take(instance, data), data }]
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
  readonly #known = new Map<string, readonly Layout[]>()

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
  take(instance: string, data: Uint8Array): { points: number; layouts: readonly Layout[] } {
    const layouts = this.#known.get(instance) ?? []
    const batch = outlined(data)
    const said = (batch?.payloads ?? []).filter(({ kind }) => kind === Kind.layout)
    this.learn(instance, said.map(({ body }) => jsonOf(body)).flatMap(({ id, names }) =>
      typeof id === 'number' && Array.isArray(names) ? [{ id, names: names.map(String) }] : []))
    return { points: batch?.points ?? 0, layouts }
  }
}
