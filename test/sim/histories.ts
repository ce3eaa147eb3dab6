/**
 * Generates runs of several jobs that save and load checkpoints, with the true time of each call.
 * It shares no code with lib/, apart from the clients' rule for calls without a step.
 */
import { nextStep, Steps } from '../../lib/logger/steps.ts'
import { Trainer } from '../state/resume-desk.ts'
import type { Random } from './random.ts'

const HOUR = 3_600_000
const STEP_MS = 100

export interface Logged {
  metric: string
  step: number
  value: number
  /** True time. */
  time: number
}

export interface Checkpoint {
  job: Job
  /** The next step to train. */
  step: number
  /** Of the ranks that took one. DCP keeps any of them. */
  states: Map<number, { text: string; time: number }>
  /** When the last of them was taken. */
  completeAt: number
}

export interface Job {
  ranks: Trainer[]
  /** What each rank's clock is ahead by. */
  skews: number[]
  /** The last rank logs nothing. */
  hasSilent: boolean
  countsUpdates: boolean
  points: Logged[]
  loaded: { checkpoint: Checkpoint; ranks: number[] } | null
}

export class History {
  readonly jobs: Job[] = []
  readonly checkpoints: Checkpoint[] = []
  now = 100 * HOUR
  private readonly random: Random
  private processes = 0
  private value = 0

  constructor(random: Random) {
    this.random = random
    for (let left = random.between(1, 3); left > 0; left--) this.train(this.start(this.choose()))
  }

  /** Any checkpoint, with the state of one rank or with that of each. */
  choose(): Job['loaded'] {
    if (this.checkpoints.length === 0) return null
    const checkpoint = this.random.pick(this.checkpoints)
    const ranks = [...checkpoint.states.keys()]
    return { checkpoint, ranks: this.random.chance(0.6) ? [this.random.pick(ranks)] : ranks }
  }

  /** @param order The ranks in the order in which they load. */
  start(loaded: Job['loaded'], size = this.random.between(1, 4), order?: readonly number[]): Job {
    const { random } = this
    this.now += HOUR
    const skews = Array.from({ length: size }, () => (random.chance(0.5) ? random.between(-9, 9) * HOUR : 0))
    const follows = { jobs: this.jobs.length, processes: this.processes }
    const ranks = skews.map(
      (skew, rank) => new Trainer(rank, size, this.now + skew, { follows, bootId: `${rank}` }),
    )
    const job = {
      ranks,
      skews,
      hasSilent: size > 1 && random.chance(0.3),
      countsUpdates: random.chance(0.5),
      points: [],
      loaded,
    }
    for (const rank of loaded === null ? [] : (order ?? ranks.keys())) {
      ranks[rank]!.time = (this.now += 500) + skews[rank]!
      ranks[rank]!.load(loaded!.checkpoint.states.get(loaded!.ranks[rank % loaded!.ranks.length]!)!.text)
    }
    this.jobs.push(job)
    this.processes += size
    return job
  }

  private train(job: Job): void {
    const { random } = this
    const first = job.loaded?.checkpoint.step ?? 0
    // Without a collective between them, ranks are up to three steps apart.
    let times = job.ranks.map(() => this.now + random.below(3 * STEP_MS))
    const at = (rank: number, ms: number): Trainer =>
      Object.assign(job.ranks[rank]!, { time: (times[rank]! += ms) + job.skews[rank]! - 1 })
    const log = (rank: number, metric: string, step: number, ms = 2): void => {
      const [one, value] = [at(rank, ms), ++this.value]
      one.train(step, step, () => ({ [metric]: value }))
      job.points.push({ metric, step, value, time: times[rank]! })
    }
    const loggers = [...job.ranks.keys()].slice(0, job.hasSilent ? -1 : undefined)
    const implicit = new Steps().spansOf(['implicit'])
    let current = first
    for (let step = first, end = first + random.between(6, 20); step < end; step++) {
      times = times.map((time) => time + STEP_MS)
      for (const rank of loggers) log(rank, 'loss', step)
      log(0, 'implicit', (current = nextStep(implicit, current)))
      for (const rank of loggers) if (random.chance(0.2)) log(rank, 'episode', step)
      if (!random.chance(0.25) && step !== first + 3) continue
      const updates = job.countsUpdates ? step - first + 1 : undefined
      const save = (rank: number): [number, { text: string; time: number }] => {
        const text = at(rank, 2).save(loggers.includes(rank) ? step + 1 : null, [], updates)
        return [rank, { text, time: times[rank]! }]
      }
      log(0, 'val', step, random.between(2, 1000))
      if (random.chance(0.3)) save(0)
      const isCollective = random.chance(0.7)
      const states = new Map((isCollective ? [...job.ranks.keys()] : [random.pick(loggers)]).map(save))
      const completeAt = Math.max(...[...states.values()].map(({ time }) => time))
      if (isCollective) times = times.map(() => completeAt + random.below(3 * STEP_MS))
      this.checkpoints.push({ job, step: step + 1, states, completeAt })
    }
    this.now = Math.max(...times)
  }
}

/** The rows, as `metric step`, that were complete when these states were taken. */
export function rowsToKeep({ checkpoint, ranks }: NonNullable<Job['loaded']>): Set<string> {
  const { job, states, completeAt, step: next } = checkpoint
  const takenAt = Math.max(...ranks.map((rank) => states.get(rank)!.time))
  const isComplete = ({ metric, step }: Logged): boolean =>
    job.points
      .filter((one) => one.metric === metric && one.step === step)
      .every(({ time }) => time < takenAt || (time < completeAt && step < next))
  // Every rank logs episodes, so those of a rank that is ahead are cut.
  const isAhead = ({ metric, step }: Logged): boolean => metric === 'episode' && step >= next
  const own = job.points
    .filter((one) => isComplete(one) && !isAhead(one))
    .map(({ metric, step }) => `${metric} ${step}`)
  return new Set([...(job.loaded === null ? [] : rowsToKeep(job.loaded)), ...own])
}
