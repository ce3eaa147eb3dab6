/**
 * What another user may see: a run whose ledger he may read.
 *
 * In: paths. Out: whether this user may read them, or an error that says whose they are and what opens them.
 */
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ledgerPath } from '../ledger/run-paths.ts'
import { errnoOf, RankzeroError } from '../base/errors.ts'

const CLOSED = new Set(['EACCES', 'EPERM'])

/** False only for what is there and closed to this user; a path that is not there is nobody's secret. */
export function mayRead(path: string, mode: number = constants.R_OK): boolean {
  try {
    accessSync(path, mode)
    return true
  } catch (error) {
    return !CLOSED.has(errnoOf(error))
  }
}

export const mayWrite = (path: string): boolean => mayRead(path, constants.W_OK)

/** @throws RankzeroError NOT_READABLE: this user may not read the run. */
export function mustBeReadable(dir: string): void {
  if (!mayRead(dir, constants.X_OK)) throw notReadable(dir)
  // The journal tells what of the ledger is committed.
  for (const path of [ledgerPath(dir), `${ledgerPath(dir)}-journal`]) {
    if (!mayRead(path)) throw notReadable(path, dir)
  }
}

/** `dir`: the run directory, when it is only closed inside. */
export function notReadable(path: string, dir?: string): RankzeroError {
  const at = closest(path)
  const { uid, mode } = statSync(at)
  const own = process.getuid?.() ?? uid
  const shown = (mode & 0o777).toString(8)
  const open = dir === undefined ? `chmod a+rx ${at}` : `chmod a+r ${path}* ${join(dir, 'status.json')}`
  return new RankzeroError('NOT_READABLE',
    `user ${own} has no permission to read ${path}: ${at === path ? 'it' : at} belongs to user ${uid} and `
      + `has mode ${shown}`,
    `ask its owner to run: ${open}`)
}

/** What keeps us out: the path itself, or the directory above it that hides whether it is there. */
function closest(path: string): string {
  let at = path
  while (!existsSync(at) && dirname(at) !== at) at = dirname(at)
  return at
}
