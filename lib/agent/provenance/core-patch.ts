/** The patch of a run: changes to files that git has, and source files that it lacks. Pure. */
import type { LeftOut, MadeBy } from '../../record/provenance.ts'
import { whyNotInPatch } from '../../record/secrets.ts'
import { PATCH_BYTES_MAX } from '../limits.ts'

/** It has two paths, of 4,096 bytes at most. */
const HEAD_CHARS_MAX = 10_000
/** Names in a status. */
const UNTRACKED_MAX = 20
const LEFT_OUT_MAX = 100
export const TOO_LARGE = 'too large'

/** The diff of one file, with one character per byte, whatever the encoding of the file. */
export interface Part {
  path: string
  text: string
}

export interface Changes {
  /** Null: git did not get so far. */
  changed: number | null
  untracked: string[]
  parts: Part[]
  leftOut: LeftOut[]
}

export const NO_CHANGES: Changes = { changed: null, untracked: [], parts: [], leftOut: [] }

const decoded = (bytes: string): string => Buffer.from(bytes, 'latin1').toString()
const encoded = (text: string): string => Buffer.from(text).toString('latin1')

/** Of `git diff --patch-with-raw` and a last line `%<status>`, which is missing if the output was cut. */
export function changesIn(output: Buffer): Changes {
  const text = output.toString('latin1')
  const end = /\n%(\d+)$/.exec(text)
  if (end !== null && end[1] !== '0') return NO_CHANGES
  const begin = text.search(/^diff --git /m)
  const listed = (begin < 0 ? text : text.slice(0, begin)).match(/^:.*/gm) ?? []
  const texts = begin < 0 ? [] : text.slice(begin, end?.index).split(/^(?=diff --git )/m)
  const parts = texts.slice(0, end === null ? -1 : undefined).map((one) => ({ path: pathOf(one), text: one }))
  const whole = new Set(parts.map(({ path }) => path))
  const paths = end === null ? listed.map((line) => decoded(line.slice(line.indexOf('\t') + 1))) : []
  const leftOut = paths.filter((path) => !whole.has(path)).map((path) => ({ path, why: TOO_LARGE }))
  return {
    changed: end === null && listed.length === 0 ? null : listed.length,
    untracked: [],
    parts,
    leftOut,
  }
}

/** Of the head of a part: no line of the content begins so. */
function pathOf(part: string): string {
  const [head = ''] = part.slice('diff --git '.length, HEAD_CHARS_MAX).split('\n', 1)
  return decoded(/^a\/(.*) b\/\1$/.exec(head)?.[1] ?? head)
}

/** The diff that creates a file. */
export function newFile(path: string, content: Buffer): Part {
  const named = (side: string): string => {
    const name = encoded(`${side}/${path}`)
    return /["\\\t]/.test(name) ? `"${name.replace(/["\\]/g, '\\$&').replaceAll('\t', '\\t')}"` : name
  }
  const head = `diff --git ${named('a')} ${named('b')}\nnew file mode 100644\n`
  if (content.length === 0) return { path, text: head }
  if (content.includes(0)) return { path, text: `${head}Binary files differ\n` }
  const lines = content.toString('latin1').split(/(?<=\n)/)
  const end = content.at(-1) === 10 ? '' : '\n\\ No newline at end of file\n'
  const hunk = `@@ -0,0 +1,${lines.length} @@\n+${lines.join('+')}${end}`
  return {
    path,
    text: `${head}--- /dev/null\n+++ ${named('b')}\t\n${hunk}`,
  }
}

/** Drops what cannot be kept, so that the rest still applies. */
export function fitted(changes: Changes, secrets: readonly string[]): Changes {
  const whys = new Map<Part, string>()
  let room = PATCH_BYTES_MAX
  for (const part of changes.parts.toSorted((a, b) => a.text.length - b.text.length)) {
    const why = part.text.length > room ? TOO_LARGE : whyLeftOut(part, secrets)
    if (why === null) room -= part.text.length
    else whys.set(part, why)
  }
  const dropped = changes.parts.flatMap((part) => {
    const why = whys.get(part)
    return why === undefined ? [] : { path: part.path, why }
  })
  return {
    ...changes,
    parts: changes.parts.filter((part) => !whys.has(part)),
    leftOut: [...changes.leftOut, ...dropped],
  }
}

const whyLeftOut = ({ path, text }: Part, secrets: readonly string[]): string | null =>
  whyNotInPatch(path, text, secrets) ?? (/^Binary files /m.test(text) ? 'binary or too large' : null)

/** `patch` is null if it would have no file. Its first lines name what is left out. */
export function factsOf({ changed, untracked, parts, leftOut }: Changes): {
  facts: MadeBy
  patch: Buffer | null
} {
  const more = leftOut.length - LEFT_OUT_MAX
  const listed =
    more <= 0 ? leftOut : [...leftOut.slice(0, LEFT_OUT_MAX), { path: '…', why: `${more} more files` }]
  const notes = listed.map(({ path, why }) => encoded(`# left out: ${path}: ${why}\n`))
  return {
    patch:
      parts.length === 0
        ? null
        : Buffer.from([...notes, ...parts.map(({ text }) => text)].join(''), 'latin1'),
    facts: {
      ...(changed !== null && { changed }),
      ...(untracked.length > 0 && { untracked: [...new Set(untracked)].slice(0, UNTRACKED_MAX) }),
      ...(listed.length > 0 && { leftOut: listed }),
    },
  }
}
