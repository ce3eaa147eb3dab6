/** Runs a job of job.py, and reads its run. Each operation checks its result, and returns its cost. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { benchPath, importDist, RANKZERO, readStatus } from '../kit.js'
import { PYTHON, until } from '../long/workspace.js'

const { openLedger } = await importDist('ledger/index.js')
const { decodeSeries, LINE } = await importDist('ui/model/core-frame.js')

/** The share of a launch's steps that the next one logs again. */
const REPEATED = 0.1
const PARTIAL_MS = 250

export const trainerOf = (job, first, end) => [
  benchPath('shapes/job.py'),
  JSON.stringify(job),
  `${first}`,
  `${end}`,
]

export const totalOf = (costs) => ({
  cpu: costs.reduce((sum, { cpu }) => sum + cpu, 0),
  memory: Math.max(...costs.map(({ memory }) => memory)),
})

export class Run {
  points = 0
  /** Inside `log()`, on all ranks together. */
  callerSeconds = 0

  constructor(space, job, steps) {
    Object.assign(this, { space, job, steps, parent: space.newDirectory() })
  }

  get id() {
    return readdirSync(this.parent).find((name) => readStatus(join(this.parent, name)) !== null)
  }

  /** With all indexing and delivery, of which a short job leaves some to `sync`. */
  async log() {
    const [costs, share] = [[], this.steps / (this.job.restarts + 1)]
    for (let launch = 0; launch <= this.job.restarts; launch++) {
      const first = Math.max(0, Math.floor((launch - REPEATED) * share))
      costs.push(await this.#launch(first, Math.ceil((launch + 1) * share)))
    }
    const isComplete = !costs.at(-1).output.includes('pending') && this.#isIndexed()
    return totalOf(isComplete ? costs : [...costs, await this.#command('sync', this.id)])
  }

  resume() {
    return this.#launch(this.steps, this.steps + 1)
  }

  async export() {
    const command = [...RANKZERO, 'export', '--dir', this.parent, this.id]
    const cost = await this.space.measure(['bash', '-c', 'set -o pipefail; "$@" | wc -l', 'bash', ...command])
    const rows = Number(cost.output.trim().split('\n').at(-1))
    if (!(rows >= this.steps)) throw new Error(`the export has ${rows} rows for ${this.steps} steps`)
    return cost
  }

  chart() {
    const fields = LINE.map((field) => ['field', field])
    const query = new URLSearchParams([['run', this.id], ['metric', 'loss'], ['most', 800], ...fields])
    const command = [...RANKZERO, 'ui', '--dir', this.parent, '--port', '0', '--no-token']
    return this.space.measureServer(command, async (url) => {
      const complete = async () => {
        const chart = decodeSeries(await (await fetch(new URL(`api/series?${query}`, url))).arrayBuffer())
        return !chart.isPart && chart
      }
      const { series } = await until('the chart', complete, PARTIAL_MS)
      if (series.length !== 1) throw new Error(`the chart has ${series.length} curves instead of one`)
    })
  }

  async #launch(first, end) {
    const { job } = this
    const options = ['--nproc', `${job.ranks}`, '--backend', job.backend, '--key', 'job', '--resume', 'allow']
    const cost = await this.#command('run', ...options, '--', PYTHON, ...trainerOf(job, first, end))
    for (const [, points, seconds] of cost.output.matchAll(/logged (\d+) points in (\S+) s/g)) {
      this.points += Number(points)
      this.callerSeconds += Number(seconds)
    }
    const { admitted } = readStatus(join(this.parent, this.id)).books
    if (admitted !== this.points) throw new Error(`${admitted} of ${this.points} points were stored`)
    return cost
  }

  #isIndexed() {
    const [manifest, path] = ['derived/manifest.json', 'ledger.sqlite'].map((name) =>
      join(this.parent, this.id, name),
    )
    if (!existsSync(manifest)) return false
    const ledger = openLedger(path)
    try {
      const { pos } = JSON.parse(readFileSync(manifest, 'utf8'))
      return [...ledger.entries(pos + 1)].every(({ type }) => type !== 'batch')
    } finally {
      ledger.close()
    }
  }

  #command(name, ...words) {
    return this.space.measure([...RANKZERO, name, '--dir', this.parent, ...words])
  }
}
