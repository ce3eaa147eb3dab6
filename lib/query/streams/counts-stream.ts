import type { StreamCounts } from '../../backend/index.ts'
import type { Entry, Ledger } from '../../ledger/index.ts'
import { COUNTS_OPEN_CHARS_MAX } from '../../artifact/limits.ts'
import type { CountsType } from '../../record/index.ts'
import type { State } from '../../state/index.ts'
import type { Batch, Notes } from '../../state/types.ts'
import { OpenSteps, type SavedOpenSteps } from './core-open-steps.ts'
import { CountsReader, type SavedCounts } from '../counts.ts'
import { outlined } from '../reading.ts'
import { restoreWithCursor } from './restore-cursor.ts'

interface Series { type: CountsType; name: string; steps: OpenSteps }

export interface CountsCursor {
  n: number
  series: (Omit<Series, 'steps'> & { steps: SavedOpenSteps })[]
  open: SavedCounts
  recounts: boolean
}

/**
 * Histograms and confusion matrices as a stream for backends: one per name and step, merged over ranks, as
 * soon as it is whole, and again when it is retrained. Numbered from 1, without end (see row-reader.ts). The
 * counts of a rank that comes too late are in the ledger only.
 */
export function* readCounts(ledger: Ledger, from: number): Generator<StreamCounts | 'busy' | 'idle', never> {
  const { state, cursor } = restoreWithCursor<CountsCursor>(ledger, 'counts', from)
  const stream = new CountsStream(state, cursor)
  for (;;) {
    for (const entry of ledger.entries(state.pos + 1)) {
      const batch = entry.type === 'batch' ? outlined(entry.data) : null
      state.apply(entry, batch ?? undefined)
      yield* stream.take(entry, batch, from)
      yield 'busy'
    }
    yield 'idle'
  }
}

const keyOf = (type: CountsType, name: string): string => `${type} ${name}`

/** Follows a state that its owner advances. */
export class CountsStream {
  /** Items so far. */
  n: number
  readonly #all = new Map<string, Series>()
  readonly #reader: CountsReader
  /** Earlier entries must give the items that their backends have numbered. */
  #recounts = false

  constructor(state: State, saved?: CountsCursor) {
    this.#reader = new CountsReader(undefined, state)
    this.n = saved?.n ?? 0
    if (saved === undefined) return
    this.#recounts = saved.recounts
    this.#reader.restore(saved.open)
    for (const { type, name, steps } of saved.series) {
      this.#all.set(keyOf(type, name), { type, name, steps: OpenSteps.restore(steps, state.roster.ranks) })
    }
  }

  save(): CountsCursor {
    const series = [...this.#all.values()].map((one) => ({ ...one, steps: one.steps.save() }))
    return { n: this.n, series, open: this.#reader.save(), recounts: this.#recounts }
  }

  /** The items from number `from` on that are due after an entry. The state must have applied it. */
  * take(entry: Entry, batch: Batch | null, from: number): Generator<StreamCounts> {
    const [all, reader] = [this.#all, this.#reader]
    const heard = this.#hear(entry, batch)
    const isOver = this.isOver()
    const note = entry.type === 'note' && entry.kind === 'outbox' ? entry.body as Notes['outbox'] : null
    const passed = note?.is === 'passed' ? note : undefined
    const isForAll = isOver || passed !== undefined || (entry.type === 'note' && entry.kind === 'ended')
    for (const { type, name, steps } of isForAll ? all.values() : heard) {
      for (const step of steps.due(entry.at, isOver, () => reader.size > COUNTS_OPEN_CHARS_MAX, passed)) {
        // Of a rival alone there is nothing.
        if (reader.has(type, name, step) && ++this.n >= from) {
          const merged = { ...reader[type](name, step)!, ...reader.label(type, name, step) }
          yield { n: this.n, time: entry.at, type, name, ...merged } as StreamCounts
        }
        reader.forget(type, name, step)
      }
    }
  }

  /** Returns the series that the entry has counts of. */
  #hear(entry: Entry, batch: Batch | null): Set<Series> {
    const isJoined = entry.type === 'note' && entry.kind === 'joined'
    this.#recounts ||= isJoined && (entry.body as Notes['joined']).recounts === true
    const heard = this.#reader.hear(entry, batch).map(({ type, name, step, rank }) => {
      const series = this.#all.get(keyOf(type, name)) ?? { type, name, steps: new OpenSteps(entry.at) }
      this.#all.set(keyOf(type, name), series)
      series.steps.hear(rank, step, this.#recounts)
      return { series, step }
    })
    for (const { series: { type, name, steps }, step } of heard) {
      if (steps.closed.has(step)) this.#reader.forget(type, name, step)
    }
    return new Set(heard.map(({ series }) => series))
  }

  /** As `take`, but only counts the items. */
  skip(entry: Entry, batch: Batch | null): void {
    this.take(entry, batch, Infinity).next()
  }

  /** The run is over, and it is decided which processes and which steps count. */
  isOver(): boolean {
    const { session, roster, timeline } = this.#reader.state
    const isCut = !this.#recounts || timeline.dueCount === 0
    return ((session['state'] === 'draining' && isCut) || session['state'] === 'ended')
      && !roster.recent.some(({ state }) => state === 'suspect')
  }
}
