/**
 * Which files are new: git tells, by what the work tree has more than the commit BASE. Files that were moved
 * are not new, however many moved at once; files that are not committed yet are.
 */
import { spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

/** Files of this commit and before were written without a linter. */
export const BASE = 'c1a14fb2dd4be325a47aa787d8e70d98df35a184'
/** Files of this commit and before were written without a formatter. */
export const FORMAT_BASE = '2d7402f6699b47563f9967f3165da9fd4630cd2d'
const FETCH_MS_MAX = 60_000

/**
 * @param {string} root a checkout, or a copy of one without git
 * @param {string} base
 * @returns {{ files: string[], from: string }} paths from `root`, and what they were told from, in words
 */
export function newFiles(root, base = BASE) {
  const git = (args, more = {}) => {
    const env = { ...process.env, GIT_TERMINAL_PROMPT: '0', ...more.env }
    const done = spawnSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 1 << 28, ...more, env })
    return done.status === 0 ? { out: done.stdout.trimEnd() }
      : { failed: (done.error?.message ?? done.stderr).trim().split('\n')[0] }
  }
  // An export inside somebody else's checkout is not a checkout.
  const top = git(['rev-parse', '--show-cdup'])
  if (top.out !== '') return { files: [], from: `unknown: ${top.failed ?? 'this folder is no git checkout'}` }
  const start = startOf(git, base)
  if (start === null) return { files: [], from: 'unknown before the first commit' }
  const moved = movedSince(git, start.commit)
  return { files: addedSince(git, root, start.commit).filter((path) => !moved.has(path)), from: start.words }
}

/** The commit to compare with, and how it was found; null where there is none. */
function startOf(git, base) {
  const short = base.slice(0, 7)
  const has = () => git(['cat-file', '-e', `${base}^{commit}`]).failed === undefined
  if (has()) return { commit: base, words: `since commit ${short}` }
  // A clone with little history, as many CI systems make it: one more commit is enough.
  const shallow = git(['rev-parse', '--is-shallow-repository']).out === 'true'
  const remote = git(['remote']).out?.split('\n')[0]
  const fetch = ['fetch', '-q', '--depth=1', '--no-tags', remote, base]
  if (shallow && remote) git(fetch, { timeout: FETCH_MS_MAX })
  if (has()) return { commit: base, words: `since commit ${short}, fetched from ${remote}` }
  const oldest = git(['rev-list', '--max-parents=0', 'HEAD']).out?.split('\n').at(-1)
  if (!oldest) return null
  const remedy = shallow ? '`git fetch --unshallow` gets it' : 'BASE in test/lint/new-files.js names it'
  const words = `since ${oldest.slice(0, 7)}, the oldest commit here: ${short} is missing (${remedy})`
  return { commit: oldest, words }
}

/** Today's paths of the files of `commit`. One diff would lose a file that was moved, then rewritten. */
function movedSince(git, commit) {
  const paths = new Set(git(['ls-tree', '-r', '--name-only', commit]).out?.split('\n'))
  const log = git(['log', '--reverse', '--format=', '--name-status', '--diff-filter=RD', '-M', `${commit}..`])
  for (const line of log.out?.split('\n') ?? []) {
    const [, from, to] = line.split('\t')
    if (paths.delete(from) && to !== undefined) paths.add(to)
  }
  return paths
}

function addedSince(git, root, commit) {
  // In an index of its own, where untracked files stand, too: a move counts as one before it is committed.
  const folder = mkdtempSync(join(tmpdir(), 'rz-lint-'))
  try {
    const env = { GIT_INDEX_FILE: join(folder, 'index') }
    const index = resolve(root, git(['rev-parse', '--git-path', 'index']).out)
    if (existsSync(index)) copyFileSync(index, env.GIT_INDEX_FILE)
    git(['add', '--intent-to-add', '--all', '.'], { env })
    const added = git(['diff', '--name-only', '--diff-filter=A', '-M', '-l0', '-z', commit], { env })
    if (added.failed !== undefined) throw new Error(`git diff ${commit}: ${added.failed}`)
    return added.out.split('\0').filter((path) => path !== '')
  } finally {
    rmSync(folder, { recursive: true })
  }
}
