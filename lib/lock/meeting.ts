import { rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { makeShared } from '../artifact/store/sharing.ts'
import type { Found } from '../config/types.ts'
import { readOwn } from '../base/files.ts'
import { makeDirectory } from '../ledger/durable.ts'
import { usualLockDirs } from '../base/home.ts'
import { readJson, writeJson } from '../ledger/json-file.ts'
import type { Endpoint } from '../record/run-status.ts'

/** Where the locks may be, of the setting `lockDir`; place.ts finds out which it is. */
export const lockDirsOf = ({ value, origin }: Pick<Found<string>, 'value' | 'origin'>): string[] =>
  origin.from === 'default' ? usualLockDirs() : [value]

export const meetingPath = (lockDir: string, meeting: string): string => join(lockDir, `meet-${meeting}.json`)

/**
 * Where the run of a meeting id is: written by its aggregator, read by agents, `sync` and the next
 * aggregator. Null when there is none.
 */
export const readMeeting = (lockDir: string, meeting: string): Endpoint | null =>
  readJson<Endpoint>(meetingPath(lockDir, meeting), readOwn)

/** The same for who does not know which of the lock directories is used. */
export function findMeeting(lockDirs: readonly string[], meeting: string): Endpoint | null {
  for (const dir of lockDirs) {
    const found = readMeeting(dir, meeting)
    if (found !== null) return found
  }
  return null
}

/** A run that its aggregator has begun to make, and that nobody can find yet. */
export interface Begun { run: string; dir: string }

const begunPath = (lockDir: string, meeting: string): string => join(lockDir, `meet-${meeting}.begun`)

/** Only for who is elected: left by one before it, which died before the run could be found. */
export const readBegun = (lockDir: string, meeting: string): Begun | null =>
  readJson<Begun>(begunPath(lockDir, meeting), readOwn)

export function writeBegun(lockDir: string, meeting: string, begun: Begun): void {
  writeJson(begunPath(lockDir, meeting), begun)
}

const movedPath = (lockDir: string, ledger: string): string => join(lockDir, `moved-${ledger}.json`)

/** Where a run went on whose directory had been moved or copied: its other copies follow that one. */
export const findMoved = (lockDirs: readonly string[], ledger: string): Begun | null => lockDirs
  .map((dir) => readJson<Begun>(movedPath(dir, ledger), readOwn)).find((one) => one !== null) ?? null

export function writeMoved(lockDir: string, ledger: string, at: Begun): void {
  writeJson(movedPath(lockDir, ledger), at, { durable: true })
}

/** Of mode 0600: by it the agent and the head of one node know each other, whoever else may use loopback. */
export const meetingSecretPath = (lockDir: string, meeting: string): string =>
  join(lockDir, `meet-${meeting}.secret`)

/** The same for other nodes that share the parent of the run directories. */
export const sharedPath = (dir: string, meeting: string): string => join(dir, '.meet', `${meeting}.json`)

/** Only ours: it names a secret of ours, and where to go with it. */
export const readShared = (dir: string, meeting: string): Endpoint | null =>
  readJson<Endpoint>(sharedPath(dir, meeting), readOwn)

/** Locked by the aggregator that writes in a run directory; agents of other nodes look whether it is. */
export const fencePath = (runDir: string): string => join(runDir, 'term.lock')

export function writeShared(dir: string, endpoint: Endpoint): void {
  const path = sharedPath(dir, endpoint.meeting)
  // Other users' runs announce themselves here too. Each file is private.
  makeShared(dirname(path))
  makeDirectory(dirname(path), 0o700)
  writeJson(path, endpoint, { durable: true })
}

export function removeShared(dir: string, meeting: string): void {
  rmSync(sharedPath(dir, meeting), { force: true })
}

export function writeMeeting(lockDir: string, endpoint: Endpoint): void {
  writeJson(meetingPath(lockDir, endpoint.meeting), endpoint, { durable: true })
  rmSync(begunPath(lockDir, endpoint.meeting), { force: true })
}

export function removeMeeting(lockDir: string, meeting: string): void {
  rmSync(meetingPath(lockDir, meeting), { force: true })
  rmSync(meetingSecretPath(lockDir, meeting), { force: true })
}
