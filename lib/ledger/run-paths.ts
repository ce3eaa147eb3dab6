/** The files of a run directory (docs/reference/run-directory.md). */
import { join } from 'node:path'
import { DEFAULT_ROLE } from '../record/index.ts'

export const ledgerPath = (dir: string): string => join(dir, 'ledger.sqlite')
export const statusPath = (dir: string): string => join(dir, 'status.json')
export const endpointPath = (dir: string): string => join(dir, 'endpoint.json')
export const runTablePath = (dir: string): string => join(dir, 'run.parquet')
export const logPath = (dir: string, role: string): string => join(dir, 'log', `${role}.log`)
/** The output of a role's `--nproc` workers. Jobs with different roles write at the same time. */
export const consolePath = (dir: string, role = DEFAULT_ROLE): string =>
  role === DEFAULT_ROLE ? join(dir, 'console') : join(dir, 'console', `role-${role}`)

/** A job creates it to make the aggregator of the last one stop uploading files. */
export const yieldPath = (dir: string): string => join(dir, '.yield')
