/** What an aggregator gives to its parts. */
import type { Outboxes } from '../delivery/index.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { Lifetime } from './lifetime.ts'
import type { NodeFiles } from './artifacts/node-files.ts'
import type { VersionsOptions } from './artifacts/versions.ts'

export interface PartsContext extends Omit<VersionsOptions, 'endMs' | 'isSync' | 'uploaded'> {
  meeting: string
  term: number
  lifetime: Lifetime
  openedAt: number
  outboxes: Outboxes
  files: NodeFiles
  status: () => RunStatus
}
