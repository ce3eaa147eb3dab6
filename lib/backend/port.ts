/**
 * The port that every backend has, whatever its tracker: what it is told, what it answers, what it can.
 *
 * In: the session's endpoint and picture; rows, as batches that are durable decisions before they get here.
 * Out: what became of each call.
 * Invariants: `encode` and `pack` are pure, so that a batch has the same bytes after any restart; a call that
 * cannot say for sure that nothing was stored says `unsure`. No idea of one tracker belongs here.
 */
import type { CompleteVersion } from '../record/artifact.ts'
import type { RowlessPoint, RunExtras, ValueLabel } from '../record/value-labels.ts'
import type { Confusion } from '../record/confusion.ts'
import type { OptOutLists } from '../record/destination.ts'
import type { Histogram } from '../record/histogram.ts'
import type { Asset, CountsOf, Origin } from '../record/index.ts'
import type { Row } from '../record/row.ts'
import type { RunEvent } from '../record/run-event.ts'
import type { CallsStatus, Endpoint, RunStatus } from '../record/run-status.ts'
import type { Decision, End, Layout, Skip } from '../wire/index.ts'

/** What a backend needs to know to go on with a run, whoever serves it then. In the ledger: no secrets. */
export type BackendPlace = Readonly<Record<string, string>>

export interface Backend {
  readonly name: string
  /** Null: it needs no rows, since it reads the ledger, or takes only events or files. */
  readonly rows: Writer<StreamRow> | null
  /** In place of rows, for who hands runs on to another aggregator: what this one has taken, as it came. */
  readonly entries?: Writer<StreamEntry>
  /** Absent: nobody there waits for word of the run. */
  readonly events?: Writer<StreamEvent>
  /** Absent: it has no place for what ranks print or say. */
  readonly texts?: Writer<StreamText>
  /** Absent: it has no place for what agents sample of their nodes. */
  readonly systems?: Writer<StreamSystem>
  /** Absent: it has no place for files. Their contents are in the store of lib/artifact. */
  readonly assets?: Writer<StreamAsset>
  /** Absent: it has no place for versions of artifacts. version-writer.ts finds their files. */
  readonly versions?: Writer<StreamVersion>
  /** Absent: it has no place for histograms and confusion matrices. */
  readonly counts?: Writer<StreamCounts>
  /** For the series that its drop-in records without rows. It needs `ofPoints` in `TRAITS`. */
  readonly points?: Writer<StreamPoint>
  /** Gets access to the rest of what its drop-in records for it, which is null in a run without labels. */
  useExtras?(extras: () => RunExtras | null): void
  /**
   * Where its experiment keys are unique, beside the project: the key of a run is held there too, and it is
   * not called while another run may have it.
   */
  readonly domain?: string
  /**
   * A session begins, or goes on after a restart of the aggregator: where it is served. `quietMs`: for so
   * long nobody has served it, nor called the backend for it.
   */
  announce(endpoint: Endpoint, quietMs: number): void
  /**
   * What people see from now on; the last call has state `ended`. False: not taken, the caller tries again.
   */
  status(picture: RunStatus): boolean
  /** Finds what cannot work before anything is sent. The driver's, if it has one, replaces it. */
  preflight?(project: string): Promise<readonly Finding[]>
  /** What the settings of this process keep from it. The run stores them. */
  readonly optOuts?: OptOutLists
  /** The workspace or entity that gets the run; '' for the default of the API key. */
  owner?(): string
  /** What it has spent of its server's patience, and what went wrong beside rows and texts. */
  use?(): BackendUse
  /**
   * For a tracker that takes each step once: the writers have been given everything of the steps before the
   * frontier. Called every few seconds while a job runs, also if the frontier has not moved.
   */
  passed?(frontier: Frontier): void
  /** The run is over: what its budget keeps for later may be spent now. `isPatient`: nobody waits for it. */
  hurry?(isPatient: boolean): void
  /** Of parameters, summaries and tags, where each takes a call. At the end, that is progress too. */
  factsSent?(): number
  /** A client process is starting, so a lack of progress says nothing about the server. */
  isStarting?(): boolean
  /** It holds the run itself. Its files are uploaded after the run's end, which must reach it first. */
  readonly isStorage?: true
  /** It is not to be called while the run lasts: all is left to the archive, and to `sync`. */
  readonly offline?: boolean
  readonly archive?: Archive
  /** Reads back what it was sent; what of it is not there, in a sentence, or null. */
  verify?(sent: AsyncIterable<SentRow>): Promise<string | null>
  /** The run is over, and not all is delivered: tells that it is, as well as it can. */
  leave?(status: string): Promise<void>
  /** This process goes: nothing more is sent. What was not ended stays open for whoever comes next. */
  close?(): void
  /** Uploads that `leave` has let continue. They use neither the ledger nor a lock, and never reject. */
  background?(): Promise<void> | undefined
  /** True once for each time that somebody has asked the tracker to stop the job. */
  takeStopRequest?(): boolean
}

export interface Frontier {
  /** The first step that may still get values. */
  step: number
  /** Metrics that count something faster than the script's own steps, and so are far beyond `step`. */
  ahead: readonly string[]
}

/** What became of the points, or assets, that a writer has stored locally and sends on by itself. */
export interface Receipt {
  /** Not confirmed by the server. Infinity: all that was written since the last lower count. */
  pending: number
  /** Never to be sent, in total. */
  late?: Omitted
  downsampled?: Omitted
}

export interface Omitted {
  points: number
  /** The first affected metrics. */
  names: readonly string[]
}

export interface BackendUse {
  /** Of its server's patience. Absent: nobody counts. */
  budget?: { used: number; max: number; windowMs: number }
  /** Where people see the run there; null: not known yet. */
  link?: string | null
  /** ''. */
  fault: string
  /** What is not as it should be, though it works; ''. */
  warning: string
  /** Why it will not be able to deliver, if it knows before a call fails. Printed once, at once. */
  problem?: string
  /** Something that it does differently than configured. Printed once, at once. */
  notice?: string
  /** Null: there was none. */
  calls: CallsStatus | null
}

/** What `doctor` says of a backend before any run. */
export interface BackendCheck {
  name: string
  /** Null: not known. */
  facts: Readonly<Record<string, string | number | null>>
  findings: Finding[]
}

export interface Finding {
  /** error: it will not work; warning: it costs something. */
  level: 'error' | 'warning' | 'info'
  what: string
  remedy: string
}

/** What was not delivered, as a file that the tracker's own tools take. */
export interface Archive {
  /** Null: there is none. */
  path(): string | null
  write(leftovers: AsyncIterable<Leftover>, status: string): Promise<void>
  /** All was delivered after all, and the file would bring it twice. */
  remove(): void
}

export type Leftover =
  { row: StreamRow } | { text: StreamText } | { system: StreamSystem } | { asset: StreamAsset }
  | { counts: StreamCounts } | { point: StreamPoint }

/** A row on its way to a backend. */
export interface StreamRow {
  /** Place in the stream, from 1; the same after any restart. */
  n: number
  /** When it was closed, or corrected, by the head's clock: ms since the epoch. */
  at: number
  /** The same, but later than that of the row of its metric before: many trackers tell points by it. */
  time: number
  row: Row
  /** Its points, by the place of their instance in the order of joining. */
  of: readonly number[]
  /** Corrects an earlier row of the same metric and step. */
  amends: boolean
  /** Sent again for a backend whose steps must ascend. It has no points, and others skip it. */
  isRepeat?: true
  /** Whether the run had a metric of this name when the row closed. */
  has: (metric: string) => boolean
  /** Which row of its metric it is, from 1, and how long (ms) after the first; 0 where it amends. */
  nth: number
  sinceMs: number
  /** As a drop-in declared it, for a backend with `can.passes`. */
  epoch?: number | null
  label?: ValueLabel | undefined
  /** A later step of its metric has closed before. */
  isBehind: boolean
  /** Of each rank, for a backend that can use them (`can.ranks`); ascending. */
  ranks?: readonly (readonly [rank: number, value: number | string])[]
}

/** `isShort`: only its lead was sent. */
export type SentRow = { row: StreamRow; isShort: boolean } | { point: StreamPoint }

export interface StreamPoint extends RowlessPoint, Pick<StreamRow, 'nth' | 'sinceMs'> {
  /** Place in the stream of points, from 1; the same after any restart. */
  n: number
  /** By the head's clock, ms since the epoch. */
  time: number
  /** Its name with its context. */
  series: string
}

/**
 * What the ledger has of one instance, on its way to a backend: that it joined, its records, its end. A run
 * may go in `parts`, by metric: each part has all records, with the metrics that belong there.
 */
export type StreamEntry = {
  /** Place in the stream of entries, from 1; the same after any restart. */
  n: number
  /** By the head's clock, ms since the epoch. */
  time: number
  /** From 0. */
  part: number
  parts: number
  session: SessionFacts
  /** Whose it is. */
  origin: Origin
} & EntryBody

export type EntryBody =
  | { is: 'joined'; body: JoinFacts }
  /** `layouts`: defined before it, so that it has names for who begins there. */
  | { is: 'batch'; first: number; last: number; points: number; layouts: readonly Layout[]; data: Uint8Array }
  | { is: 'skip'; body: Skip }
  | { is: 'ended'; body: End }
  | { is: 'decision'; body: Decision }

/** Records below `first` are elsewhere; offset and blur: of its clock, as in HELLO. */
export interface JoinFacts {
  first: number
  ledger: string | null
  offset: number
  blur: number
  layouts: Layout[]
  /** As in the `joined` note. */
  rank?: number | undefined
  launches?: true | undefined
}

/** Null: nobody has named one. */
export interface SessionFacts {
  project: string | null
  name: string | null
  key: string | null
}

/** A change of the run, on its way to a backend. */
export interface StreamEvent {
  /** Place in the stream of events, from 1; the same after any restart. */
  n: number
  event: RunEvent
}

/** A line that a rank has printed or said, on its way to a backend. */
export interface StreamText {
  /** Place in the stream of texts, from 1; the same after any restart. */
  n: number
  /** By the head's clock, ms since the epoch. */
  time: number
  /** Absent: the default role. */
  role?: string
  rank: number
  /** World size, as far as known by then. */
  world: number
  /** Null: said to the logger. */
  stream: 'stdout' | 'stderr' | null
  line: string
}

/** What an agent has sampled of its node, on its way to a backend. */
export interface StreamSystem {
  /** Place in the stream of samples, from 1; the same after any restart. */
  n: number
  host: string
  /** By the head's clock, ms since the epoch. */
  time: number
  /** Whole seconds since the start of the run. */
  step: number
  /** By name, `sys/…`; finite. */
  values: readonly (readonly [name: string, value: number])[]
}

/** An asset on its way to a backend; equal ones of several ranks are one. */
export interface StreamAsset extends Asset {
  /** Place in the stream of assets, from 1; the same after any restart. */
  n: number
  /** Who logged it first, and where its content is. */
  rank: number
  host: string
  /** By the head's clock, ms since the epoch. */
  time: number
  label?: ValueLabel
  /** The stream has had it before, and then another content under its name. */
  isRestored?: true
}

/**
 * A complete version of an artifact on its way to a backend. The same name and number can come again: from
 * another run, or from a later step with the same files. Its files never change.
 */
export interface StreamVersion extends CompleteVersion {
  /** Place in the stream of versions, from 1; the same after any restart. */
  n: number
}

/** A histogram or a confusion matrix on its way to a backend, merged over ranks. */
export type StreamCounts = Omit<CountsOf, 'type'> & {
  /** Place in the stream of them, from 1; the same after any restart. */
  n: number
  /** When it was whole, by the head's clock, ms since the epoch. */
  time: number
  /** Whose counts are in it. */
  ranks: readonly number[]
  label?: ValueLabel
} & (({ type: 'histogram' } & Histogram) | ({ type: 'confusion' } & Confusion))

export interface Capabilities {
  rowsMax: number
  bytesMax: number
  /** What `encode` counts. */
  valuesMax?: number
  /** A row waits at most this long (ms) for others to share its batch. */
  ageMs: number
  /** A later row of the same metric and step corrects the one before. If not, it is thinned, cause `late`. */
  amends: boolean
  /** Steps of a series must grow, so it is sent again from a row that changed or closed behind later ones. */
  ascends?: boolean
  /** So many points of a series are kept; absent: all. What a metric has beyond is thinned. */
  pointsMax?: number
  /** It is opened with the session, not with the first row: people see that the job is there. */
  eager?: boolean
  /** One send may take this long (ms) without `progress`; absent: OUTBOX_SEND_MS. */
  sendMs?: number
  /** It keeps several values of a step, so each pass under a drop-in is a row of its own. */
  passes?: boolean
  /** The ledger position at which a stored run got this backend. What was abandoned by then is omitted. */
  addedAt?: number
  /** It can use the values of single ranks. */
  ranks?: boolean
  /** Of entries: a run is divided into so many, by metric; absent: it stays whole. */
  parts?: number
}

/** What a backend can take, in values: so many at once, and so many each ms on and on. */
export interface Pace {
  now: number
  perMs: number
}

/** One row, or text, as a part of a batch. */
export interface Encoded {
  data: Uint8Array
  /** How many values it makes, as the backend's own limits count. */
  values: number
  /** Absent: it is one thing. */
  lead?: Lead
}

/**
 * Of a row, what is said first and most wanted, its value: so many bytes of `data`, and values. What follows,
 * how its ranks differ, is left out before any row is, when a backend cannot take all.
 */
export interface Lead {
  bytes: number
  values: number
}

/** The way of rows, or of texts, to one backend. */
export interface Writer<Item> {
  readonly can: Capabilities
  /** Absent: as much as there is. If more comes, some rows are left out (delivery/core-downsample.ts). */
  pace?(): Pace
  /** Bytes that have gone out, without those sent again; items that it has put aside until the end. */
  progress?(): { bytes: number; aside: number }
  /** Absent: `done` from `write` means that the tracker has it. Null: not known yet. */
  receipt?(): Receipt | null
  /** Shows it the versions from its present one on. Returns those that it has not sent out of turn. */
  prioritize?(backlog: readonly CompleteVersion[], isEnding: boolean): CompleteVersion[]
  /** Whether the final status waits for this stream; absent: always. `isStuck`: somebody must act first. */
  holdsEnd?(isStuck: boolean): boolean
  encode(item: Item): Encoded
  /** The bytes to send; `at` (ms since the epoch) is that of the batch's note. */
  pack(parts: readonly Uint8Array[], at: number): Uint8Array
  /** Opens, or opens again, where the last batch that was delivered ended. */
  open(cursor: Cursor): Promise<Outcome>
  /** `isFound`: these were found by `open`, and only what lacks is sent. */
  write(bytes: Uint8Array, signal: AbortSignal, isFound?: boolean): Promise<Outcome>
  /** Nothing more comes, for now. May be asked again. */
  end(status: string, signal: AbortSignal): Promise<Outcome>
}

/**
 * What a backend wants to know of its last delivered batch, as JSON; null before the first. `aside`: a list
 * of the items that it has put aside.
 */
export type Cursor = Readonly<Record<string, unknown>> | null

/** What became of a call. A call that throws is `unsure`. */
export type Outcome =
  /**
   * `found`, of an open: items up to this one should be there, by another way than `write`. `rejected`: this
   * part (0 to 1) of what was sent the server took the rest without, and will never take. `metrics`: the
   * names that were rejected; absent: those of the batch are reported.
   */
  | {
    is: 'done'; cursor?: Cursor; found?: number
    rejected?: { part: number; message: string; metrics?: readonly string[] }
  }
  /** Not tried: the backend's own budget is used up for so long. No fault of anybody. */
  | { is: 'wait'; afterMs: number }
  /** Refused for good (4xx): this batch is never tried again. */
  | { is: 'refused'; message: string; metrics?: readonly string[] }
  /**
   * Surely not stored (429, no connection). `afterMs`: the pause that the server asks for; `stuck`: until
   * somebody does what the message says, so that the end of a run does not wait for it; `again`: if the next
   * answer is the same.
   */
  | { is: 'later'; message: string; afterMs?: number; stuck?: true | 'again' }
  /** Perhaps stored (reset, time-out, most 5xx). */
  | { is: 'unsure'; message: string; afterMs?: number }
