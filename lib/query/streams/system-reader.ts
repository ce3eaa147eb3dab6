import type { StreamSystem } from '../../backend/index.ts'
import { cursorsBefore } from '../../derived/checkpoints.ts'
import { followEntries } from '../../derived/positions.ts'
import type { Entry, Ledger } from '../../ledger/index.ts'
import { SYSTEM_TOLD_GROWTH, SYSTEM_TOLD_S } from '../limits.ts'
import { Kind } from '../../record/index.ts'
import { jsonOf } from '../../state/payload.ts'
import type { Batch, Notes } from '../../state/types.ts'
import { decoded } from '../reading.ts'

/** An agent, by its instance. */
interface Node {
  host: string
  /** Aggregator's clock minus its node's, ms. */
  offset: number
  lastSeq: number
  layouts: Map<unknown, string[]>
  /** Of each layout, the step that was told last. */
  told: Map<number, number>
}

export interface SystemCursor { n: number; nodes: Map<string, Node>; hosts: Set<string> }

export const newSystemCursor = (): SystemCursor => ({ n: 0, nodes: new Map(), hosts: new Set() })

/** Single ranks' are in the export. */
const OF_RANKS = 'sys/rank/'

/**
 * The system metrics of a ledger as a stream for backends, numbered from 1, without end (see row-reader.ts).
 * Backends get some of them, so that they cost little: the seldomer, the more nodes there are and the longer
 * the run takes, and none within `everyS` seconds of the one before.
 */
export function* readSystems(
  ledger: Ledger, from: number, everyS = SYSTEM_TOLD_S,
): Generator<StreamSystem | 'busy' | 'idle', never> {
  // Checkpoints count the samples of the default interval.
  const [saved] = everyS === SYSTEM_TOLD_S ? cursorsBefore<SystemCursor>(ledger, 'systems', from) : []
  const cursor = saved?.cursor ?? newSystemCursor()
  for (const entries = followEntries(ledger, ['note:joined', 'agent'], (saved?.pos ?? 0) + 1); ;) {
    const entry = entries.next().value
    for (const sample of entry === 'idle' ? [] : samplesOf(cursor, entry, null, everyS)) {
      if (++cursor.n >= from) yield { n: cursor.n, ...sample }
    }
    yield entry === 'idle' ? entry : 'busy'
  }
}

/** Advances the cursor by one entry. `known`: its decoded batch, if the caller has it. */
export function samplesOf(
  cursor: SystemCursor, entry: Entry, known: Batch | null, everyS = SYSTEM_TOLD_S,
): Omit<StreamSystem, 'n'>[] {
  if (entry.type === 'note') {
    if (entry.kind === 'joined') join(cursor, entry.body as Notes['joined'])
    return []
  }
  const node = cursor.nodes.get(entry.instance)
  const batch = node === undefined ? null : known ?? decoded(entry.data)
  if (node === undefined || batch === null) return []
  const samples: Omit<StreamSystem, 'n'>[] = []
  for (const { kind, body } of batch.payloads) if (kind === Kind.layout) learn(node, jsonOf(body))
  const hosts = cursor.hosts.size
  for (const { layout, count, width, seqs, steps, times, values } of batch.groups) {
    const names = node.layouts.get(layout) ?? []
    if (names.length !== width) continue
    for (let i = 0; i < count; i++) {
      const step = steps[i]!
      const last = node.told.get(layout) ?? -Infinity
      if (seqs[i]! <= node.lastSeq) continue
      if (step - last < Math.max(everyS, hosts, last * SYSTEM_TOLD_GROWTH)) continue
      const shown = names.flatMap((name, column): [string, number][] => {
        const value = values[column * count + i]!
        return name.startsWith(OF_RANKS) || !Number.isFinite(value) ? [] : [[name, value]]
      })
      if (shown.length === 0) continue
      node.told.set(layout, step)
      samples.push({ host: node.host, time: Math.round(times[i]! + node.offset), step, values: shown })
    }
  }
  node.lastSeq = Math.max(node.lastSeq, entry.lastSeq)
  return samples
}

function join({ nodes, hosts }: SystemCursor, { origin, offset, layouts = [] }: Notes['joined']): void {
  if (origin.role !== 'agent' || nodes.has(origin.instance)) return
  const node: Node = { host: origin.node, offset, lastSeq: 0, layouts: new Map(), told: new Map() }
  for (const layout of layouts) learn(node, { ...layout })
  nodes.set(origin.instance, node)
  hosts.add(origin.node)
}

function learn({ layouts }: Node, { id, names }: Record<string, unknown>): void {
  if (Array.isArray(names) && !layouts.has(id)) layouts.set(id, names.map(String))
}
