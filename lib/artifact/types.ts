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

/** `aliases`: those that point to it now; `latest` is not among them. */
export interface Version extends Omit<NewVersion, 'files'> {
  version: number
  /** Of its manifest, 64 hex digits. */
  digest: string
  files: number
  /** Of its files, references not counted. */
  bytes: number
  state: 'complete' | 'incomplete'
  tags: Record<string, string>
  /** False if an earlier release recorded `metrics`: they may be of a later step. */
  metricsVerified: boolean
}

/** Applies only to the run and step that first logged the version. */
export type MetricsUpdate = Pick<Version, 'name' | 'version' | 'run' | 'step' | 'metrics'>

/** Who did what, and when (ms since the epoch). */
export interface AuditLine {
  at: number
  who: string
  what: string
  name: string
  version: number | null
  detail: string
}
