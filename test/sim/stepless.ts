/** The workload `no-steps`: ranks that pass no step, count differently and run at different speeds. */
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import type { Life } from './job.ts'
import { Random } from './random.ts'
import type { World } from './world.ts'

export interface Stepless {
  /** The calls carry the number of optimizer steps. */
  hasTicks: boolean
  /** Rank 0 also logs an evaluation after so many batches. */
  evaluationPeriod: number
  /** By rank: how many times as long as usual a batch takes. */
  slowness: number[]
  /** Before this batch, rank 0 is silent for so long, or dies (null). */
  pause: { batch: number; ms: number | null } | null
}

export function planStepless(seed: number, steps: number): Stepless {
  const random = new Random(seed, 6)
  const [batch, ms] = [random.below(steps), random.pick([3000, 7000, 15_000, 45_000, null, null])]
  return {
    hasTicks: random.chance(0.5),
    evaluationPeriod: random.between(1, 4),
    slowness: Array.from({ length: 4 }, () => random.pick([0.5, 1, 1, 3])),
    pause: random.chance(0.5) ? { batch, ms } : null,
  }
}

/** A training call that was written: its batch, its record and the true time. */
export interface Call {
  batch: number
  seq: number
  at: number
}

/** The logging of one process. */
export class SteplessLoop {
  readonly calls: Call[] = []
  readonly #plan: Stepless
  readonly #life: Life
  readonly #firstBatch: number
  #counted: number

  constructor(plan: Stepless, life: Life) {
    this.#plan = plan
    this.#life = life
    this.#firstBatch = this.#counted = life.step
  }

  /** How long the next batch takes, if it usually takes `ms`. Null: the process dies instead. */
  durationOf(ms: number): number | null {
    const { pause, slowness } = this.#plan
    const { rank, step, part } = this.#life
    const isPaused = rank === 0 && part.launch === 0 && step === pause?.batch
    return isPaused ? pause.ms : ms * (slowness[rank] ?? 1)
  }

  /** The metric `batch` shows which batches a row has merged. */
  logBatch(world: World, loss: number): void {
    const { hasTicks, evaluationPeriod } = this.#plan
    const { journal, process, rank, step: batch } = this.#life
    const mark = markOf(Placement.counted, hasTicks ? batch - this.#firstBatch + 1 : 0)
    const log = (values: Record<string, number>): void =>
      journal.log(values, this.#counted++, { time: world.wall(process.node), mark })
    const { lost } = journal
    log({ batch, loss })
    if (journal.lost === lost) this.calls.push({ batch, seq: journal.sender.seq, at: world.now })
    if (rank === 0 && (batch + 1) % evaluationPeriod === 0) log({ val: loss })
    if (rank === 2 && batch % 4 === 1) log({ reward: batch })
    // Only a clock can tell that this call has no partner.
    if (rank === 1 && hasTicks && batch % 5 === 2) log({ batch: -1, loss })
  }
}
