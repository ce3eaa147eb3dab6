/** Rewinds of two ranks that log a loss and the classes of each batch, so few calls have the same names. */
import { expect, test } from 'vitest'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { State } from '../../lib/state/index.ts'
import { Cluster, OPTIONS } from '../matching/cluster.ts'
import { currentTier } from '../setup/tiers.js'
import { Random } from '../sim/random.ts'
import { Process } from './process.ts'

const CHECKPOINT = 40
const EPOCH = 20
const SEEDS = currentTier() === 'quick' ? [2] : [1, 2, 3]
const KILLED = { exit: null, signal: 'SIGKILL', cause: 'pidfd' } as const

class Job {
  readonly cluster = new Cluster(0)
  ranks: Process[] = []
  /** By metric and step: the values that must survive. */
  readonly #truth = new Map<string, number[]>()
  readonly #random: Random
  readonly #classes: number
  /** The names of every batch, and of rank 0's validation, which counts epochs. */
  common = ['loss']
  validation: string[] = []
  sendChance = 0.2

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
    const length = this.#random.between(this.common.length > 0 ? 0 : 1, 4)
    const drawn = Array.from({ length }, () => this.#random.below(this.#classes))
    const names = [...this.common, ...new Set(drawn.sort((a, b) => a - b).map((one) => `acc/${one}`))]
    const process = this.ranks[rank]!
    process.log(names, attempt, step)
    const logged = names.map((name) => `${name} ${step}`)
    if (rank === 0 && step % EPOCH === EPOCH - 1 && this.validation.length > 0) {
      const epoch = Math.floor(step / EPOCH)
      process.log(this.validation, attempt, epoch)
      logged.push(...this.validation.map((name) => `${name} ${epoch}`))
    }
    for (const key of attempt === 1 || step < CHECKPOINT ? logged : [])
      this.#truth.set(key, [...(this.#truth.get(key) ?? []), attempt])
    this.cluster.wait(10)
    if (this.#random.chance(this.sendChance)) this.cluster.send(process.worker).wait(10).decide()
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
    const shown = [...rows(this.cluster.ledger)].map(
      (row) => [`${row.metric} ${row.step}`, [row.value, row.count]] as const,
    )
    const truth = [...this.#truth].map(([key, values]) => [key, [values[0], values.length]] as const)
    // A metric on two counters has no true history.
    const hasOneCounter = ([key]: readonly [string, unknown]) => !key.startsWith('lr ')
    return {
      shown: Object.fromEntries(shown.filter(hasOneCounter)),
      truth: Object.fromEntries(truth.filter(hasOneCounter)),
    }
  }
}

const CASES = [2, 30].flatMap((classes) => SEEDS.map((seed) => ({ classes, seed })))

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

// All occur in the first epoch. One that appears later may be part of an evaluation, so more of it is kept.
const FEW_CLASSES = [2, 8].flatMap((classes) => SEEDS.map((seed) => ({ classes, seed })))

test.each(FEW_CLASSES.flatMap((one) => [12, -12].map((lag) => ({ ...one, lag }))))(
  'no metric needs to be in every call: $classes classes, lag $lag, seed $seed',
  ({ classes, seed, lag }) => {
    const job = Object.assign(new Job(seed, classes), { common: [] })
    job.launch()
    const [state] = job.trainFirst(lag, 1, CHECKPOINT + 20)
    job.launch()
    for (const process of job.ranks) process.load(state!)
    const { shown, truth } = job.trainAgain()
    expect(shown).toEqual(truth)
  },
)

test.each(
  FEW_CLASSES.flatMap((one) =>
    [['val'], ['val', 'lr']].flatMap((validation) =>
      [0, 0.2].flatMap((sendChance) =>
        [CHECKPOINT - 1, CHECKPOINT / EPOCH - 1].map((step) => ({ ...one, validation, sendChance, step })),
      ),
    ),
  ),
)(
  'resume(step=$step) with $validation by epoch: $classes classes, sent with chance $sendChance, seed $seed',
  ({ classes, seed, validation, sendChance, step }) => {
    const job = Object.assign(new Job(seed, classes), { common: ['loss', 'lr'], validation, sendChance })
    job.launch()
    job.trainFirst(0, 0, CHECKPOINT + 45)
    for (const { worker } of job.ranks) job.cluster.send(worker)
    job.launch()
    job.ranks[0]!.worker.say(Kind.resume, { step, rule: 2 }, Date.now())
    const { shown, truth } = job.trainAgain()
    expect(shown).toEqual(truth)
  },
)

test.each([
  { batch: [['loss', 'lr']], epoch: ['val', 'lr'] },
  { batch: [['loss', 'lr']], epoch: ['lr'] },
  { batch: [['lr']], epoch: ['val', 'lr'] },
  {
    batch: [
      ['loss', 'lr'],
      ['loss', 'lr', 'norm'],
    ],
    epoch: ['val', 'lr'],
  },
])('$epoch by epoch after $batch by batch does not go back', ({ batch, epoch }) => {
  for (const [perEpoch, interval] of [
    [3, 1],
    [20, 1],
    [2, 100],
  ] as const) {
    const cluster = new Cluster(0)
    const process = new Process(cluster, cluster.add(0, { worldSize: 1, rewindRules: 4 }), false, 0)
    process.log(epoch, 0, 0)
    for (let i = 1; i <= 6 * perEpoch; i++) {
      process.log(batch[i % batch.length]!, 0, i * interval)
      if (i % perEpoch === 0) process.log(epoch, 0, i / perEpoch)
    }
    cluster.finish().decide(true)
    const state = new State(OPTIONS)
    for (const entry of cluster.ledger.list) state.apply(entry)
    expect(
      state.roster.list.map(({ turns }) => turns),
      `${perEpoch} per epoch`,
    ).toEqual([[]])
  }
})
