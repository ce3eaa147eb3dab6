/**
 * Encodes a State as bytes and back. Pure.
 *
 * Invariant: a decoded State that applies the remaining entries equals one that applied the whole ledger.
 * Every field is stored unless it is named here, so a new field needs no change in this file. A new class
 * must be added to CLASSES, and it must not have #private fields, which the encoder cannot see.
 */
import { present } from '../../base/assert.ts'
import { GlobMap } from '../../record/glob.ts'
import { Alerts } from '../metadata/alerts.ts'
import { Archive, Archives } from '../membership/archive.ts'
import { Refusals } from '../metadata/artifact-problems.ts'
import { Artifacts } from '../metadata/artifacts.ts'
import { Assignments } from '../metadata/assignments.ts'
import { BlockTable } from '../rows/block-table.ts'
import { Blocks } from '../rows/blocks.ts'
import { Declared } from '../declared.ts'
import { EarlyValues } from '../rows/early-values.ts'
import { EventLog } from '../metadata/event-log.ts'
import { Findings } from '../metadata/findings.ts'
import { decodeGraph, encodeGraph, type Schema } from './graph.ts'
import { Health } from '../membership/health.ts'
import { State } from '../index.ts'
import { Launches } from '../membership/launches.ts'
import { Members } from '../membership/members.ts'
import { MergeRules } from '../rows/merge-rules.ts'
import { Merge } from '../rows/merge.ts'
import { OverDimensions } from '../rows/mesh.ts'
import { Metrics } from '../metrics.ts'
import { blankMetric, packMetrics, unpackMetrics, type MetricTable } from './metric-table.ts'
import { Member, Presence, type Metric } from '../model.ts'
import { packNewest, unpackNewest, type NewestTable } from './newest-table.ts'
import { Pace } from '../membership/pace.ts'
import { Params } from '../metadata/params.ts'
import { PassRows } from '../rows/pass-rows.ts'
import { Present } from '../membership/present.ts'
import { Provenance } from '../metadata/provenance.ts'
import { Rates } from '../rows/rates.ts'
import { Repeats } from '../rows/repeats.ts'
import { PoolRanks } from '../membership/roles.ts'
import { RowStream, type TakeRows } from '../rows/row-stream.ts'
import { CometView } from '../metadata/comet-view.ts'
import { CometWriters } from '../metadata/comet-writers.ts'
import { RestoredAssets } from '../metadata/restored-assets.ts'
import { LowestWord, RunMetadata } from '../metadata/run-metadata.ts'
import { RowWarnings } from '../rows/warnings.ts'
import { SavedSteps } from '../metadata/saved-steps.ts'
import { StepSet } from '../steps.ts'
import { Summaries } from '../rows/summaries.ts'
import { Systems } from '../metadata/system-metrics.ts'
import { Candidates } from '../rewinds/candidates.ts'
import { Timeline } from '../rewinds/timeline.ts'
import type { StateOptions } from '../types.ts'

const CLASSES = [
  Alerts,
  Archive,
  Archives,
  Artifacts,
  Blocks,
  BlockTable,
  Declared,
  EventLog,
  Findings,
  Health,
  Launches,
  LowestWord,
  Member,
  Members,
  Merge,
  MergeRules,
  Metrics,
  OverDimensions,
  Pace,
  Params,
  PoolRanks,
  Presence,
  Present,
  Provenance,
  Refusals,
  Repeats,
  RowStream,
  RunMetadata,
  SavedSteps,
  State,
  StepSet,
  Summaries,
  Systems,
  Timeline,
  // Snapshots refer to a class by its place, so new ones come last.
  PassRows,
  RowWarnings,
  CometView,
  RestoredAssets,
  CometWriters,
  Rates,
  GlobMap,
  Candidates,
  Assignments,
  EarlyValues,
]

/** The number of metrics precedes the graph, in which they are anchors without fields. */
const COUNT_BYTES = 4
const NO_FIELDS = {}
type Root = [extra: unknown, metrics: MetricTable, newest: NewestTable]

export interface EncodedState {
  body: Uint8Array
  /** Oldest first. */
  archives: readonly Uint8Array[]
}

export interface Snapshot<Extra = unknown> {
  state: State
  extra: Extra
}

/**
 * @param state It must have been built with values and with a row stream, so that it can serve every reader.
 * @param extra Plain data to store along with it. References to objects of the state keep their identity.
 * @throws TypeError if the state is incomplete, or holds something that cannot be stored.
 */
export function encodeState(state: State, extra?: unknown): EncodedState {
  if (state.inside().stream === null || state['options'].values === false) {
    throw new TypeError('a snapshot needs a state with values and a row stream')
  }
  const substitutes = new Map<object, object>()
  for (const [object, omitted] of anchorsOf(state)) {
    const fields = Object.entries(object).filter(([key]) => !omitted.includes(key))
    substitutes.set(object, Object.fromEntries(fields))
  }
  state.archives.pack()
  for (const archive of state.archives.all) substitutes.set(archive, { ...archive, bytes: null })
  for (const member of state.roster.list) {
    if (member.soft !== null) substitutes.set(member, { ...member, soft: null })
  }
  // A block shares a slab with others, most of which are closed.
  for (const { blocks } of state.inside().metrics.shapes) {
    for (const block of blocks.values()) {
      substitutes.set(block, { ...block, at: 0, data: block.data.subarray(block.at, block.at + block.size) })
    }
  }
  const { list } = state.inside().metrics
  for (const metric of list) substitutes.set(metric, NO_FIELDS)
  const root: Root = [extra, packMetrics(list), packNewest(list)]
  const count = Buffer.alloc(COUNT_BYTES)
  count.writeUInt32LE(list.length)
  const body = Buffer.concat([count, encodeGraph(root, schemaOf(state, list), substitutes)])
  return { body, archives: state.archives.all.map(({ bytes }) => bytes) }
}

/**
 * @param encoded The output of `encodeState` in a build with the same STATE_FORMAT.
 * @param options As for `new State()`.
 * @param rows Receives the rows that close from here on.
 * @param newestMax Only this many metrics get their newest rows. Call `Metrics.showOnly` with it next.
 * @throws Error if the bytes are malformed.
 */
export function decodeState<Extra = unknown>(
  encoded: EncodedState,
  options: StateOptions,
  rows?: TakeRows,
  newestMax = Infinity,
): Snapshot<Extra> {
  const { body: bytes, archives } = encoded
  const state = new State(options, rows)
  const count = new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(0, true)
  if (count > bytes.length) throw new Error('the number of metrics is out of range')
  const list = Array.from({ length: count }, blankMetric)
  const [extra, metrics, newest] = decodeGraph(bytes.subarray(COUNT_BYTES), schemaOf(state, list)) as Root
  for (const [at, archive] of state.archives.all.entries()) {
    archive.bytes = present(archives[at], 'a snapshot comes with its archives')
  }
  unpackMetrics(metrics, list)
  unpackNewest(newest, list, newestMax)
  return { state, extra: extra as Extra }
}

const schemaOf = (state: State, metrics: readonly Metric[]): Schema => ({
  prototypes: CLASSES.map(({ prototype }) => prototype as object),
  anchors: [...anchorsOf(state).map(([object]) => object), ...metrics],
})

/**
 * The objects with fields that do not follow from the ledger: settings, callbacks, scratch memory and what
 * only a live aggregator knows. Those fields keep the values that the constructor gave them.
 */
function anchorsOf(state: State): [object: object, omitted: string[]][] {
  const merge = state['merge']
  return [
    [state, ['options', 'rewound', 'stream', 'woke', 'reannounced']],
    [state.inside().stream ?? {}, ['take']],
    [merge, ['onAmended', 'values', 'sample', 'picked', 'winners', 'where', 'places']],
    [merge.blocks, ['free', 'spare', 'slab', 'used']],
    [state.runMetadata.provenance, ['memberOf']],
    [state['poolRanks'], ['next']],
  ]
}
