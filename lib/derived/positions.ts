/** An index of the ledger positions of rare entries, so that their readers skip the batches of values. */
import type { Entry, Ledger } from '../ledger/index.ts'
import type { Kind } from '../record/index.ts'
import type { Notes } from '../state/types.ts'
import { isBundle, partsOf } from './bundles.ts'
import type { DerivedFile } from './files.ts'
import { openDerived, type Derived, type SectionKey } from './manifest.ts'

/** Written for almost every step, so an index of them would save nothing. */
export const FREQUENT_NOTES = ['seal', 'outbox'] as const

/** Notes of one kind, batches with a payload of one kind or with unmatched calls, or those of node agents. */
export type Topic =
  | `note:${Exclude<keyof Notes, (typeof FREQUENT_NOTES)[number]>}`
  | `payload:${Kind}`
  | 'unmatched'
  | 'agent'

export const payloadTopic = (kind: Kind): Topic => `payload:${kind}`

/** Covers the entries `first` to `last`. The files of the section follow each other from position 1. */
export interface PositionsFile extends DerivedFile {
  first: number
  last: number
  topics: Topic[]
}

/** The JSON in a file: for each topic, the differences between its positions, starting from 0. */
export type Gaps = Partial<Record<Topic, number[]>>

export const POSITIONS: SectionKey<PositionsFile[]> = { name: 'positions', version: 2 }

export function readGaps(derived: Derived, file: PositionsFile): Gaps | null {
  const bytes = isBundle(file) ? null : derived.read(file)
  return bytes === null ? null : (JSON.parse(new TextDecoder().decode(bytes)) as Gaps)
}

/**
 * The entries of `topics` from position `from` on, in order. Other entries come too wherever the index is
 * missing or damaged. The ledger's last entry always comes, so the caller can continue after it.
 */
export function* entriesWith(ledger: Ledger, topics: readonly Topic[], from = 1): Generator<Entry> {
  const derived = openDerived(ledger)
  let next = from
  for (const file of derived === null ? [] : filesFrom(derived, topics, from)) {
    if (file.last < next) continue
    const positions = positionsIn(derived!, file, topics)
    if (positions === null) yield* between(ledger, next, file.last)
    else for (const pos of positions) if (pos >= next) yield* entryAt(ledger, pos)
    next = file.last + 1
  }
  yield* ledger.entries(next)
}

/** Like `entriesWith`, newest first, from position `last` down. */
export function* entriesBackward(ledger: Ledger, topics: readonly Topic[], last: number): Generator<Entry> {
  const derived = openDerived(ledger)
  let next = last
  if (derived !== null) {
    for (const file of [...filesFrom(derived, topics, 1)].reverse()) {
      const positions = file.first > next ? null : positionsIn(derived, file, topics)
      if (positions === null) continue
      yield* betweenBackward(ledger, file.last + 1, next)
      for (const pos of positions.reverse()) if (pos <= next) yield* entryAt(ledger, pos)
      next = file.first - 1
    }
  }
  yield* betweenBackward(ledger, 1, next)
}

/** A ledger can only be read forward, so this many entries are held at once to reverse them. */
const REVERSED_ENTRIES = 256

function* betweenBackward(ledger: Ledger, first: number, last: number): Generator<Entry> {
  for (let end = last; end >= first; end -= REVERSED_ENTRIES) {
    yield* [...between(ledger, Math.max(first, end - REVERSED_ENTRIES + 1), end)].reverse()
  }
}

/** Opens only the bundles that have a topic. */
function* filesFrom(derived: Derived, topics: readonly Topic[], from: number): Generator<PositionsFile> {
  for (const file of derived.section(POSITIONS)?.data ?? []) {
    const isWanted = file.last >= from && topics.some((topic) => file.topics.includes(topic))
    yield* (isWanted ? partsOf(derived, file) : null) ?? [file]
  }
}

/** Like `entriesWith`, without end: yields `idle` whenever it has reached the end of the ledger. */
export function* followEntries(
  ledger: Ledger,
  topics: readonly Topic[],
  from = 1,
): Generator<Entry | 'idle', never> {
  let next = from
  // Only the first round uses the index: polling then costs no look at the manifest.
  for (let entries: Iterable<Entry> = entriesWith(ledger, topics, from); ; entries = ledger.entries(next)) {
    for (const entry of entries) {
      next = entry.pos + 1
      yield entry
    }
    yield 'idle'
  }
}

/** Ascending, and ending with the last position that the file covers. */
function positionsIn(derived: Derived, file: PositionsFile, topics: readonly Topic[]): number[] | null {
  const gaps = topics.some((topic) => file.topics.includes(topic)) ? readGaps(derived, file) : {}
  if (gaps === null) return null
  const positions = new Set([file.last])
  for (const topic of topics) {
    let pos = 0
    for (const gap of gaps[topic] ?? []) positions.add((pos += gap))
  }
  return [...positions].sort((a, b) => a - b)
}

export function entryAt(ledger: Ledger, pos: number): Entry[] {
  const [entry] = ledger.entries(pos, 1)
  return entry === undefined ? [] : [entry]
}

function* between(ledger: Ledger, first: number, last: number): Generator<Entry> {
  for (const entry of ledger.entries(first)) {
    if (entry.pos > last) return
    yield entry
  }
}
