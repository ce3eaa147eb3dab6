import { resolve } from 'node:path'
import type { Command } from 'commander'
import { findSetting, type Sources } from '../config/find.ts'
import { pendingDirs } from '../journal/place.ts'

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
