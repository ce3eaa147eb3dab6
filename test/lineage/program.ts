/**
 * Draws a program of training, evaluating, saving, loading and crashing, and runs it against the real intake,
 * matcher and state. Every logged value is the ID of the update that made the weights.
 */
import { continuationsOf } from '../../lib/state/rewinds/continuations.ts'
import { Cluster } from '../matching/cluster.ts'
import { Random } from '../sim/random.ts'
import { HISTOGRAM, Process } from './process.ts'

export const BATCHES = 4
const KILLED = { exit: null, signal: 'SIGKILL', cause: 'pidfd' } as const

/** `batch` has one counter, `mixed` validates by epoch, and in `restart` the batches also count from 0. */
const STEPS = ['batch', 'mixed', 'epoch', 'restart', 'none', 'none-by-epoch'] as const

function styleOf(random: Random) {
  const [steps, ranks] = [random.pick(STEPS), random.between(1, 3)]
  const hasSteps = !steps.startsWith('none')
  return {
    steps,
    ranks,
    hasSteps,
    isByEpoch: steps.endsWith('epoch'),
    hasState: random.chance(0.7),
    hasOptimizer: random.chance(0.5),
    savesFirst: random.chance(0.5),
    logsBeforeUpdate: random.chance(0.25),
    hasHistograms: random.chance(0.4),
    evaluators: random.chance(0.5) ? 1 : ranks,
    savers: random.chance(0.5) ? 1 : ranks,
    // Other ranks show a rollback by a lower step, which steps that restart need not be.
    loaders: hasSteps && random.chance(0.3) && steps !== 'restart' ? 1 : ranks,
  }
}

/** Weights, by the IDs of the updates that made them. */
type Lineage = readonly number[]

interface Checkpoint {
  lineage: Lineage
  batch: number
  stage: number
  state: string | null
}

export interface Value {
  metric: string
  weights: number
  /** As the program passed it. */
  step: number | null
  ranks: number
  process: Process
  seq: number
  /** How many attempts had begun. */
  attempts: number
  /** `loaded`: it follows a load of the state. `blind`: the run was not told which weights it is of. */
  kind: 'training' | 'loaded' | 'blind'
  /** Its launch has validated before it trained. */
  isAfterExtraValidation: boolean
}

/** Training that begins at a checkpoint, or from scratch. */
export interface Attempt {
  from: Lineage
  hasState: boolean
  isNewLaunch: boolean
  batch: number
  batches: number
  firstUpdate: number
}

export class Program {
  readonly style: ReturnType<typeof styleOf>
  readonly cluster = new Cluster(0, { amends: true, ascends: true })
  readonly values: Value[] = []
  readonly attempts: Attempt[] = []
  readonly checkpoints: Checkpoint[] = []
  /** What it has done, for a failure's message. */
  readonly story: string[] = []
  /** The newest trained weights. */
  trained: Lineage = []
  readonly #random: Random
  #processes: Process[] = []
  #now: Omit<Checkpoint, 'state'> = { lineage: [0], batch: 0, stage: 0 }
  #stage = 0
  #updates = 0
  #hasValidatedFirst = false
  #names = ['loss']
  /** The chance that a rank's records are sent after a call. */
  #eagerness = 0

  constructor(seed: number) {
    const random = (this.#random = new Random(seed, 1))
    this.style = styleOf(random)
    this.#launch(() => this.#begin())
    for (let left = random.between(1, 5); left > 0; left--) {
      const kind = random.next()
      if (kind < 0.55) this.#launch(() => this.#resume())
      else if (kind < 0.85) this.#evaluationJob()
      else this.#launch(() => this.#startOver(kind > 0.95))
    }
    this.cluster.decide(true)
  }

  #launch(body: () => void, hasOptimizer = this.style.hasOptimizer): void {
    const { cluster, style } = this
    const firstStep = (continuationsOf(cluster.state).lastSteps?.[0]?.step ?? -1) + 1
    cluster.wait(60_000)
    this.#eagerness = this.#random.pick([0, 0.1, 0.6])
    this.#processes = Array.from({ length: style.ranks }, (_, rank) => {
      const worker = cluster.add(rank, { worldSize: style.ranks, rewindRules: 4 })
      return new Process(cluster, worker, hasOptimizer, firstStep)
    })
    this.story.push('|')
    this.#hasValidatedFirst = false
    body()
    const isKilled = this.#now.batch % BATCHES !== 0
    for (const { worker } of this.#processes.toReversed()) cluster.end(worker, isKilled ? KILLED : undefined)
    while (this.#processes.some(({ worker }) => cluster.state.member(worker.instance)?.ended === null))
      cluster.wait(500).decide()
  }

  #begin(): void {
    if (this.#random.chance(0.2)) {
      this.story.push('pretrain')
      for (let step = 0; step < 60; step++) {
        this.#update()
        this.#log(['pretrain/loss'], step, this.style.ranks, 'training')
      }
    }
    this.#train(this.#random.between(3 * BATCHES, 7 * BATCHES), false, true)
    this.#finish()
  }

  #startOver(isNextStage: boolean): void {
    this.story.push(isNextStage ? 'next stage' : 'start over')
    if (isNextStage) this.#stage++
    this.#now = { lineage: isNextStage ? this.trained : [++this.#updates], batch: 0, stage: this.#stage }
    this.#train(this.#random.between(2 * BATCHES, 5 * BATCHES), false, true)
  }

  #resume(): void {
    const [random, { hasState }] = [this.#random, this.style]
    const isShort = random.chance(0.25)
    // Only a state can bring back a branch that was abandoned.
    this.#load(this.#pick(hasState && !isShort && random.chance(0.2)), hasState)
    // Without an optimizer, a loss that precedes the first update cannot be told from one that follows it.
    if (random.chance(0.15) && !this.style.logsBeforeUpdate)
      this.#names = [...this.#names, `added${this.#names.length}`]
    if (random.chance(0.3)) {
      this.story.push('val')
      this.#hasValidatedFirst = true
      this.#validate(hasState ? 'loaded' : 'blind', random.chance(0.5) ? 0 : this.#evaluationStep())
    }
    this.#train(isShort ? random.between(1, 7) : random.between(2 * BATCHES, 4 * BATCHES), hasState, true)
    if (!isShort) this.#finish()
  }

  /** What a job may do after its training. */
  #finish(): void {
    const random = this.#random
    if (!this.style.hasState) return
    if (random.chance(0.25)) {
      this.#load(this.#pick(false), true)
      this.#train(random.between(2 * BATCHES, 3 * BATCHES), true, false)
    }
    if (random.chance(0.3)) this.#evaluate(true)
  }

  #evaluationJob(): void {
    const { hasState, hasSteps, hasOptimizer } = this.style
    const loadsState = hasState && this.#random.chance(0.7)
    // Without a state or a step, nothing says which checkpoint a score is of.
    if (!loadsState && !hasSteps) return
    const body = (): void => {
      for (let left = this.#random.between(1, 3); left > 0; left--) this.#evaluate(loadsState)
    }
    this.#launch(body, hasOptimizer && this.#random.chance(0.5))
  }

  #evaluate(loadsState: boolean): void {
    const [kind, what] = [
      loadsState ? 'loaded' : 'blind',
      this.#random.pick(['val', 'test', 'batches']),
    ] as const
    this.#load(this.#pick(false), loadsState)
    this.story.push(what)
    const { evaluators } = this.style
    if (what === 'val') this.#validate(kind)
    else if (what === 'test' || !loadsState)
      this.#log([this.#named('test')], this.#evaluationStep(), evaluators, kind)
    else for (let i = 0; i < 30; i++) this.#log(['test/batch'], i, evaluators, kind)
  }

  #pick(mayBeDead: boolean): Checkpoint {
    const isAlive = ({ lineage }: Checkpoint): boolean => this.trained.includes(lineage.at(-1)!)
    const all = this.checkpoints.filter((one) => one.stage === this.#stage && (mayBeDead || isAlive(one)))
    return this.#random.chance(0.5) ? all.at(-1)! : this.#random.pick(all)
  }

  #load({ state, ...checkpoint }: Checkpoint, loadsState: boolean): void {
    this.story.push(`${loadsState ? 'load' : 'load weights'} ${checkpoint.lineage.at(-1)}`)
    this.#now = checkpoint
    if (state !== null && loadsState) this.#onRanks(this.style.loaders, (one) => one.load(state))
  }

  #train(batches: number, hasState: boolean, isNewLaunch: boolean): void {
    const { steps, isByEpoch, logsBeforeUpdate, savesFirst, ranks } = this.style
    const { lineage: from, batch } = this.#now
    this.attempts.push({ from, hasState, isNewLaunch, batch, batches, firstUpdate: this.#updates + 1 })
    const logLoss = (step: number): void =>
      this.#log(
        this.#names.map((name) => this.#named(name)),
        step,
        ranks,
        'training',
      )
    for (let at = batch; at < batch + batches; at++) {
      const step = steps === 'restart' ? at % BATCHES : at
      if (!isByEpoch && logsBeforeUpdate) logLoss(step)
      this.#update()
      this.#now.batch = at + 1
      if (!isByEpoch && !logsBeforeUpdate) logLoss(step)
      if ((at + 1) % BATCHES !== 0) continue
      if (isByEpoch) logLoss(this.#evaluationStep())
      if (savesFirst) this.#save()
      this.#validate('training')
      if (!savesFirst) this.#save()
    }
    this.story.push(`train to ${this.#updates} at batch ${this.#now.batch}`)
  }

  #update(): void {
    this.trained = [...this.#now.lineage, ++this.#updates]
    this.#now = { ...this.#now, lineage: this.trained }
    this.#onRanks(this.style.ranks, (one) => one.update())
  }

  #save(): void {
    const states: string[] = []
    if (this.style.hasState) this.#onRanks(this.style.savers, (one) => states.push(one.save()))
    const state = this.style.hasSteps ? states[this.#random.below(states.length)] : states[0]
    this.checkpoints.push({ ...this.#now, state: state ?? null })
  }

  #validate(kind: Value['kind'], step = this.#evaluationStep()): void {
    const { evaluators, hasHistograms } = this.style
    this.#log([this.#named('val/loss'), this.#named('val/acc')], step, evaluators, kind)
    if (hasHistograms && this.#stage === 0) this.#log([HISTOGRAM], step, 1, kind)
  }

  #evaluationStep(): number {
    return this.style.steps === 'batch' ? this.#now.batch - 1 : this.#now.batch / BATCHES - 1
  }

  #named(name: string): string {
    return this.#stage === 0 ? name : `stage${this.#stage}/${name}`
  }

  #log(names: readonly string[], given: number, ranks: number, kind: Value['kind']): void {
    const [weights, step] = [this.#now.lineage.at(-1)!, this.style.hasSteps ? given : null]
    const [attempts, isAfterExtraValidation] = [this.attempts.length, this.#hasValidatedFirst]
    this.#onRanks(ranks, (process, rank) => {
      const seq = process.log(names, weights, step)
      for (const metric of rank === 0 ? names : [])
        this.values.push({
          metric,
          weights,
          step,
          ranks,
          process,
          seq,
          attempts,
          kind,
          isAfterExtraValidation,
        })
    })
  }

  #onRanks(ranks: number, call: (process: Process, rank: number) => unknown): void {
    const [{ cluster }, random] = [this, this.#random]
    cluster.wait(20)
    for (const [rank, process] of this.#processes.slice(0, ranks).entries()) call(process, rank)
    if (!random.chance(this.#eagerness)) return
    cluster.send(random.pick(this.#processes).worker).wait(random.pick([0, 100, 700]))
    if (random.chance(0.02)) cluster.restart()
    if (random.chance(0.5)) cluster.decide()
  }
}
