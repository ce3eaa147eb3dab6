/**
 * The flags of agent and aggregator, which `spawnDaemon` starts. Read by hand and not by commander, which a
 * process that should stay small has no use for.
 */
import { basename } from 'node:path'
import { parseArgs } from 'node:util'
import { findSetting, type Sources } from '../../config/find.ts'
import type { SettingName, Settings } from '../../config/settings.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { lockDirsOf } from '../../lock/meeting.ts'
import { findLockDir, keepFromCleaners, type LockPlace } from '../../lock/place.ts'

export type Flags = Partial<Record<string, string | boolean>>

export const sources: Sources = { env: process.env }

export function locksOf(meeting: string): LockPlace {
  const place = findLockDir(lockDirsOf(findSetting('lockDir', sources)), meeting)
  keepFromCleaners(place)
  return place
}

export function read(argv: readonly string[], texts: readonly string[], switches: readonly string[]): Flags {
  const options = Object.fromEntries<{ type: 'string' | 'boolean' }>([
    ...texts.map((name) => [name, { type: 'string' }] as const),
    ...switches.map((name) => [name, { type: 'boolean' }] as const),
  ])
  try {
    return parseArgs({ args: [...argv], options, strict: true, allowPositionals: false }).values
  } catch (error) {
    throw new RankzeroError('USAGE', messageOf(error), OURS)
  }
}

const OURS = 'this is an internal command that only rankzero itself should start'

/** It becomes part of file names. */
export function meetingOf(flags: Flags): string {
  const value = text(flags, 'meeting')
  if (value !== null && /^[0-9a-f]{32}$/.test(value)) return value
  throw new RankzeroError('USAGE', '--meeting is missing or is not a rendezvous ID', OURS)
}

/** A run directory's name below the parent: never the parent itself, or one above. */
export function runOf(flags: Flags, name: string): string | null {
  const value = text(flags, name)
  if (value === null) return null
  const run = basename(value)
  if (!/^\.|[\u0000-\u001f\u007f]/.test(run)) return run
  throw new RankzeroError('USAGE', `--${name} is not a run ID`, OURS)
}

export const text = (flags: Flags, name: string): string | null => {
  const value = flags[name]
  return typeof value === 'string' && value !== '' ? value : null
}

export function numberOf(flags: Flags, name: string): number | null {
  const value = Number(text(flags, name) ?? NaN)
  return Number.isSafeInteger(value) ? value : null
}

export function setting<N extends SettingName>(flags: Flags, name: N, flag: string = name): Settings[N] {
  return findSetting(name, { ...sources, flags: { [name]: flags[flag] } }).value
}
