/** What the page asks about artifacts, and what it gets. Times are ms since the epoch, sizes are bytes. */
import type { Storage } from '../../artifact/retention/core-storage.ts'

/** `GET api/artifacts?show=…&of=…` */
export interface ArtifactsAsked<Show extends keyof ArtifactAnswers = keyof ArtifactAnswers> {
  show: Show
  /** A name, a reference such as `net:3` or `net:best`, or a run directory's name; '' for the overview. */
  of: string
  /** Words that each row must contain, in any letter case. */
  filter: string
  /** Of the main table, counted from 0. */
  page: number
  /** Of a table of versions; see `sortVersions`. Default: the newest first. */
  sort?: string
  /** That table has a column for each metric. */
  all?: boolean
}

export interface ArtifactAnswers {
  overview: Overview
  name: { versions: Versions; history: Paged<Change> }
  version: VersionDetails
  run: { made: Versions; read: Input[] }
}

/** A sentence in place of an answer: there is no such thing, or it cannot be read. */
export interface Problem {
  problem: string
}

export interface Paged<Row> {
  rows: Row[]
  /** The page that was asked for, or the last one if there are fewer. */
  page: number
  /** Rows that match the filter, on all pages. */
  total: number
}

export interface Overview {
  names: Paged<NameRow>
  history: Paged<Change>
  /** Null: the manifests are still being read. */
  storage: StorageReport | null
}

export interface NameRow {
  name: string
  type: string
  versions: number
  incomplete: number
  /** With `latest`. */
  aliases: { alias: string; version: number }[]
  at: number
}

export type Grouping = 'name' | 'run' | 'type'
/** The name under which the assets of runs are counted, as in `rankzero artifacts list`. */
export const RUN_ASSETS = 'assets of runs'

export interface StorageReport {
  stored: number
  logged: number
  /** The part of `stored` that nothing needs, which a later gc frees. */
  waiting: number
  /** Versions and runs whose files are not counted, because their lists cannot be read. */
  unreadable: string[]
  growth: Growth
  by: Record<Grouping, Storage[]>
}

/** Columns of equal length, in order of time. */
export interface Growth {
  at: number[]
  stored: number[]
  logged: number[]
}

export interface VersionRow {
  /** `net:3`. */
  id: string
  project: string
  type: string
  /** With `latest`. */
  aliases: string[]
  tags: Record<string, string>
  run: string
  step: number | null
  at: number
  files: number
  bytes: number
  /** Ranks whose part is missing, as in `1-3,7`; '' for a complete version. */
  missing: string
  /** A string is `NaN`, `Infinity` or `-Infinity`. */
  metrics: Record<string, number | string>
}

export interface VersionColumn {
  /** A metric. */
  name: string
  goal: 'min' | 'max' | null
  /** Whether its best version is marked. */
  hasBest: boolean
}

/** `bestIn`: the columns in which a version is the best. */
export interface Versions extends Paged<VersionRow & { bestIn: string[] }> {
  columns: VersionColumn[]
  /** How many metrics have no column. */
  omitted: number
}

export interface VersionDetails extends VersionRow {
  digest: string
  /** False if an earlier release recorded the metrics: they may be of a later step. */
  metricsVerified: boolean
  metadata: Record<string, unknown>
  listed: Paged<FileRow> | Problem
  lineage: Graph
  history: Paged<Change>
}

export interface FileRow {
  path: string
  size: number | null
  sha256: string | null
  rank: number
  uri?: string
  /** Why its last download has failed. */
  problem?: string | undefined
}

/** A line of the audit. */
export interface Change {
  at: number
  who: string
  what: string
  /** A version, or what else gc has freed files of. */
  subject: string
  isVersion: boolean
  detail: string
}

/** What a run has read. `external` is a URI, or a version that this registry does not have. */
export interface Input {
  id: string
  kind: 'version' | 'removed' | 'external'
}

export interface GraphNode {
  id: string
  /** `run`: it has read a version and made none from it. */
  kind: Input['kind'] | 'run'
  type: string
  run: string | null
  /** Earlier versions of the same name and run that this node also stands for. */
  folded: number
}

export interface Graph {
  /** The first is the version that was asked for. */
  nodes: GraphNode[]
  /** Indexes of nodes: what was read, and what came of it. */
  edges: [number, number][]
  /** There are more nodes than a picture can show. */
  isCut: boolean
}
