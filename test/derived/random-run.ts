/** Random ledgers with everything that derived files must reproduce, for property tests. */
import * as fc from 'fast-check'
import { generator } from '../../lib/cli/drill/core-plan.ts'
import { inheritedChunks } from '../../lib/fork/history.ts'
import type { Entry, Ledger } from '../../lib/ledger/index.ts'
import { Kind, MERGES, type Mesh, type Origin } from '../../lib/record/index.ts'
import { sealsAll } from '../../lib/state/rows/seal.ts'
import { Desk, SEAL_AFTER, type MemoryLedger } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

/** Overlapping name lists, with names that collide with a fixed Parquet column or differ only by case. */
const SHAPES = [['loss', 'lr'], ['loss'], ['lr', 'loss', 'acc'], ['eval/loss'], ['Loss', 'time', 'step']]
const SPECIAL = [NaN, Infinity, -Infinity, -0, 0.1, 1e300]
const MESHES: Mesh[] = [
  [
    ['pp', 2],
    ['dp', 2],
  ],
  [['dp', 2]],
]
const START = 1_793_491_200_000

class Simulation {
  readonly desk = new Desk(undefined, undefined, true)
  private readonly random: () => number
  private readonly all: Sender[] = []
  /** The current launch of each role, and its next step. */
  private readonly roles = new Map<string, { ranks: Sender[]; step: number }>()
  private readonly agent: Sender
  private readonly pool: Sender[] = []
  private samples = 0

  constructor(seed: number, parent?: Ledger) {
    this.random = generator(seed)
    this.desk.now = START
    const step = parent === undefined ? 0 : this.inherit(parent)
    this.agent = this.start(0, { role: 'agent' })
    this.launch('default', step)
  }

  act(): void {
    const { desk } = this
    desk.now += 1 + this.below(700)
    const [name, role] = this.pick([...this.roles])
    const dice = this.below(100)
    if (dice < 42) this.train(role)
    else if (dice < 45) this.work(name, role.step)
    else if (dice < 48) this.repeat(role)
    else if (dice < 50) this.merge(role.ranks)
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

  /** Copies the parent's first steps, and returns the step to continue at. */
  private inherit(parent: Ledger): number {
    const { desk } = this
    const step = 1 + this.below(40)
    desk.now = Math.max(...[...parent.entries()].map(({ at }) => at)) + 60_000
    const fork = { run: 'parent', dir: '/runs/parent', step, ledger: parent.id, pos: 0 }
    desk.note('fork', { ...fork, state: 'copying' })
    for (const chunk of inheritedChunks(parent, {
      run: 'fork',
      fork,
      clock: () => desk.now,
      onAsset: () => {},
    })) {
      desk.commit(chunk?.drafts ?? [])
      desk.commit(sealsAll(desk.state.inside().metrics, desk.now))
    }
    for (const member of desk.state.roster.list) {
      const { origin, acked, admitted } = member.unpack()
      desk.end(new Sender(origin), { seq: acked, logged: admitted })
    }
    desk.note('fork', { ...fork, state: 'complete' })
    return step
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
    const mesh = this.below(3) === 0 ? this.pick(MESHES) : undefined
    const worldSize = mesh?.reduce((product, [, size]) => product * size, 1) ?? 1 + this.below(3)
    const more = { worldSize, ...(mesh && { mesh }), ...(name !== 'default' && { jobRole: name }) }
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

  /** A pool process logs. It is renumbered if a later launch of its role needs its rank. */
  private work(name: string, step: number): void {
    if (this.pool.length === 0 || this.below(2) === 0) {
      const role = name === 'default' ? {} : { jobRole: name }
      this.pool.push(this.start(0, { pool: true, worldSize: 1, ...role }))
    }
    const one = this.pick(this.pool)
    for (let i = this.below(4); i >= 0; i--) this.log(one, this.pick(SHAPES), Math.max(0, step - i))
    if (this.below(2) === 0) this.desk.take(one)
  }

  /** Several values in one step, as with gradient accumulation. */
  private repeat({ ranks, step }: { ranks: Sender[]; step: number }): void {
    for (const one of ranks) for (let i = this.below(3); i >= 0; i--) this.log(one, SHAPES[0]!, step)
  }

  private merge(ranks: readonly Sender[]): void {
    const body = { metric: this.pick(['loss', 'lr', '*']), merge: this.pick(MERGES) }
    for (const one of ranks.slice(this.below(2))) one.say(Kind.define, body, this.desk.now)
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
    const body = {
      metric: this.pick(['loss', 'lr', '*']),
      reduce: this.pick(['sum', 'max', 'rank0', 'mean']),
      ...(ranks[0]!.origin.mesh && { over: this.pick([[], ['dp'], ['pp']]) }),
    }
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
 * non-finite values, step and time gaps beyond 32 bits, system metrics, resent and damaged batches, meshes,
 * pools and changing definitions. Every fourth seed gives a fork. Any prefix of it is a valid live run.
 */
export function randomRun(seed: number, actions = 120): Entry[] {
  const parent = seed % 4 === 2 ? simulate(seed + 1, actions / 2) : undefined
  return simulate(seed, actions, parent).list
}

function simulate(seed: number, actions: number, parent?: Ledger): MemoryLedger {
  const simulation = new Simulation(seed, parent)
  for (let i = 0; i < actions; i++) simulation.act()
  simulation.finish()
  return simulation.desk.ledger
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
