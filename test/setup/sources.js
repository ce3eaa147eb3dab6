/** What a test's result depends on: the code, and for a test that reads pages, the pages too. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

/** Markdown files in lib/ and native/ are part of the wheel, so they count as code. */
const PAGES = ['docs', '*.md', ':!lib', ':!native']

/**
 * Git's ID of the working tree, uncommitted files included. In a clean checkout it is the tree of HEAD.
 * @param {string} root
 * @param {{ pages?: boolean }} options `pages: false` leaves the pages out.
 */
export function treeOf(root, { pages = true } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'rz-tree-'))
  const options = { cwd: root, env: { ...process.env, GIT_INDEX_FILE: join(folder, 'index') } }
  const git = (...args) => execFileSync('git', args, options).toString().trim()
  try {
    git('read-tree', 'HEAD')
    git('add', '--all')
    if (!pages) git('rm', '-rqf', '--cached', '--ignore-unmatch', '--', ...PAGES)
    return git('write-tree')
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const COMMENT_LINE = /^\s*(\/\/|\/?\*).*/gm
const PAGE_NAME = /\.md\b|['`/]docs['`/]/
const RELATIVE_IMPORT = /(?:from|import) ?\(?'(\.[^']+)'/g

/**
 * Whether a test, or a helper that it imports, names a page outside its comments.
 * @param {string} root
 * @param {string} file a path from `root`
 */
export function readsPages(root, file) {
  const files = new Set([file])
  for (const path of files) {
    // An import in a script that the test writes leads nowhere from here.
    if (!/^(test|bench)\//.test(path) || !existsSync(join(root, path))) continue
    const code = readFileSync(join(root, path), 'utf8').replace(COMMENT_LINE, '')
    if (PAGE_NAME.test(code)) return true
    for (const [, name] of code.matchAll(RELATIVE_IMPORT)) files.add(join(dirname(path), name))
  }
  return false
}
