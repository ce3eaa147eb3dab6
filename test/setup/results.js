/** The results of `npm run test:all` for one state of the sources, kept on disk so that it can continue. */
import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/**
 * @typedef {object} Result
 * @property {string} name a test file, or a check such as `lint`
 * @property {number} passed
 * @property {string[]} failed
 * @property {string[]} notRun
 * @property {number} seconds
 */

/**
 * Git's ID of the working tree, uncommitted files included. In a clean checkout it is the tree of HEAD.
 * @param {string} root
 */
export function treeOf(root) {
  const folder = mkdtempSync(join(tmpdir(), 'rz-tree-'))
  const options = { cwd: root, env: { ...process.env, GIT_INDEX_FILE: join(folder, 'index') } }
  try {
    execFileSync('git', ['read-tree', 'HEAD'], options)
    execFileSync('git', ['add', '--all'], options)
    return execFileSync('git', ['write-tree'], options).toString().trim()
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** @param {Result | undefined} result */
const isPassed = (result) => result !== undefined && result.failed.length + result.notRun.length === 0

export class Results {
  #folder
  /** @type {Result[]} */
  #history = []

  /** @param {string} folder */
  constructor(folder) {
    this.#folder = folder
    mkdirSync(folder, { recursive: true })
    const lines = existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n') : []
    for (const line of lines) {
      try {
        this.#history.push(JSON.parse(line))
      } catch {
        // An interruption cut the line short, so its file runs again.
      }
    }
  }

  get #file() {
    return join(this.#folder, 'results.jsonl')
  }

  /** @param {string} name */
  #latest(name) {
    return this.#history.findLast((result) => result.name === name)
  }

  /** @param {Result} result */
  add(result) {
    this.#history.push(result)
    appendFileSync(this.#file, `\n${JSON.stringify(result)}`)
  }

  /** @param {string[]} names */
  pending(names) {
    return names.filter((name) => !isPassed(this.#latest(name)))
  }

  /**
   * Writes the file that `npm run release` looks for, if all of `names` have passed, or else removes it.
   * @param {string[]} names
   */
  conclude(names) {
    const stamp = join(this.#folder, 'passed')
    const isComplete = this.pending(names).length === 0
    if (isComplete) writeFileSync(stamp, `${new Date().toISOString()}\n`)
    else rmSync(stamp, { force: true })
    return isComplete
  }

  /**
   * What did not pass, then a table by folder or check. A file without a result counts as one test not run.
   * @param {string[]} names
   */
  report(names) {
    const lines = []
    const rows = new Map()
    const total = [0, 0, 0, 0]
    for (const name of names) {
      const result = this.#latest(name)
      const { passed = 0, failed = [], notRun = [''], seconds = 0 } = result ?? {}
      lines.push(...failed.map((test) => `failed: ${name} ${test}`))
      if (result !== undefined) lines.push(...notRun.map((test) => `not run: ${name} ${test}`))
      if (isPassed(result) && this.#history.some((one) => one.name === name && one.failed.length > 0)) {
        lines.push(`flaky: ${name} failed before it passed`)
      }
      const group = name.replace(/\/[^/]*$/, '')
      if (!rows.has(group)) rows.set(group, [0, 0, 0, 0])
      for (const [column, count] of [passed, failed.length, notRun.length, seconds].entries()) {
        rows.get(group)[column] += count
        total[column] += count
      }
    }
    const row = (name, cells) => name.padEnd(20) + cells.map((cell) => String(cell).padStart(9)).join('')
    return [
      ...lines,
      row('', ['passed', 'failed', 'not run', 'seconds']),
      ...[...rows, ['total', total]].map(([name, cells]) => row(name, cells.map(Math.round))),
    ].join('\n')
  }
}
