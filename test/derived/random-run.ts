/** Random ledgers with everything that derived files must reproduce, for property tests. */
import fc from 'fast-check'
import type { Entry } from '../../lib/ledger/index.ts'
import { Kind, type Origin } from '../../lib/record/index.ts'
import { Desk, SEAL_AFTER } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

/** Overlapping name lists, with names that collide with a fixed Parquet column or differ only by case. */
const SHAPES = [['loss', 'lr'], ['loss'], ['lr', 'loss', 'acc'], ['eval/loss'], ['Loss', 'time', 'step']]
const SPECIAL = [NaN, Infinity, -Infinity, -0, 0.1, 1e300]
const START = 1_793_491_200_000

class Simulation {
  readonly desk = new Desk(undefined, undefined, true)
  private readonly random: () => number
  private readonly all: Sender[] = []
  /** The current launch of each role, and its next step. */
  private readonly roles = new Map<string, { ranks: Sender[]; step: number }>()
  private readonly agent: Sender
  private samples = 0

  constructor(seed: number) {
    const numbers = fc.sample(fc.noBias(fc.nat(2 ** 30 - 1)), { seed, numRuns: 4093 })
    let used = 0
    this.random = () => numbers[used++ % numbers.length]! / 2 ** 30
    this.desk.now = START
    this.agent = this.start(0, { role: 'agent' })
    this.launch('default', 0)
  }

  act(): void {
    const { desk } = this
    desk.now += 1 + this.below(700)
    const [name, role] = this.pick([...this.roles])
    const dice = this.below(100)
    if (dice < 50) this.train(role)
    else if (dice < 72) for (const one of this.all) this.deliver(one)
    else if (dice < 76) this.log(this.pick(role.ranks), this.pick(SHAPES), this.below(role.step + 1))
    else if (dice < 80) this.rewind(role)
    else if (dice < 83) this.launch(name, this.below(role.step + 1))
    else if (dice < 85) this.launch('actor', 0)
    else if (dice < 89) this.agent.log({ 'sys/cpu': this.value() }, this.samples++, { time: desk.now })
    else if (dice < 91) this.rival(role)
    else if (dice < 93) this.declare(role.ranks)
    else if (dice < 95) this.damage(this.pick(this.all))
    else if (dice < 96) role.step += this.pick([70, 5000, 2 ** 33])
    else desk.now += this.pick([SEAL_AFTER, SEAL_AFTER, 2 ** 32])
    desk.decide()
  }

  finish(): void {
    for (const one of this.all) this.desk.take(one).end(one)
    this.desk.drain().note('session', { state: 'ended' })
  }

  private below(bound: number): number {
    return Math.floor(this.random() * bound)
  }

  private pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!
  }

  private value(): number {
    return this.below(25) === 0 ? this.pick(SPECIAL) : Math.fround(this.random() - 0.3)
  }

  private start(rank: number, more: Partial<Origin>): Sender {
    const instance = (this.all.length + 1).toString(16).padStart(32, '0')
    const one = new Sender(originOf(instance, rank, { startedAt: this.desk.now, ...more }))
    this.all.push(one)
    this.desk.join(one)
    return one
  }

  /** Batches of the previous launch may still arrive afterwards. */
  private launch(name: string, step: number): void {
    for (const one of this.roles.get(name)?.ranks ?? []) this.desk.end(one)
    this.desk.now += 60_000
    const more = { worldSize: 1 + this.below(3), ...(name !== 'default' && { jobRole: name }) }
    const ranks = Array.from({ length: more.worldSize }, (_, rank) => this.start(rank, more))
    this.roles.set(name, { ranks, step })
    if (step === 0 || this.below(2) === 0) return
    for (const one of ranks) one.say(Kind.resume, { step }, this.desk.now)
  }

  private log(one: Sender, names: readonly string[], step: number): void {
    const values = Object.fromEntries(names.map((name) => [name, this.value()]))
    const weight = this.below(4) === 0 ? 1 + this.below(8) : NaN
    one.log(values, step, { weight, time: this.desk.now + this.below(9) })
  }

  private train(role: { ranks: Sender[]; step: number }): void {
    const names = this.below(3) === 0 ? this.pick(SHAPES) : SHAPES[0]!
    for (let steps = 1 + this.below(6); steps > 0; steps--, role.step++) {
      for (const one of role.ranks) if (this.below(12) > 0) this.log(one, names, role.step)
    }
  }

  private rewind(role: { ranks: Sender[]; step: number }): void {
    role.step = Math.max(0, role.step - this.below(20))
    if (this.below(4) === 0) return
    for (const one of role.ranks) one.say(Kind.resume, { step: role.step }, this.desk.now)
  }

  /** A second process claims a rank: its points are held, then accepted or rejected. */
  private rival({ ranks, step }: { ranks: Sender[]; step: number }): void {
    const { rank, worldSize, jobRole } = this.pick(ranks).origin
    this.log(this.start(rank, { worldSize, ...(jobRole !== undefined && { jobRole }) }), SHAPES[0]!, step)
  }

  private declare(ranks: readonly Sender[]): void {
    const body = { metric: this.pick(['loss', 'lr', '*']), reduce: this.pick(['sum', 'max', 'rank0']) }
    for (const one of ranks) one.say(Kind.define, body, this.desk.now)
  }

  /** Some ranks lag, and some batches repeat records that are stored already. */
  private deliver(one: Sender): void {
    const acked = this.desk.state.acked(one.instance)
    if (acked === one.seq || this.below(4) === 0) return
    const firstSeq = this.below(8) === 0 ? 1 + this.below(acked + 1) : acked + 1
    const lastSeq = this.below(3) === 0 ? acked + 1 + this.below(one.seq - acked) : one.seq
    this.store(one, firstSeq, lastSeq, one.blob(firstSeq, lastSeq))
  }

  private damage(one: Sender): void {
    const seq = this.desk.state.acked(one.instance) + 1
    if (seq <= one.seq)
      this.store(
        one,
        seq,
        seq,
        one.blob(seq, seq).map((byte) => byte ^ 1),
      )
  }

  private store({ instance }: Sender, firstSeq: number, lastSeq: number, data: Uint8Array): void {
    this.desk.commit([{ type: 'batch', at: this.desk.now, instance, firstSeq, lastSeq, data }])
  }
}

/**
 * A ledger with late points, rewinds, restarts, two roles, rank conflicts, weights, changing shapes,
 * non-finite values, step and time gaps beyond 32 bits, system metrics, and resent and damaged batches. Any
 * prefix of it is a valid live run.
 */
export function randomRun(seed: number, actions = 120): Entry[] {
  const simulation = new Simulation(seed)
  for (let i = 0; i < actions; i++) simulation.act()
  simulation.finish()
  return simulation.desk.ledger.list
}

/** A run, and ascending entry counts at which to cut it. */
export const runsWithCuts: fc.Arbitrary<{ seed: number; entries: Entry[]; cuts: number[] }> = fc
  .tuple(fc.noBias(fc.nat()), fc.array(fc.noBias(fc.nat(1000)), { minLength: 1, maxLength: 5 }))
  .map(([seed, shares]) => {
    const entries = randomRun(seed)
    const cuts = shares.map((share) => Math.max(1, Math.round((entries.length * share) / 1000)))
    const run = { seed, entries, cuts: [...new Set(cuts)].sort((a, b) => a - b) }
    return Object.assign(run, {
      [fc.toStringMethod]: () => `randomRun(${seed}) cut at ${run.cuts.join(', ')}`,
    })
  })
