/**
 * Changes that users make to a run's name, tags and notes, and whether it is archived. They are stored beside
 * the ledger, so they need no aggregator, and `lookAt` applies them for every reader.
 */
import { join } from 'node:path'
import { readJson } from '../lock/meeting.ts'
import type { RunStatus } from '../record/run-status.ts'

export interface RunEdits {
  /** Replaces the logged name. */
  name?: string
  /** Replaces the logged notes; '' hides them. */
  notes?: string
  /** Tags are stored as differences, so that those which the run logs later still appear. */
  addedTags?: string[]
  removedTags?: string[]
  archived?: true
}

export const editsPath = (dir: string): string => join(dir, 'edits.json')

const texts = (list: unknown): string[] =>
  Array.isArray(list) ? list.filter((one): one is string => typeof one === 'string') : []

/** Null if the file is missing or unreadable. Fields of the wrong type are ignored. */
export function readEdits(dir: string): RunEdits | null {
  const stored = readJson<Record<string, unknown>>(editsPath(dir))
  if (typeof stored !== 'object' || stored === null) return null
  const { name, notes, addedTags, removedTags, archived } = stored
  return {
    ...(typeof name === 'string' && { name }),
    ...(typeof notes === 'string' && { notes }),
    addedTags: texts(addedTags),
    removedTags: texts(removedTags),
    ...(archived === true && { archived }),
  }
}

export function withEdits<Status extends RunStatus>(
  status: Status,
  edits: RunEdits | null,
): Status & Pick<RunEdits, 'archived'> {
  if (edits === null) return status
  const { name = status.name, notes = status.notes, addedTags = [], removedTags = [], archived } = edits
  const kept = (status.tags ?? []).filter((tag) => !removedTags.includes(tag))
  const tags = [...new Set([...kept, ...addedTags])]
  const edited = { ...status, name, tags, notes, ...(archived && { archived }) }
  if (!notes) delete edited.notes
  return edited
}
