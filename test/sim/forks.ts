/** Forks: when a job has stopped, another one continues from one of its checkpoints, in a new run. */
import type { Job, Life } from './job.ts'
import type { Random } from './random.ts'
import type { Scenario } from './scenario.ts'

export interface Fork {
  /** ms after the parent's last trainer has exited. Its run may still be receiving records. */
  pause: number
  worldSize: number
  steps: number
  /** It forks at a state of this rank, modulo the world size. Null: at a bare step. */
  stateOf: number | null
  back: number
  /** A fork of a fork takes its state from the history that its parent inherited. */
  isInherited: boolean
  /** Its ranks also load the state. */
  loads: boolean
  /** Its aggregator is killed after so many I/O calls of the copy. */
  killedAfter: number | null
}

/** Each one forks the one before. */
export function planForks(random: Random, byState: boolean, isKilled: boolean): Fork[] {
  return Array.from({ length: random.between(2, 3) }, () => ({
    pause: random.pick([0, 300, 1500, 4000]),
    worldSize: random.between(1, 4),
    steps: random.between(3, 6),
    stateOf: byState ? random.below(4) : null,
    back: random.between(0, 4),
    isInherited: random.chance(0.3),
    loads: byState && random.chance(0.5),
    killedAfter: isKilled && random.chance(0.5) ? random.between(1, 10) : null,
  }))
}

type States = Life['states']

export class Forks {
  /** Whether a fork is still to start. */
  isPending = false
  readonly #scenario: Scenario

  constructor(scenario: Scenario) {
    this.#scenario = scenario
  }

  /** `inherited`: the states in the history of `parent` that it did not take itself. */
  follow(parent: Job, [fork, ...later]: readonly Fork[], inherited: States = []): void {
    const { world } = this.#scenario
    this.isPending = fork !== undefined
    if (fork === undefined) return
    if (parent.trained && parent.restarts === 0) {
      world.after(fork.pause, null, () => this.#start(parent, fork, later, inherited))
    } else world.after(100, null, () => this.follow(parent, [fork, ...later], inherited))
  }

  #start(parent: Job, fork: Fork, later: readonly Fork[], inherited: States): void {
    const { laws, world } = this.#scenario
    const states = fork.isInherited && inherited.length > 0 ? inherited : statesOf(parent, fork)
    const kept = states.slice(0, Math.max(1, states.length - fork.back))
    const saved = kept.at(-1)
    const file = laws.ledgers.find(({ meta }) => parent.meetings.has(meta['meeting'] ?? ''))
    this.isPending = false
    if (file === undefined || world.nodes.some(({ up }) => !up)) return
    if (fork.stateOf !== null && saved === undefined) return
    const step = saved?.step ?? Math.max(1, Math.min(...parent.current.map((life) => life.step)) - fork.back)
    const request = { from: file.path.replace('/ledger.sqlite', ''), step, ...(saved && { at: saved.state }) }
    const job = this.#scenario.addJob({
      name: `fork${this.#scenario.jobs.length}:`,
      key: null,
      startAt: world.now,
      worldSize: Math.max(fork.worldSize, world.nodes.length),
      steps: step + fork.steps,
      fork: { request, loads: fork.loads },
    })
    laws.whenCopying = (process) => {
      if (fork.killedAfter !== null) process.dieAt = process.steps + fork.killedAfter
      laws.whenCopying = null
    }
    this.follow(job, later, kept)
  }
}

/** None if a rank was replaced within the last launch: the fork would undo its rewind. */
function statesOf({ current, lives }: Job, { stateOf }: Fork): States {
  if (stateOf === null) return []
  const { launch } = lives.at(-1)!.part
  const ofLaunch = lives.filter(({ part }) => part.launch === launch)
  const isWhole = ofLaunch.length === current.length && ofLaunch.every((life) => current.includes(life))
  return isWhole ? current[stateOf % current.length]!.states : []
}
