/**
 * The progress file of an aggregator that replays its ledger. Whoever waits for that aggregator restarts its
 * timeout when the file changes. Only a change counts: a hung or killed aggregator leaves the file behind,
 * and the clocks of two nodes cannot be compared.
 */
import { rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readOwn } from '../base/files.ts'
import { makeDirectory } from '../ledger/durable.ts'
import { readJson, writeJson } from '../ledger/json-file.ts'
import { sharedPath } from './meeting.ts'

export interface ReplayProgress {
  run: string
  /** Ledger entries read so far, and in all. */
  done: number
  total: number
}

export const replayPath = (lockDir: string, meeting: string): string =>
  join(lockDir, `meet-${meeting}.replay`)

/** The copy for other nodes that share `parent`, the parent of the run directories. */
export const sharedReplayPath = (parent: string, meeting: string): string =>
  replayPath(dirname(sharedPath(parent, meeting)), meeting)

export const readReplay = (path: string): ReplayProgress | null => readJson<ReplayProgress>(path, readOwn)

/** Writes the file, or removes it if `progress` is null. Never throws: replay does not depend on it. */
export function publishReplay(path: string, progress: ReplayProgress | null): void {
  try {
    if (progress === null) return rmSync(path, { force: true })
    makeDirectory(dirname(path), 0o700)
    writeJson(path, progress)
  } catch {
    // Readers fall back to their fixed timeouts.
  }
}
