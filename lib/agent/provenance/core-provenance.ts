/** What programs say of packages and changes, as facts. Pure. */
import { PATCH_BYTES_MAX } from '../limits.ts'
import { whyNotInPatch } from '../../record/secrets.ts'

const PACKAGES_MAX = 5000
/** It has two paths, of 4,096 bytes at most. */
const HEAD_CHARS_MAX = 10_000

/** As package indexes compare names. */
const plain = (name: string): string => name.toLowerCase().replace(/[-_.]+/g, '-')

/** Of `…/torch-2.1.0.dist-info`; what comes first on the search path is what is imported. */
export function packagesOfNames(paths: readonly string[]): Record<string, string> {
  const found = new Map<string, string>()
  for (const path of paths) {
    const match = /([^/]+?)-([^-/]+)(?:-py[\d.]+)?\.(?:dist|egg)-info$/.exec(path)
    if (match === null) continue
    const name = plain(match[1]!)
    if (!found.has(name) && found.size < PACKAGES_MAX) found.set(name, match[2]!)
  }
  return sorted(found)
}

/** Of the lock file that npm keeps of what it has installed. Null: it is none. */
export function packagesOfLock(lock: unknown): Record<string, string> | null {
  const { packages } = (lock ?? {}) as { packages?: Record<string, { version?: unknown }> }
  if (typeof packages !== 'object' || packages === null) return null
  const top = Object.entries(packages).flatMap(([path, one]): [string, string][] => {
    const name = /^node_modules\/((?:@[^/]+\/)?[^/]+)$/.exec(path)?.[1]
    return name === undefined || typeof one?.version !== 'string' ? [] : [[name, one.version]]
  })
  return sorted(new Map(top.slice(0, PACKAGES_MAX)))
}

/** Equal ones are equal as JSON. */
const sorted = (found: ReadonlyMap<string, string>): Record<string, string> =>
  Object.fromEntries([...found].sort(([a], [b]) => a < b ? -1 : 1))

/**
 * Of `git diff --patch-with-raw` and a last line `%<status>`, which lacks where the output was cut.
 * `changed`: null where git did not get so far. `patch`: null where there is none, or it is too large to
 * keep; a file that may have a secret, or is no text, is named in it, and no more.
 */
export function patchOf(
  said: Buffer, secrets: readonly string[] = [],
): { changed: number | null; patch: Buffer | null } {
  // One character a byte, whatever the encoding of the files.
  const text = said.toString('latin1')
  const end = /\n%(\d+)$/.exec(text)
  if (end !== null && end[1] !== '0') return { changed: null, patch: null }
  const begin = text.search(/^diff --git /m)
  const list = begin < 0 ? text : text.slice(0, begin)
  const changed = list.match(/^:/gm)?.length ?? 0
  if (end === null) return { changed: changed === 0 ? null : changed, patch: null }
  if (begin < 0) return { changed, patch: null }
  const out: string[] = []
  const kept = text.slice(begin, end.index).split(/^(?=diff --git )/m).filter((part) => {
    const path = pathOf(part)
    // Without its bytes, none of the others could be applied either.
    const isText = !/^Binary files /m.test(part)
    const why = whyNotInPatch(path, part, secrets) ?? (isText ? null : 'binary or too large')
    if (why !== null) out.push(`# left out: ${path}: ${why}\n`)
    return why === null
  })
  const patch = Buffer.from([...out, ...kept].join(''), 'latin1')
  return { changed, patch: patch.length > PATCH_BYTES_MAX ? null : patch }
}

/** Of the head of a part: no line of the content begins so. */
function pathOf(part: string): string {
  const head = part.slice('diff --git '.length, HEAD_CHARS_MAX).split('\n', 1)[0]!
  return /^a\/(.*) b\/\1$/.exec(head)?.[1] ?? head
}
