/** Finds the files below a path that was logged. */
import { lstatSync, readdirSync, statSync, type BigIntStats } from 'node:fs'
import { basename, join } from 'node:path'
import { errnoOf } from '../../base/errors.ts'

export interface Found { name: string; file: string; facts: BigIntStats }

export interface WalkOptions {
  onFile?: () => void
  /** Called for each entry that is not a readable file or directory. Without it, such an entry throws. */
  onSkip?: (name: string, reason: string) => void
  /** A directory that is not entered: the artifact store, if it lies below the path. */
  store?: BigIntStats | undefined
}

const LOOP = 'is a symbolic link loop'
const identityOf = ({ dev, ino }: BigIntStats): string => `${dev} ${ino}`

/** A file, or all files below a directory, in order of name. Links are followed, but not in a circle. */
export function filesOf(path: string, { onFile, onSkip, store }: WalkOptions = {}): Found[] {
  const found: Found[] = []
  const skip = (file: string, name: string, reason: string): void => {
    if (name === '' || onSkip === undefined) throw new Error(`${file} ${reason}`)
    onSkip(name, reason)
  }
  const walk = (file: string, name: string, above: readonly string[]): void => {
    let facts: BigIntStats
    let entries: Buffer[] = []
    try {
      facts = statSync(file, { bigint: true })
      if (facts.isDirectory()) entries = readdirSync(file, 'buffer')
    } catch (error) {
      return skip(file, name, whyUnreadable(file, error))
    }
    if (facts.isFile()) {
      onFile?.()
      found.push({ name: name === '' ? basename(file) : name, file, facts })
      return
    }
    if (!facts.isDirectory()) return skip(file, name, 'is not a regular file')
    const here = identityOf(facts)
    if (above.includes(here)) return onSkip?.(name, LOOP)
    if (store !== undefined && here === identityOf(store)) return skip(file, name, 'is the artifact store')
    for (const bytes of entries) {
      const entry = bytes.toString()
      const below = name === '' ? entry : `${name}/${entry}`
      if (Buffer.from(entry).equals(bytes)) walk(join(file, entry), below, [...above, here])
      else skip(join(file, entry), below, 'has a name that is not UTF-8')
    }
  }
  walk(path, '', [])
  return found.toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

/** Completes the sentence "`file` …" for an error of `stat` or `open`. */
export function whyUnreadable(file: string, error: unknown): string {
  const code = errnoOf(error)
  if (code === 'ELOOP') return LOOP
  if (code !== 'ENOENT' && code !== 'ENOTDIR') return `cannot be read (${code})`
  try {
    if (lstatSync(file).isSymbolicLink()) return 'is a broken symbolic link'
  } catch {
    // The entry itself is gone.
  }
  return 'no longer exists'
}
