/** Adds the source files that git lacks to a run's patch. Like git, it reads the disk in other processes. */
import { basename, dirname, join, relative, resolve } from 'node:path'
import { ask } from '../../base/subprocess.ts'
import type { LeftOut, Runtime } from '../../record/provenance.ts'
import { secretsOf } from '../../record/secret-names.ts'
import { PATCH_BYTES_MAX, PROVENANCE_MS } from '../limits.ts'
import { fitted, newFile, TOO_LARGE, type Changes } from './core-patch.ts'
import { BOUNDED, GIT, OUTPUT_BYTES_MAX, sh } from './provenance-source.ts'

/** The patch has files outside the repository below this folder, by their absolute path. */
const OUTSIDE = '_outside'
/** The start of a process and the time of a file are both rounded (ms). */
const SLACK_MS = 200

/** One line per file, which is `/` if the file is gone. */
const EXISTING = 'for file; do shift; [ -e "$file" ] || file=/; set -- "$@" "$file"; done;'
const RESOLVE = `${BOUNDED}${EXISTING} $run realpath "$@"`
const ROOT = `${BOUNDED}${GIT}g rev-parse --show-toplevel`
const TRACKED = `${BOUNDED}${GIT}shift; g --literal-pathspecs ls-files -z --recurse-submodules -- "$@"`
const NEWER =
  `${BOUNDED}time=$(mktemp) || exit; touch -d "$1" "$time" && shift &&` +
  ' $run find "$@" -prune -newer "$time"; rm "$time"'
const OWNER_ONLY = `${BOUNDED}$run find -H "$@" -prune ! -perm -040 ! -perm -004`
const IGNORED = `${BOUNDED}${GIT}shift; printf './%s\\0' "$@" | g check-ignore -z --stdin`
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

async function withoutLinks(paths: readonly string[]): Promise<string[]> {
  const lines = await linesOf(RESOLVE, paths)
  const resolved = lines?.length === paths.length ? lines : []
  return paths.map((path, at) => resolved[at]?.replace(/^\/$/, '') || path)
}

/** The directory whose repository is that of the script, which may be a link. */
export const homeOf = async (script: string): Promise<string> =>
  dirname((await withoutLinks([script]))[0] ?? script)

/** Each is judged by its own repository. The value is false where git cannot tell. */
async function ignoredAmong(files: readonly string[]): Promise<Map<string, boolean>> {
  const ignored = new Map<string, boolean>()
  const check = async (folder: string): Promise<void> => {
    const names = files.filter((file) => dirname(file) === folder).map((file) => basename(file))
    const answer = await ask(sh(IGNORED, folder, ...names), PROVENANCE_MS)
    const isKnown =
      answer !== null && ([0, 1, 9].includes(answer.status ?? -1) || /not a git repo/i.test(answer.stderr))
    const found = isKnown ? answer.stdout.split('\0').slice(0, -1) : names
    for (const name of found) ignored.set(join(folder, name), isKnown)
  }
  await Promise.all([...new Set(files.map((file) => dirname(file)))].map(check))
  return ignored
}

/**
 * Returns a function that says why a file is more private than the script, as a file of passwords is. A
 * project that is ignored or owner-only as a whole is still saved.
 *
 * @param script Its paths, with and without links.
 */
async function privacyOf(
  files: readonly string[],
  script: readonly string[],
): Promise<(file: string) => string | null> {
  const all = files.every((file) => script.includes(file)) ? [] : [...new Set([...files, ...script])]
  const [ignored, ownerOnly] = await Promise.all([ignoredAmong(all), linesOf(OWNER_ONLY, all)])
  return (file) => {
    if (script.includes(file)) return null
    if (ownerOnly === null) return 'unreadable'
    if (ignored.get(file) === false) return 'git cannot check whether it is ignored'
    if (ignored.has(file) && ignored.get(script.at(-1) ?? '') !== true) return 'ignored by git'
    const isPrivate = ownerOnly.includes(file) && !script.some((one) => ownerOnly.includes(one))
    return isPrivate ? 'readable only by its owner' : null
  }
}

/**
 * @param changes What is known so far.
 * @param home The script's directory. Without a repository, paths in the patch are relative to it, or to
 *   the directory of its outermost package.
 * @param sources Absolute paths.
 */
export async function withSources(
  changes: Changes,
  home: string,
  sources: readonly string[],
  { since, script, depth = 0 }: Runtime,
): Promise<Changes> {
  const usable = sources.filter((path) => /^\/[^\n\0]*$/.test(path))
  const given = script === undefined ? usable : [...usable, script]
  const [resolved, tops] = await Promise.all([withoutLinks(given), linesOf(ROOT, [home])])
  const pathsOf = (file: string): string[] => [...given.filter((_, at) => resolved[at] === file), file]
  const root = tops?.[0] ?? resolve(home, '../'.repeat(depth))
  const isInside = (path: string): boolean => !relative(root, path).startsWith('../')
  const nameOf = (path: string): string => (isInside(path) ? relative(root, path) : `${OUTSIDE}${path}`)
  const files = [...new Set(resolved.slice(0, usable.length))]
  const inside = changes.changed === null ? [] : files.filter(isInside).map(nameOf)
  const [tracked, newer] = await Promise.all([
    inside.length === 0 ? [] : linesOf(TRACKED, [root, ...inside], '\0'),
    since === undefined || files.length === 0
      ? []
      : linesOf(NEWER, [new Date(since + SLACK_MS).toISOString(), ...files]),
  ])
  const known = new Set([...(tracked ?? []), ...changes.parts.map(({ path }) => path)])
  const lacking = files.filter((path) => !known.has(nameOf(path)))
  const scriptPaths = script === undefined ? [] : pathsOf(resolved.at(-1) ?? script)
  const whyPrivate = await privacyOf(lacking.flatMap(pathsOf), scriptPaths)
  const whys = lacking.map((file) => pathsOf(file).map(whyPrivate).find(Boolean))
  const saved = lacking.filter((_, at) => !whys[at])
  const contents = await linesOf(READ, saved)
  const parts = [...changes.parts]
  const leftOut: LeftOut[] = [
    ...changes.leftOut,
    ...sources
      .filter((path) => !usable.includes(path))
      .map((path) => ({ path: JSON.stringify(path), why: 'unreadable' })),
    ...lacking.flatMap((file, at) => (whys[at] ? { path: nameOf(file), why: whys[at] } : [])),
    ...(newer ?? []).map((path) => ({ path: nameOf(path), why: 'modified after the process started' })),
  ]
  for (const [at, path] of saved.map(nameOf).entries()) {
    const line = contents === null ? '-' : contents[at]
    if (line?.startsWith('+')) parts.push(newFile(path, Buffer.from(line.slice(1), 'base64')))
    else leftOut.push({ path, why: line === undefined ? TOO_LARGE : 'unreadable' })
  }
  const beside = new Set(lacking.map((path) => relative(home, path)))
  const untracked = [...lacking.map(nameOf), ...changes.untracked.filter((name) => !beside.has(name))]
  return fitted({ ...changes, untracked, parts, leftOut }, secretsOf(process.env))
}
