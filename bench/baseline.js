/** Builds another commit in .cache, so that bench/guard.js can measure it on the same machine. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { benchPath, remove } from './kit.js'

const ROOT = benchPath('..')

/** @param {string[]} args */
const gitOutput = (...args) => spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' }).stdout.trim()

/**
 * The full ID of a commit, or null if git does not know it.
 * @param {string} name By default the release before HEAD, or without one the parent of HEAD.
 * @returns {string | null}
 */
export const commitOf = (name = gitOutput('describe', '--tags', '--abbrev=0', 'HEAD^') || 'HEAD^') =>
  gitOutput('rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`) || null

/**
 * @param {string} commit a full ID
 * @returns {string} the folder of its built checkout
 */
export function checkoutOf(commit) {
  const folder = join(ROOT, '.cache/bench/baseline')
  const stamp = join(folder, `.git/built-${commit}-${process.version}`)
  if (existsSync(stamp)) return folder
  remove(folder)
  // A script of npm passes on this checkout as the place to install into.
  const env = { ...process.env, npm_config_local_prefix: undefined }
  const run = (cwd, command, ...args) => execFileSync(command, args, { cwd, env, stdio: ['ignore', 2, 2] })
  run(ROOT, 'git', 'clone', '--quiet', '--no-checkout', '.', folder)
  run(folder, 'git', 'checkout', '--quiet', '--detach', commit)
  run(folder, 'npm', 'ci', '--no-audit', '--no-fund')
  writeFileSync(stamp, '')
  return folder
}
