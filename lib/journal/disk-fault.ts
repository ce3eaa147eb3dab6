/**
 * The report of a full disk. It cannot be stored on that disk, so the aggregator writes it to shared memory,
 * where trainers, `rankzero run` and the other commands of its node find it. Python reads it too.
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { readOwn } from '../base/files.ts'
import { JSON_FILE_BYTES_MAX } from '../base/limits.ts'
import type { RunStatus } from '../record/run-status.ts'

export interface DiskFault {
  meeting: string
  /** Null: the disk was full before the run had an id. */
  run: string | null
  /** The run directory, or its parent if `run` is null. */
  dir: string
  /** When it was reported (ms since the epoch). */
  at: number
  /** What failed. */
  fault: string
  /** The consequence, and how to deliver the rest. */
  remedy: string
  /** The aggregator's newest status, which status.json may lack; null if none has started. */
  status: RunStatus | null
}

const SUFFIX = '.fault'

export const diskFaultPath = (shm: string, meeting: string): string => join(shm, `${meeting}${SUFFIX}`)

export function readDiskFault(shm: string, meeting: string): DiskFault | null {
  try {
    return JSON.parse(readOwn(diskFaultPath(shm, meeting), JSON_FILE_BYTES_MAX).toString()) as DiskFault
  } catch {
    return null
  }
}

/** All reports of this node and user, newest first. */
export function listDiskFaults(shm: string): DiskFault[] {
  try {
    return readdirSync(shm).filter((name) => name.endsWith(SUFFIX))
      .flatMap((name) => readDiskFault(shm, name.slice(0, -SUFFIX.length)) ?? []).sort((a, b) => b.at - a.at)
  } catch {
    return []
  }
}

export const diskFaultText = ({ fault, remedy }: Pick<DiskFault, 'fault' | 'remedy'>): string =>
  `${fault}; ${remedy}`

/** `sync` is the command that delivers the run. */
export const fullDiskRemedy = (sync: string): string =>
  'pending points are stored only on their node and can be lost if the node or its container stops. '
    + `Free some disk space, then run: ${sync}`
