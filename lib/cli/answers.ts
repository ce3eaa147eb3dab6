import { resolve } from 'node:path'
import type { Command } from 'commander'
import { monotonicMs } from '../base/clock.ts'
import { silentOf } from '../base/subprocess.ts'
import { findSetting, type Sources } from '../config/find.ts'
import { RankzeroError } from '../base/errors.ts'
import { pendingDirs } from '../journal/place.ts'
import { DISK_ANSWER_MS } from '../base/limits.ts'

/** Asking takes a process, which costs a reader in a loop more than its read. */
const ANSWER_VALID_MS = 1000
const answeredAt = new Map<string, number>()

export async function silentAmong(paths: readonly string[]): Promise<string[]> {
  for (const [path, at] of answeredAt) if (monotonicMs() - at > ANSWER_VALID_MS) answeredAt.delete(path)
  const asked = [...new Set(paths)].filter((path) => !answeredAt.has(path))
  const silent = await silentOf(asked)
  for (const path of asked) if (!silent.includes(path)) answeredAt.set(path, monotonicMs())
  return silent
}

/**
 * Who reads a dead disk hangs, and not even Ctrl-C ends it: each is asked before a command goes there.
 * @throws RankzeroError TIMEOUT.
 */
export async function mustAnswer(paths: readonly string[]): Promise<void> {
  const [silent] = await silentAmong(paths)
  if (silent === undefined) return
  throw new RankzeroError('TIMEOUT',
    `${silent} did not respond within ${DISK_ANSWER_MS / 1000} s: its disk or file server is hanging`,
    'try again when the file system responds; nothing was changed')
}

/** What a command is about to read: known before it starts from its name, options and arguments. */
export function placesOf(command: Command, known: Sources): string[] {
  const { dir, resume, secretFile } = command.opts<{ dir?: string; resume?: string; secretFile?: string }>()
  const sources: Sources = { ...known, flags: { dir, resume, secretFile }, onInvalid: () => {} }
  const runs = findSetting('dir', sources).value
  const name = command.name()
  if (name === 'run') {
    // COMMAND is not kept from running by a disk that it may have no use for.
    const again = findSetting('resume', sources).value
    const secret = findSetting('secretFile', sources).value
    return [...again === null ? [] : [runs, ...pathsIn([again])], ...secret === null ? [] : [secret]]
  }
  const named = [runs, ...pathsIn(command.args)]
  if (name !== 'sync' && name !== 'doctor') return named
  return [...named, findSetting('lockDir', sources).value, ...pendingDirs(runs).slice(1)]
}

const pathsIn = (words: readonly string[]): string[] =>
  words.filter((word) => word.includes('/')).map((word) => resolve(word))
