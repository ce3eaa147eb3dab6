/** Adds the source files that git lacks to a run's patch. Like git, it reads the disk in other processes. */
import { dirname, relative } from 'node:path'
import { ask } from '../../base/subprocess.ts'
import type { LeftOut } from '../../record/provenance.ts'
import { secretsOf } from '../../record/secret-names.ts'
import { PATCH_BYTES_MAX, PROVENANCE_MS } from '../limits.ts'
import { fitted, newFile, TOO_LARGE, type Changes } from './core-patch.ts'
import { BOUNDED, GIT, OUTPUT_BYTES_MAX, sh } from './provenance-source.ts'

/** The patch has files outside the repository below this folder, by their absolute path. */
const OUTSIDE = '_outside'
/** The start of a process and the time of a file are both rounded (ms). */
const SLACK_MS = 200

const RESOLVE = `${BOUNDED}$run realpath -m -- "$@" 2>/dev/null || printf '%s\\n' "$@"`
const ROOT = `${BOUNDED}${GIT}g rev-parse --show-toplevel`
const TRACKED = `${BOUNDED}${GIT}shift; g --literal-pathspecs ls-files -z --recurse-submodules -- "$@"`
const NEWER = `${BOUNDED}time=$1; shift; $run find "$@" -maxdepth 0 -newermt "@$time"`
/** One line per file: `+` and its content, or `-`. */
const READ =
  `${BOUNDED}for file; do if [ -f "$file" ] && [ -r "$file" ]; then printf +;` +
  ` $run head -c ${PATCH_BYTES_MAX + 1} "$file" | base64 | tr -d '\\n'; echo; else echo -; fi; done` +
  ` | head -c ${OUTPUT_BYTES_MAX}`

async function linesOf(script: string, words: readonly string[], end = '\n'): Promise<string[] | null> {
  if (words.length === 0) return []
  const answer = await ask(sh(script, ...words), PROVENANCE_MS)
  return answer === null ? null : answer.stdout.split(end).slice(0, -1)
}

/** The directory whose repository is that of the script, which may be a link. */
export async function homeOf(script: string): Promise<string> {
  return dirname((await linesOf(RESOLVE, [script]))?.[0] ?? script)
}

/**
 * @param changes What is known so far.
 * @param home The script's directory. Without a repository, paths in the patch are relative to it.
 * @param sources Absolute paths.
 * @param since When the process started (ms).
 */
export async function withSources(
  changes: Changes,
  home: string,
  sources: readonly string[],
  since?: number,
): Promise<Changes> {
  const usable = sources.filter((path) => /^\/[^\n\0]*$/.test(path))
  const [resolved, tops] = await Promise.all([linesOf(RESOLVE, usable), linesOf(ROOT, [home])])
  const root = tops?.[0] ?? home
  const isInside = (path: string): boolean => !relative(root, path).startsWith('../')
  const nameOf = (path: string): string => (isInside(path) ? relative(root, path) : `${OUTSIDE}${path}`)
  const files = [...new Set(resolved ?? usable)]
  const inside = changes.changed === null ? [] : files.filter(isInside).map(nameOf)
  const [tracked, newer] = await Promise.all([
    inside.length === 0 ? [] : linesOf(TRACKED, [root, ...inside], '\0'),
    since === undefined || files.length === 0
      ? []
      : linesOf(NEWER, [`${(since + SLACK_MS) / 1000}`, ...files]),
  ])
  const known = new Set([...(tracked ?? []), ...changes.parts.map(({ path }) => path)])
  const lacking = files.filter((path) => !known.has(nameOf(path)))
  const contents = await linesOf(READ, lacking)
  const parts = [...changes.parts]
  const leftOut: LeftOut[] = [
    ...changes.leftOut,
    ...sources
      .filter((path) => !usable.includes(path))
      .map((path) => ({ path: JSON.stringify(path), why: 'unreadable' })),
    ...(newer ?? []).map((path) => ({ path: nameOf(path), why: 'modified after the process started' })),
  ]
  for (const [at, path] of lacking.map(nameOf).entries()) {
    const line = contents === null ? '-' : contents[at]
    if (line?.startsWith('+')) parts.push(newFile(path, Buffer.from(line.slice(1), 'base64')))
    else leftOut.push({ path, why: line === undefined ? TOO_LARGE : 'unreadable' })
  }
  const beside = new Set(lacking.map((path) => relative(home, path)))
  const untracked = [...lacking.map(nameOf), ...changes.untracked.filter((name) => !beside.has(name))]
  return fitted({ ...changes, untracked, parts, leftOut }, secretsOf(process.env))
}
