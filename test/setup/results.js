/** The results of `npm run test:all`, kept on disk so that it can continue. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const SLOWEST_SHOWN = 20

/**
 * @typedef {object} Result
 * @property {string} name a test file, or a check such as `lint`
 * @property {number} passed
 * @property {string[]} failed
 * @property {string[]} notRun
 * @property {number} seconds
 */

/** @param {Result | undefined} result */
const isPassed = (result) => result !== undefined && result.failed.length + result.notRun.length === 0

export class Results {
  #file
  #sourcesOf
  /** @type {Result[]} */
  #history = []

  /**
   * @param {string} file
   * @param {(name: string) => string} sourcesOf identifies what a result depends on. One of other sources is
   *   ignored.
   */
  constructor(file, sourcesOf = () => '') {
    this.#file = file
    this.#sourcesOf = sourcesOf
    mkdirSync(dirname(file), { recursive: true })
    const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : []
    for (const line of lines) {
      try {
        const result = JSON.parse(line)
        if (result.sources === sourcesOf(result.name)) this.#history.push(result)
      } catch {
        // An interruption cut the line short, so its file runs again.
      }
    }
  }

  /** @param {string} name */
  #latest(name) {
    return this.#history.findLast((result) => result.name === name)
  }

  /** @param {Result} result */
  add(result) {
    this.#history.push(result)
    const sources = this.#sourcesOf(result.name)
    appendFileSync(this.#file, `\n${JSON.stringify({ ...result, sources })}`)
  }

  /** @param {string[]} names */
  pending(names) {
    return names.filter((name) => !isPassed(this.#latest(name)))
  }

  /**
   * Writes the file that `npm run release` looks for, if all of `names` have passed, or else removes it.
   * @param {string[]} names
   * @param {string} tree Git's ID of the tested tree
   */
  conclude(names, tree) {
    const stamp = join(dirname(this.#file), `passed-${tree}`)
    const isComplete = this.pending(names).length === 0
    if (isComplete) writeFileSync(stamp, `${new Date().toISOString()}\n`)
    else rmSync(stamp, { force: true })
    return isComplete
  }

  /** @param {string[]} names */
  slowest(names) {
    const lines = names
      .flatMap((name) => this.#latest(name) ?? [])
      .toSorted((a, b) => b.seconds - a.seconds)
      .slice(0, SLOWEST_SHOWN)
      .map(({ name, seconds }) => `${String(Math.round(seconds)).padStart(6)} s  ${name}`)
    return ['the slowest files:', ...lines].join('\n')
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
