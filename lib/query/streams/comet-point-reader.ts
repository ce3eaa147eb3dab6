/** Reads the series that only Comet has. They are no rows, so no step, rewind or resume affects them. */
import type { StreamPoint } from '../../backend/port.ts'
import { entriesWith, followEntries } from '../../derived/positions.ts'
import type { Ledger } from '../../ledger/index.ts'
import { cometPointsOf, inContext } from '../../record/comet-labels.ts'
import { Kind } from '../../record/index.ts'
import type { Notes } from '../../state/types.ts'
import { PayloadReader, type SentPayload } from './payload-reader.ts'

/** The records that count, by the rules of state/metadata/comet-writers.ts. */
function* writtenFacts(ledger: Ledger): Generator<SentPayload | 'busy' | 'idle', never> {
  const records = new PayloadReader(Kind.facts)
  const writers = new Map<string, boolean>()
  for (const entries = followEntries(ledger, [...records.topics, 'note:comet-writer']); ;) {
    const entry = entries.next().value
    if (entry === 'idle') {
      yield entry
      continue
    }
    const isWriter = entry.type === 'batch' && writers.get(entry.instance) === true
    for (const one of records.take(entry)) if (isWriter || one.body['isCandidate'] !== true) yield one
    if (entry.type === 'note' && entry.kind === 'comet-writer') {
      const note = entry.body as Notes['comet-writer']
      const known = writers.get(note.instance)
      if (known !== false) writers.set(note.instance, note.isWriter)
      if (known === undefined && note.isWriter) yield* heldFacts(ledger, note.instance, entry.pos)
    }
    yield 'busy'
  }
}

/** They are read again, since most candidates are never chosen. */
function* heldFacts(ledger: Ledger, instance: string, end: number): Generator<SentPayload | 'busy'> {
  const records = new PayloadReader(Kind.facts)
  for (const entry of entriesWith(ledger, records.topics)) {
    if (entry.pos >= end) return
    if (entry.type === 'note' || entry.instance === instance) {
      for (const one of records.take(entry)) if (one.body['isCandidate'] === true) yield one
    }
    yield 'busy'
  }
}

/** Numbered from 1, without end (see row-reader.ts). */
export function* readCometPoints(
  ledger: Ledger,
  from: number,
): Generator<StreamPoint | 'busy' | 'idle', never> {
  const facts = writtenFacts(ledger)
  const all = new Map<string, { count: number; firstAt: number }>()
  for (let n = 1; ;) {
    const one = facts.next().value
    if (typeof one === 'string') {
      yield one
      continue
    }
    const time = Math.round(one.time)
    for (const point of cometPointsOf(one.body)) {
      const series = inContext(point.name, point.label.context)
      const seen = all.get(series) ?? { count: 0, firstAt: time }
      all.set(series, seen)
      seen.count++
      if (n >= from) yield { ...point, n, time, series, nth: seen.count, sinceMs: time - seen.firstAt }
      n++
    }
  }
}
