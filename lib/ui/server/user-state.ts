/**
 * What the dashboard of one runs directory remembers between starts: its access tokens and its layout.
 *
 * Both are kept in the user's home directory, because other users can often read the runs directory.
 */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { errnoOf, messageOf } from '../../base/errors.ts'
import { readOwn, whyNotOurs } from '../../base/files.ts'
import { homeDirectory } from '../../base/home.ts'
import { LAYOUT_BYTES_MAX } from '../limits.ts'
import { storedTokens, temporaryTokens, type Tokens } from './tokens.ts'

/** The page's preferences by key. The server does not interpret them. */
export type Layout = Record<string, unknown>

export class UserState {
  readonly tokens: Tokens = temporaryTokens()
  /** Why nothing can be stored, in which case the tokens last for this start only; null: it can. */
  readonly problem: string | null = null
  /** The path that the names of this runs directory's files begin with; null: nothing can be stored. */
  readonly stem: string | null = null
  #layoutPath: string | null = null

  constructor(runsDir: string, home = homeDirectory()) {
    try {
      if (home === null) throw new Error('there is no home directory')
      const folder = join(home, '.rankzero', 'dashboard')
      mkdirSync(folder, { recursive: true, mode: 0o700 })
      const why = whyNotOurs(folder)
      if (why !== null) throw new Error(why)
      const name = createHash('sha256').update(canonical(runsDir)).digest('hex').slice(0, 16)
      this.tokens = storedTokens(join(folder, name))
      this.stem = join(folder, name)
      this.#layoutPath = join(folder, `${name}.json`)
    } catch (error) {
      this.problem = messageOf(error)
    }
  }

  /** Null: no layout can be stored. A missing or damaged file gives the default layout. */
  layout(): Layout | null {
    if (this.#layoutPath === null) return null
    try {
      return parseLayout(readOwn(this.#layoutPath, LAYOUT_BYTES_MAX).toString()) ?? {}
    } catch (error) {
      return errnoOf(error) === 'ENOENT' ? {} : null
    }
  }
}

/** The same before and after the first run creates the directory. */
function canonical(dir: string): string {
  const path = resolve(dir)
  return existsSync(path) ? realpathSync(path) : join(canonical(dirname(path)), basename(path))
}

function parseLayout(text: string): Layout | null {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && !Array.isArray(value) ? (value as Layout | null) : null
  } catch {
    return null
  }
}
