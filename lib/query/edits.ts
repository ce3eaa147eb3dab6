/**
 * Changes that users make to a run's name, tags and notes, and whether it is archived. They are stored beside
 * the ledger, so they need no aggregator, and `lookAt` applies them for every reader.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { RankzeroError } from '../base/errors.ts'
import { say } from '../base/terminal.ts'
import { readJson } from '../ledger/json-file.ts'
import type { LockDb } from '../ledger/lockdb.ts'
import { waitForLock } from '../lock/wait.ts'
import type { RunStatus } from '../record/run-status.ts'
import { EDIT_LOCK_MS } from './limits.ts'

export interface RunEdits {
  /** Replaces the logged name. */
  name?: string
  /** Replaces the logged group. */
  group?: string
  /** Replaces the logged notes; '' hides them. */
  notes?: string
  /** Tags are stored as differences, so that those which the run logs later still appear. */
  addedTags?: string[]
  removedTags?: string[]
  archived?: true
}

export const editsPath = (dir: string): string => join(dir, 'edits.json')

/** Serializes changes of the file. Readers need no lock. @throws RankzeroError LOCK_HELD, LEDGER. */
export async function lockEdits(dir: string): Promise<LockDb> {
  const lock = await waitForLock(join(dir, 'edits.lock'), EDIT_LOCK_MS)
  if (lock !== null) return lock
  throw new RankzeroError('LOCK_HELD', `another process is editing ${dir}`, 'try again')
}

const reported = new Set<string>()

const texts = (list: unknown): string[] =>
  Array.isArray(list) ? list.filter((one): one is string => typeof one === 'string') : []

/** Null if the file is missing or unreadable. Fields of the wrong type are ignored. */
export function readEdits(dir: string): RunEdits | null {
  const path = editsPath(dir)
  if (!existsSync(path)) return null
  const stored = readJson<Record<string, unknown>>(path)
  if (typeof stored !== 'object' || stored === null) {
    if (!reported.has(path)) say(`cannot read ${path} as UTF-8 JSON; showing the logged name, tags and notes`)
    reported.add(path)
    return null
  }
  return editsOf(stored)
}

export function editsOf(stored: Record<string, unknown>): RunEdits {
  const { name, group, notes, addedTags, removedTags, archived } = stored
  return {
    ...(typeof name === 'string' && { name }),
    ...(typeof group === 'string' && { group }),
    ...(typeof notes === 'string' && { notes }),
    addedTags: texts(addedTags),
    removedTags: texts(removedTags),
    ...(archived === true && { archived }),
  }
}

/** Such a run is not cached, so that every list repeats the warning of `readEdits`. */
export const hasUnreadableEdits = (dir: string): boolean =>
  existsSync(editsPath(dir)) && (reported.has(editsPath(dir)) || readEdits(dir) === null)

export function withEdits<Status extends RunStatus>(
  status: Status,
  edits: RunEdits | null,
): Status & Pick<RunEdits, 'archived'> {
  if (edits === null) return status
  const { name = status.name, notes = status.notes, addedTags = [], removedTags = [], archived } = edits
  const kept = (status.tags ?? []).filter((tag) => !removedTags.includes(tag))
  const tags = [...new Set([...kept, ...addedTags])]
  const { group } = edits
  const edited = { ...status, name, tags, notes, ...(group && { group }), ...(archived && { archived }) }
  if (!notes) delete edited.notes
  return edited
}
