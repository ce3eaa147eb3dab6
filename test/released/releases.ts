/** The releases that have a fixture, and what a fixture stores besides their data. */
import { join } from 'node:path'
import type { FakeRun } from '../wandb/server.js'

/** Oldest first, with the formats that each introduced. */
const RELEASES = {
  e1a819a: ['journal 1', 'wire 1', 'ledger 2'],
  '3e4fed8': ['artifact registry 1'],
  '3b64ce1c': ['artifact registry 2', 'Parquet segments', 'run edits'],
  c8a74403: ['checkpoint states', 'saved views'],
  d45127af: ['bucket 1', 'stored cuts', 'row tables'],
  b0748a67: ['bucket reservations', 'inboxes', 'project workspaces'],
  '415cf771': ['call results', 'stops', 'Comet passes'],
  d6c9f690: ['standby journals'],
  '766f2026': ['Comet labels'],
  '06640289': ['Comet labels', 'W&B position 1'],
} as const

export type Format = (typeof RELEASES)[keyof typeof RELEASES][number]

export interface Release {
  commit: string
  formats: readonly Format[]
  fixture: string
  /** Whether this release or an earlier one introduced the format. */
  since: (format: Format) => boolean
}

export const releases: Release[] = Object.entries<readonly Format[]>(RELEASES).map(
  ([commit, formats], index, all) => ({
    commit,
    formats,
    fixture: join(import.meta.dirname, 'fixtures', `${commit}.tar.xz`),
    since: (format) => all.slice(0, index + 1).some(([, introduced]) => introduced.includes(format)),
  }),
)

/** The JSON lines that a release printed, by the arguments of the command. */
export type Outputs = Record<string, unknown[]>

export interface Recorded {
  /** The ID of the run with the key `main`. */
  run: string
  stored: Outputs
  /** After the release's own `sync`, which ran once the data was archived. */
  synced: Outputs
}

/** What the fake W&B server had of a run when the release gave up on it. */
export type WandbRun = Pick<FakeRun, 'project' | 'name' | 'facts' | 'lines'>

/** The contents of `expected.json`. */
export interface Expected {
  directory: Recorded
  bucket?: Recorded
  wandb?: WandbRun
  /** The headings, texts and charts that the dashboard showed, by link. */
  dashboard?: Record<string, string[]>
}
