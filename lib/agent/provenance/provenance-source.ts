/**
 * Agent, provenance: asks git, the directories of packages and the driver of the GPUs.
 *
 * In: a directory, a search path, a pid. Out: facts; null: there are none, or nobody said so in time.
 * Invariants: all of it is done aside (aside.ts), by processes of low priority that end by themselves; git
 * writes nothing (no refresh of the index, no fetch of what a partial clone lacks, no objects of LFS), starts
 * nothing that a repository names, and refuses the repository of another user as it always does; what comes
 * back is bounded, whatever the size of repository or diff.
 */
import { arch, release, type, userInfo } from 'node:os'
import { procPath, WITHIN } from '../../base/platform.ts'
import { ask, parseJson } from '../../base/subprocess.ts'
import { GPU_QUERY_MS, PATCH_BYTES_MAX, PROVENANCE_MS } from '../limits.ts'
import { commandLine } from '../../record/command-line.ts'
import type { MadeBy } from '../../record/provenance.ts'
import { secretsOf } from '../../record/secret-names.ts'
import { withoutSecrets, wordsWithoutSecrets } from '../../record/secrets.ts'
import { type Changes, changesIn, fitted, NO_CHANGES } from './core-patch.ts'
import { packagesOfLock, packagesOfNames } from './core-provenance.ts'

/** Seconds until a program that we left ends itself. */
const LEFT_S = `${Math.ceil(PROVENANCE_MS / 1000)}`
const LIST_BYTES_MAX = `${PATCH_BYTES_MAX}`
/** A command line that is longer is mostly data. */
const COMMAND_BYTES_MAX = '65536'
const WORD_CHARS_MAX = 1000
/** More than the diff of the largest file that git treats as text. */
export const OUTPUT_BYTES_MAX = 16 * PATCH_BYTES_MAX

/** $1: seconds. At the lowest priority, a job that uses every core would end before git has answered. */
export const BOUNDED = `${WITHIN}export LC_ALL=C; run="within $1 nice -n 10"; shift; `

/** A variable of a hook that started us would lead to another repository. */
export const GIT = 'cd -- "$1" 2>/dev/null && command -v git >/dev/null || exit 9;'
  + ' unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE GIT_COMMON_DIR GIT_OBJECT_DIRECTORY GIT_PREFIX GIT_NAMESPACE'
  + ' GIT_ALTERNATE_OBJECT_DIRECTORIES GIT_CONFIG GIT_CONFIG_PARAMETERS GIT_CONFIG_COUNT;'
  + ' export GIT_OPTIONAL_LOCKS=0 GIT_TERMINAL_PROMPT=0 GIT_NO_LAZY_FETCH=1 GIT_ALLOW_PROTOCOL=none;'
  + ' g() { $run git --no-optional-locks --no-pager -c core.fsmonitor=false -c core.quotePath=false'
  + ' -c core.bigFileThreshold=4m -c core.hooksPath=/dev/null "$@"; }; '

/**
 * Sets "$@" to options that turn off every filter and configured hook. They have names of the repository's
 * choice, so they are listed first. `-c` cannot express a name with `=`; then no patch is recorded.
 */
const WITHOUT_DRIVERS = ' keys=$(g config --name-only --get-regexp "^(filter\\.|hook\\..*\\.event$)");'
  + ' [ $? -le 1 ] || exit 9; case $keys in *=*) exit 9;; esac;'
  + ' set -f --; IFS="\n"; for key in $keys; do set -- "$@" -c "$key="; done; unset IFS;'

/** Sets $base to the commit that HEAD was at the Unix time $2: the user may commit while a job starts. */
const BASE = ' base=$([ -n "$2" ] && g rev-parse --verify -q "HEAD@{$2}^{commit}")'
  + ' || base=$(g rev-parse --verify -q "HEAD^{commit}");'

/** Lines: commit, branch, URL. Nothing, and why, where git says that this is no place of its. */
const COMMIT = BOUNDED + GIT
  + 'g rev-parse --git-dir >/dev/null || exit 8; exec 2>/dev/null;'
  + `${BASE} echo "$base"; { [ -z "$base" ] || g merge-base --is-ancestor "$base" HEAD; }`
  + ' && g symbolic-ref -q --short HEAD || echo;'
  + ' name=$(g remote | head -n 1); g config --get remote.origin.url || g config --get "remote.$name.url"'

/** Lines: the way up to the root, one for each submodule of $base, and a zero byte. */
const SUBMODULES = ' g rev-parse --show-cdup; g ls-tree -r -d -z --full-tree "${base:-HEAD}" | tr "\\0" "\\n"'
  + ' | grep -a "^160000 "; printf "\\0";'

/**
 * Which files git does not know, beside the program; then the list of changed ones, and their patch. `git
 * diff` renews the index whatever it is told, so it gets a copy, of the same age: that tells which files are
 * newer. Git is kept out of the working trees of submodules, which have configurations of their own. For a
 * submodule, $3 is the commit that its parent has recorded, and $4 its path.
 */
const CHANGES = BOUNDED + GIT
  + `exec 2>/dev/null;${BASE} base=\${3:-$base}; below=$4; [ -z "$4" ] || [ -e .git ] || exit 7;`
  + `${SUBMODULES}${WITHOUT_DRIVERS}`
  + ' index=$(g rev-parse --git-path index) && copy=$(mktemp -d) || exit 9;'
  + ' trap \'rm -rf "$copy"\' EXIT; cp -p "$index" "$copy/index"; export GIT_INDEX_FILE="$copy/index";'
  + ' g ls-files --others --exclude-standard --directory --no-empty-directory | head -n 100;'
  + ' echo; { g "$@" diff "${base:-HEAD}" --patch-with-raw --no-renames --full-index --no-color'
  + ' --no-ext-diff --no-textconv --ignore-submodules=dirty --submodule=short'
  + ' --src-prefix="a/$below" --dst-prefix="b/$below" --no-relative; printf "\\n%%%s" $?; }'
  + ` | head -c ${OUTPUT_BYTES_MAX} | base64`

export const sh = (script: string, ...words: string[]): string[] =>
  ['sh', '-c', script, 'rankzero', LEFT_S, ...words]

const secondsOf = (since?: number): string => since === undefined ? '' : `${Math.floor(since / 1000)}`

/** Of the commit that a program was started from, at `since` (ms). `say`: why git refuses, for the log. */
export async function commitOf(
  directory: string, say: (line: string) => void, since?: number,
): Promise<MadeBy | null> {
  const answer = await ask(sh(COMMIT, directory, secondsOf(since)), PROVENANCE_MS)
  if (answer === null) say(`git timed out in ${directory}: the commit is not recorded`)
  if (answer?.status === 8 && !/not a git repository/i.test(answer.stderr)) {
    say(`git cannot read ${directory}, so the commit is not recorded: ${answer.stderr.split('\n')[0]}`)
  }
  if (answer === null || answer.status === 8 || answer.status === 9) return null
  const [commit = '', branch = '', remote = ''] = answer.stdout.split('\n')
  return {
    commit: commit || null, ...branch === '' ? {} : { branch },
    ...remote === '' ? {} : { remote: withoutSecrets(remote) },
  }
}

/** What differs from that commit, as far as it may be kept. */
export async function changesOf(directory: string, since?: number): Promise<Changes | null> {
  const changes = await changesBelow(directory, secondsOf(since), '', '')
  return changes && fitted(changes, secretsOf(process.env))
}

async function changesBelow(
  directory: string, since: string, base: string, below: string,
): Promise<Changes | null> {
  const answer = await ask(sh(CHANGES, directory, since, base, below), PROVENANCE_MS)
  // A submodule that was never checked out.
  if (answer?.status === 7) return { ...NO_CHANGES, changed: 0 }
  if (answer === null || answer.status === 9) return null
  const [tree = '', stdout = ''] = answer.stdout.split('\0')
  const at = stdout.startsWith('\n') ? 0 : stdout.indexOf('\n\n') + 1
  // Of folders only that of the program counts: others hold data and results.
  const untracked = stdout.slice(0, at).split('\n').filter((name) => /^\.\/$|[^/]$/.test(name))
  const own = { ...changesIn(Buffer.from(stdout.slice(at), 'base64')), untracked }
  const [up = ''] = tree.split('\n', 1)
  const submodules = [...tree.matchAll(/^160000 commit (\w+)\t(.+)$/gm)].map(
    async ([, commit = '', path = '']): Promise<Changes> => {
      const found = await changesBelow(`${directory}/${up}${path}`, '', commit, `${below}${path}/`)
      if (found !== null && found.changed !== null) return found
      return { ...NO_CHANGES, leftOut: [{ path: below + path, why: 'git cannot compare this submodule' }] }
    })
  return (await Promise.all(submodules)).reduce((all, { changed, parts, leftOut }) => ({
    untracked, changed: all.changed === null ? null : all.changed + (changed ?? 0),
    parts: [...all.parts, ...parts], leftOut: [...all.leftOut, ...leftOut],
  }), own)
}

/** What `import` would find: names and versions, from directories of a search path. */
export async function pythonPackages(path: readonly string[]): Promise<MadeBy | null> {
  const script = `${BOUNDED}$run find -H "$@" -maxdepth 1 \\( -name "*.dist-info" -o -name "*.egg-info" \\)`
    + ` 2>/dev/null | head -c ${LIST_BYTES_MAX}`
  const places = path.filter((place) => place.startsWith('/'))
  if (places.length === 0) return null
  const answer = await ask(sh(script, ...places), PROVENANCE_MS)
  return answer === null ? null : { packages: packagesOfNames(answer.stdout.split('\n')) }
}

/** What npm has installed for the program, as it says itself. */
export async function nodePackages(directory: string): Promise<MadeBy | null> {
  const script = `${BOUNDED}d=$1; while :; do f=$d/node_modules/.package-lock.json;`
    + ` [ -f "$f" ] && exec head -c ${16 * PATCH_BYTES_MAX} "$f"; [ -n "$d" ] || exit 9; d=\${d%/*}; done`
  const answer = await ask(sh(script, directory), PROVENANCE_MS)
  const packages = packagesOfLock(parseJson(answer?.stdout ?? ''))
  return packages === null ? null : { packages }
}

/** How a process was started, as the kernel has it. It may wait for a process that waits for a disk. */
export async function commandOf(pid: number): Promise<MadeBy | null> {
  const answer = await ask(['head', '-c', COMMAND_BYTES_MAX, procPath(`${pid}/cmdline`)], PROVENANCE_MS)
  const words = (answer?.stdout ?? '').replace(/\0$/, '').split('\0')
  if (words[0] === '') return null
  // Some launchers tell each rank its number so, and the command is the same all the same.
  const common = words.filter((word) => !/^--local[-_]rank=\d+$/.test(word))
  const short = wordsWithoutSecrets(common)
    .map((word) => word.length > WORD_CHARS_MAX ? `${word.slice(0, WORD_CHARS_MAX)}…` : word)
  return { command: commandLine(short) }
}

export const systemOf = (): MadeBy => ({ os: `${type()} ${release()} ${arch()}`, ...userOf() })

/** In the order of Python's `getpass`, which trackers use. A container's user may have no name. */
function userOf(): MadeBy {
  try {
    return { user: process.env['LOGNAME'] || process.env['USER'] || userInfo().username }
  } catch {
    return {}
  }
}

/** Null: there are none. */
export async function gpusOf(): Promise<MadeBy | null> {
  const query = ['nvidia-smi', '--query-gpu=driver_version,name', '--format=csv,noheader']
  const answer = await ask(query, GPU_QUERY_MS)
  if (answer?.status !== 0) return null
  const found = answer.stdout.split('\n').flatMap((line) => /^([\d.]+), (.+)$/.exec(line.trim()) ?? [])
  const gpus: Record<string, number> = {}
  for (let at = 2; at < found.length; at += 3) gpus[found[at]!] = (gpus[found[at]!] ?? 0) + 1
  return found.length === 0 ? null : { gpus, gpuDriver: found[1]! }
}
