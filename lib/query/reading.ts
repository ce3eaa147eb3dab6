/**
 * A further reading of a ledger, for the records of some metrics: what tables and row stream share.
 *
 * In: a ledger, and what is known of it up to an entry. Out: its records.
 * Invariant: nothing beyond that entry is seen, so the same reading gives the same records at any time.
 */
import { dirname } from 'node:path'
import { filesInBucket } from '../derived/bucket-files.ts'
import { isBundle } from '../derived/bundles.ts'
import { openDerived } from '../derived/index.ts'
import { entriesWith } from '../derived/positions.ts'
import { readSegment, segmentsIn } from '../derived/segment-reader.ts'
import { SEGMENTS, type SegmentExtent } from '../derived/segment-schema.ts'
import { sourceOfRun } from '../ledger/source.ts'
import type { Ledger } from '../ledger/index.ts'
import type { Members } from '../state/membership/members.ts'
import type { TakeRows } from '../state/rows/row-stream.ts'
import { State } from '../state/index.ts'
import type { Batch } from '../state/types.ts'
import { decodeBatch, outlineBatch, type BatchOutline } from '../wire/batch-decode.ts'
import type { Collector } from './core-records.ts'
import type { TailIndex } from './core-tail-index.ts'
import { readingOptions } from './restore.ts'

/** An empty State for reading. */
export const newState = (rows?: TakeRows, values = true): State => new State(readingOptions(values), rows)

/** What is known of the entries up to `pos`. */
export interface Known {
  members: Members
  /** Last entry that counts. */
  pos: number
  /** Without it, all entries after the last segment are read. */
  tail?: TailIndex
  /** Frees the archives that earlier readings have unpacked. */
  packArchives?: () => void
}

/**
 * Reads segments where it can and the ledger elsewhere: after the last segment, for one that is damaged, and
 * for one that extends beyond `pos`. Yields now and then, since a replay may take minutes.
 *
 * @param within The positions that are needed. Records of others may come too.
 */
export function* collect(
  ledger: Ledger, { members, pos, tail, packArchives }: Known, collector: Collector,
  within = { first: 1, last: pos },
): Generator<void> {
  packArchives?.()
  const derived = openDerived(ledger)
  const section = derived?.section(SEGMENTS)
  const isWanted = (extent: SegmentExtent): boolean =>
    extent.last >= within.first && extent.first <= within.last && mayHaveSteps(extent, collector)
  if (derived && section && filesInBucket(dirname(ledger.path)).size > 0) {
    const wanted = [...segmentsIn(derived, section.data, isWanted)].filter(isWanted)
    yield* sourceOfRun(dirname(ledger.path)).prefetch(wanted.map((one) => () =>
      isBundle(one) || readSegment(derived, one, members, collector)))
  }
  for (const segment of section ? segmentsIn(derived!, section.data, isWanted) : []) {
    if (segment.first > within.last) return
    if (!isWanted(segment)) continue
    const isUsable = segment.last <= pos && !isBundle(segment)
    const spans = isUsable ? readSegment(derived!, segment, members, collector) : null
    for (const span of spans ?? []) collector.takeSpan(span)
    yield
    if (spans !== null) continue
    const known = { members, pos: Math.min(pos, segment.last) }
    yield* replay(ledger, segment.first, known, collector)
  }
  const from = Math.max(within.first, (section?.pos ?? 0) + 1)
  if (tail !== undefined && tail.from <= from) {
    for (const [first, last] of tail.places(from, collector)) {
      const known = { members, pos: Math.min(pos, last) }
      yield* replay(ledger, first, known, collector)
    }
    return
  }
  yield* replay(ledger, from, { members, pos: within.last }, collector)
}

/** Adds the records of unmatched calls, which no segment has. It reads nothing unless some are wanted. */
export function collectUnmatched(ledger: Ledger, { members, pos }: Known, collector: Collector): void {
  if (![...collector.wanted.keys()].some(({ unmatchedRecords }) => unmatchedRecords !== undefined)) return
  for (const entry of entriesWith(ledger, ['unmatched'])) {
    if (entry.pos > pos) return
    if (entry.type === 'note') continue
    const member = members.get(entry.instance)
    const batch = outlined(entry.data)
    if (member === undefined || member.seat === null || batch === null) continue
    collector.takeUnmatched(member, batch, members.resent.get(entry.pos) ?? 0)
  }
}

const mayHaveSteps = ({ steps, systemSteps }: SegmentExtent, collector: Collector): boolean =>
  (steps !== null && collector.overlaps(steps)) || (systemSteps !== null && collector.overlaps(systemSteps))

function* replay(
  ledger: Ledger, from: number, { members, pos }: Known, collector: Collector,
): Generator<void> {
  if (from > pos) return
  for (const entry of ledger.entries(from)) {
    if (entry.pos > pos) return
    if (entry.type === 'note') continue
    const member = members.get(entry.instance)
    const batch = outlined(entry.data)
    if (member === undefined || member.seat === null || batch === null) continue
    collector.take(member, batch, members.resent.get(entry.pos) ?? 0)
    yield
    // Asking for one more entry may cost a read of the file.
    if (entry.pos === pos) return
  }
}

/** Null: the blob is damaged. The audit names it; everything else is read. */
export const decoded = (blob: Uint8Array): Batch | null => whole(() => decodeBatch(blob))
export const outlined = (blob: Uint8Array): BatchOutline | null => whole(() => outlineBatch(blob))

function whole<T>(read: () => T): T | null {
  try {
    return read()
  } catch {
    return null
  }
}
