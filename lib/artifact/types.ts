/** Versions of artifacts, as runs say them and as the registry has them. */
import type { ArtifactFile } from './core-files.ts'

export interface NewVersion {
  name: string
  type: string
  step: number | null
  run: string
  project: string
  key: string
  /** The run's finite values at `step`, merged over ranks. */
  metrics: Readonly<Record<string, number>>
  metadata: Readonly<Record<string, unknown>>
  aliases: readonly string[]
  /** Ranks whose part never came; empty: it is complete. */
  missing: readonly number[]
  /** Versions (`digits:3`) and URIs that the run had read by then. */
  used: readonly string[]
  /** ms since the epoch. */
  at: number
  files: readonly ArtifactFile[]
}

/** The `run.artifact()` behind a commit, which tells a new call from the replay of one. */
export interface Call {
  /** By the caller's clock. */
  at: number
  /** It is later than all versions that the registry has, whatever their clocks say. */
  isNewest: boolean
}

/**
 * An artifact version. It also has `name`, `project`, `type`, `run`, `key`, `step`, `aliases`, `metadata`,
 * `metrics` (the run's values at `step`), `missing` (ranks whose files never arrived), `used` (the run's
 * inputs) and `at` (ms since the epoch).
 */
export interface Version extends Omit<NewVersion, 'files'> {
  /** Version number. */
  version: number
  /** SHA-256 digest of the manifest, as 64 hex digits. */
  digest: string
  /** Number of files. */
  files: number
  /** Total size of the files, excluding references. */
  bytes: number
  /** `incomplete` if the files of some ranks are missing. */
  state: 'complete' | 'incomplete'
  /** A rewind has discarded the training that saved it, so `latest` skips it. */
  abandoned: boolean
  /** Tags, as key-value pairs. */
  tags: Record<string, string>
  /** False if `metrics` may be from a later step. See docs/guide/upgrading.md. */
  metricsVerified: boolean
}

/** Applies only to the run and step that first logged the version. */
export type MetricsUpdate = Pick<Version, 'name' | 'version' | 'run' | 'step' | 'metrics'>

/** An entry in the audit log of an artifact store. */
export interface AuditLine {
  /** Time, in ms since the epoch. */
  at: number
  /** Who made the change. */
  who: string
  /** The action, such as `remove`. */
  what: string
  /** Artifact name. */
  name: string
  /** Version number, or null if the change is not about one version. */
  version: number | null
  /** Details of the action. */
  detail: string
}
