/** Finds the files below a path that was logged. */
import { readdirSync, statSync, type BigIntStats } from 'node:fs'
import { basename, join } from 'node:path'
import { errnoOf } from '../errors.ts'

export interface Found { name: string; file: string; facts: BigIntStats }

/** A file, or all files below a directory, in order of name. Links are followed, but not in a circle. */
export function filesOf(path: string, onFile?: () => void): Found[] {
  const found: Found[] = []
  const walk = (file: string, name: string, above: readonly string[]): void => {
    const facts = look(file)
    if (!facts.isDirectory()) {
      if (!facts.isFile()) throw new Error(`${file} is not a regular file`)
      onFile?.()
      found.push({ name: name === '' ? basename(file) : name, file, facts })
      return
    }
    const here = `${facts.dev} ${facts.ino}`
    if (above.includes(here)) return
    for (const entry of readdirSync(file)) {
      walk(join(file, entry), name === '' ? entry : `${name}/${entry}`, [...above, here])
    }
  }
  walk(path, '', [])
  return found.sort((a, b) => (a.name < b.name ? -1 : 1))
}

export function look(file: string): BigIntStats {
  try {
    return statSync(file, { bigint: true })
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') throw error
    throw new Error(`${file} is not there any more: keep what is logged until it is stored`, { cause: error })
  }
}
