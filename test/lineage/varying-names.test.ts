/** Rewinds of two ranks that log a loss and the classes of each batch, so few calls have the same names. */
import { expect, test } from 'vitest'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { Cluster } from '../matching/cluster.ts'
import { Random } from '../sim/random.ts'
import { Process } from './process.ts'

const CHECKPOINT = 40
const KILLED = { exit: null, signal: 'SIGKILL', cause: 'pidfd' } as const

class Job {
  readonly cluster = new Cluster(0)
  ranks: Process[] = []
  /** By metric and step: the values that must survive. */
  readonly #truth = new Map<string, number[]>()
  readonly #random: Random
  readonly #classes: number

  constructor(seed: number, classes: number) {
    this.#random = new Random(seed, 1)
    this.#classes = classes
  }

  launch(): void {
    const { cluster } = this
    for (const { worker } of this.ranks) cluster.end(worker, KILLED)
    cluster.wait(60_000).decide()
    this.ranks = [0, 1].map(
      (rank) => new Process(cluster, cluster.add(rank, { worldSize: 2, rewindRules: 4 }), false, 0),
    )
  }

  /** The first attempt logs 0, and the second 1. */
  log(rank: number, step: number, attempt: 0 | 1): void {
    const drawn = Array.from({ length: this.#random.between(0, 4) }, () => this.#random.below(this.#classes))
    const names = ['loss', ...new Set(drawn.sort((a, b) => a - b).map((one) => `acc/${one}`))]
    const process = this.ranks[rank]!
    process.log(names, attempt, step)
    for (const name of attempt === 1 || step < CHECKPOINT ? names : [])
      this.#truth.set(`${name} ${step}`, [...(this.#truth.get(`${name} ${step}`) ?? []), attempt])
    this.cluster.wait(10)
    if (this.#random.chance(0.2)) this.cluster.send(process.worker).wait(10).decide()
  }

  /** Trains past the checkpoint, with rank 1 `lag` steps behind. Returns the state of each saver. */
  trainFirst(lag: number, savers: number, steps: number): string[] {
    const states: string[] = []
    for (let tick = 0; tick < steps + Math.abs(lag); tick++) {
      for (const [rank, step] of [tick + Math.min(lag, 0), tick - Math.max(lag, 0)].entries()) {
        if (step < 0 || step >= steps) continue
        this.log(rank, step, 0)
        if (step === CHECKPOINT - 1 && rank < savers) states[rank] = this.ranks[rank]!.save()
      }
    }
    return states
  }

  trainAgain(): { shown: object; truth: object } {
    for (let step = CHECKPOINT; step < CHECKPOINT + 30; step++)
      for (const rank of [0, 1]) this.log(rank, step, 1)
    this.cluster.finish().decide(true)
    const shown = [...rows(this.cluster.ledger)].map((row) => [
      `${row.metric} ${row.step}`,
      [row.value, row.count],
    ])
    const truth = [...this.#truth].map(([key, values]) => [key, [values[0], values.length]])
    return { shown: Object.fromEntries(shown), truth: Object.fromEntries(truth) }
  }
}

const CASES = [2, 30].flatMap((classes) => [1, 2, 3].map((seed) => ({ classes, seed })))

test.each(
  CASES.flatMap((one) => [0, 1, 12, -12].flatMap((lag) => [1, 2].map((savers) => ({ ...one, lag, savers })))),
)(
  'a resume keeps the steps before the state: $classes classes, lag $lag, $savers savers, seed $seed',
  ({ classes, seed, lag, savers }) => {
    const job = new Job(seed, classes)
    job.launch()
    const states = job.trainFirst(lag, savers, CHECKPOINT + 20)
    job.launch()
    for (const [rank, process] of job.ranks.entries()) process.load(states[rank % savers]!)
    const { shown, truth } = job.trainAgain()
    expect(shown).toEqual(truth)
  },
)

test.each(CASES.flatMap((one) => [2, 20].map((lost) => ({ ...one, lost }))))(
  'rank 1 follows a rollback of rank 0 by $lost steps: $classes classes, seed $seed',
  ({ classes, seed, lost }) => {
    const job = new Job(seed, classes)
    job.launch()
    job.trainFirst(0, 0, CHECKPOINT + lost)
    job.ranks[0]!.worker.say(Kind.resume, { step: CHECKPOINT - 1, rule: 2 }, Date.now())
    const { shown, truth } = job.trainAgain()
    expect(shown).toEqual(truth)
  },
)
