/** The law of snapshots: a snapshot plus the entries after it equals a replay of all entries. */
import { deepStrictEqual, fail } from 'node:assert'
import type { Entry } from '../../lib/ledger/index.ts'
import { State } from '../../lib/state/index.ts'
import type { Block } from '../../lib/state/model.ts'
import { inParts, type TakeRows } from '../../lib/state/rows/row-stream.ts'
import { decodeState, encodeState } from '../../lib/state/snapshot/snapshot.ts'
import type { StateOptions } from '../../lib/state/types.ts'
import { decodeBatch } from '../../lib/wire/index.ts'

export const OPTIONS: StateOptions = {
  sealAfterMs: 10_000,
  joinTimeoutMs: 30_000,
  openRowsBytesMax: 2 ** 30,
  decode: decodeBatch,
  amends: true,
}

/** Memory that is overwritten before it is read, by class. */
const SCRATCH: Record<string, string[]> = {
  Merge: ['sample', 'picked', 'winners', 'where', 'places'],
  Blocks: ['free', 'spare', 'slab', 'used'],
}

/** A block is compared by its occupied slots: the others keep what an earlier block left in that memory. */
function blockFields({ data, at, ...fields }: Block): [string, unknown][] {
  const width = 3 + fields.shape.metrics.length
  const slots = Array.from({ length: Math.floor(fields.size / width) }, (_, slot) => [
    ...data.subarray(at + slot * width, at + (slot + 1) * width),
  ])
  return Object.entries({ ...fields, slots: slots.map((slot) => (slot[0] === 0 ? null : slot)) })
}

function fieldsOf(object: object): [string, unknown][] {
  if (object instanceof Map || object instanceof Set) return Object.entries([...object])
  if (object instanceof RegExp) return [['text', String(object)]]
  if ('inBucket' in object) return blockFields(object as Block)
  return Object.entries(object).filter(([key]) => !SCRATCH[object.constructor?.name]?.includes(key))
}

/**
 * The first difference in values, classes, order or identity of two object graphs; null if there is none. It
 * shares no code with the codec, so that it sees what the codec drops.
 */
export function graphDifference(expected: unknown, actual: unknown): string | null {
  const [partners, paired] = [new Map<object, object>(), new Set<object>()]
  const queue: [unknown, unknown, string][] = [[expected, actual, '']]
  for (const [a, b, path] of queue) {
    if (typeof a === 'function' && typeof b === 'function') continue
    if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) {
      if (Object.is(a, b)) continue
      return `${path}: ${String(a)} became ${String(b)}`
    }
    if (partners.get(a) === b) continue
    if (partners.has(a) || paired.has(b)) return `${path}: the identity differs`
    partners.set(a, b)
    paired.add(b)
    if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return `${path}: the class differs`
    const [ours, theirs] = [fieldsOf(a), fieldsOf(b)]
    if (ours.length !== theirs.length) return `${path}: ${ours.length} fields became ${theirs.length}`
    for (const [i, [key, value]] of ours.entries()) {
      if (theirs[i]![0] !== key) return `${path}: ${key} became ${theirs[i]![0]}`
      queue.push([value, theirs[i]![1], `${path.slice(-200)}.${key}`])
    }
  }
  return null
}

/** Everything that an aggregator shows or decides at the time `now`. */
export const viewsOf = (state: State, now: number): unknown => ({
  members: state.members(),
  metrics: state.metrics(Infinity),
  books: state.books(),
  params: state.params(),
  health: state.health(now),
  nodes: state.nodes(),
  bytes: state.openRowsBytes(),
  events: state.events,
  metadata: state.runMetadata.provenance.view(null),
  decisions: state.decide(now),
  last: state.drain(now),
})

const recordInto =
  (rows: unknown[]): TakeRows =>
  (group, merge) => {
    const hasValues = !group.amends && group.isRewind !== true
    rows.push({
      ...group,
      metrics: group.metrics.map(({ id }) => id),
      values: !hasValues
        ? null
        : group.metrics.map((metric) => {
            const { n, ranks, values, weights } = merge.column(metric, group.step)
            return [ranks, values, weights].map((column) => [...column.subarray(0, n)])
          }),
    })
  }

/**
 * Replays the entries twice, once going through a snapshot at each of the positions `cuts`.
 *
 * @throws AssertionError if state, views, decisions or row stream differ before a cut or at the end.
 */
export function checkSnapshots(entries: readonly Entry[], cuts: readonly number[]): State {
  const [expectedRows, rows] = [[], []]
  const expected = new State(OPTIONS, recordInto(expectedRows))
  let state = new State(OPTIONS, recordInto(rows))
  for (const entry of entries) {
    for (const part of inParts(entry)) {
      // Each state gets its own copy of a note, which it may keep and change.
      for (const each of [expected, state]) each.apply(part.type === 'note' ? structuredClone(part) : part)
    }
    if (!cuts.includes(entry.pos) && entry !== entries.at(-1)) continue
    state = decodeState(encodeState(state), OPTIONS, recordInto(rows)).state
    // A live aggregator alone knows since when it has been waiting.
    expected['woke'] = null
    expected.archives.pack()
    const difference = graphDifference(expected, state)
    if (difference !== null) fail(`after entry ${entry.pos}: state${difference}`)
    for (const now of [entry.at, entry.at + 60_000]) {
      deepStrictEqual(viewsOf(state, now), viewsOf(expected, now))
    }
  }
  deepStrictEqual(rows, expectedRows)
  return state
}
