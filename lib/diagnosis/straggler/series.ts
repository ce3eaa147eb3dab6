/** The newest timing samples of one process. Pure. */
import type { ObservedProcess } from '../types.ts'
import { DELAY_SMOOTHING, SAMPLES_KEPT, WARM_UP_STEPS } from './limits.ts'

export const PHASES = ['data', 'gc', 'compute'] as const
export type Phase = (typeof PHASES)[number]

/** Milliseconds per step. Their sum is a rank's own time, which excludes waiting for other ranks. */
export type Times = Record<Phase, number>

export const ownOf = ({ data, gc, compute }: Times): number => data + gc + compute

export interface Sample extends Times {
  step: number
  steps: number
  /** Per step, including waiting. */
  wall: number
}

const [STEP, STEPS, WALL, DATA, GC, COMPUTE, WIDTH] = [0, 1, 2, 3, 4, 5, 6]

export class Series {
  /** Times of different clocks (host, CUDA) are not comparable. */
  clock: unknown
  /** Wall time of all samples so far. Unlike the clock, it stands still during a hang. */
  trainedMs = 0
  /** The step after the newest sample. */
  nextStep = 0
  /** The part of the time in which the main thread was runnable but had no CPU. */
  delayShare = 0
  readonly #ring = new Float64Array(SAMPLES_KEPT * WIDTH)
  #count = 0
  #firstStep = Infinity
  #delays = 0
  #delay: { ms: number; at: number } | null = null

  get length(): number {
    return Math.min(this.#count, SAMPLES_KEPT)
  }

  /** The oldest sample is from the start of training. */
  get isComplete(): boolean {
    return this.#count <= SAMPLES_KEPT && this.#firstStep <= 2 * WARM_UP_STEPS
  }

  /** Takes the new records of the process. Malformed samples are skipped. */
  update({ records, os, observedAt }: ObservedProcess): void {
    for (const { type, clock, samples } of records) {
      if (type !== 'timing' || !Array.isArray(samples)) continue
      this.clock = clock
      for (const sample of samples) if (isSample(sample)) this.#add(sample)
    }
    if (os.runDelayMs === undefined || observedAt === this.#delay?.at) return
    if (this.#delay !== null) {
      const share = (os.runDelayMs - this.#delay.ms) / (observedAt - this.#delay.at)
      // The first measurements count in full, since a short job has no others.
      this.delayShare += Math.max(DELAY_SMOOTHING, 1 / ++this.#delays) * (share - this.delayShare)
    }
    this.#delay = { ms: os.runDelayMs, at: observedAt }
  }

  /** Oldest first. */
  samples(): Sample[] {
    return Array.from({ length: this.length }, (_, index) => {
      const [ring, at] = [this.#ring, this.#offset(index)]
      return {
        step: ring[at + STEP]!,
        steps: ring[at + STEPS]!,
        wall: ring[at + WALL]!,
        data: ring[at + DATA]!,
        gc: ring[at + GC]!,
        compute: ring[at + COMPUTE]!,
      }
    })
  }

  /** Own time per step over the newest `count` samples, without the worst one, which may be an evaluation. */
  usualOwnMs(count: number): number {
    const ring = this.#ring
    let [sum, steps, worst, worstSteps] = [0, 0, 0, 0]
    for (let index = Math.max(0, this.length - count); index < this.length; index++) {
      const at = this.#offset(index)
      const own = (ring[at + DATA]! + ring[at + GC]! + ring[at + COMPUTE]!) * ring[at + STEPS]!
      sum += own
      steps += ring[at + STEPS]!
      if (own <= worst) continue
      worst = own
      worstSteps = ring[at + STEPS]!
    }
    return (sum - worst) / (steps - worstSteps)
  }

  #offset(index: number): number {
    return ((this.#count - this.length + index) % SAMPLES_KEPT) * WIDTH
  }

  #add([step, steps, wall, data, gc, compute, , compile]: RawSample): void {
    if (step < this.nextStep) return
    this.nextStep = step + steps
    this.#firstStep = Math.min(this.#firstStep, step)
    if (compile > 0 || step < WARM_UP_STEPS) return
    this.trainedMs += wall
    const row = [step, steps, wall / steps, data / steps, gc / steps, compute / steps]
    this.#ring.set(row, (this.#count++ % SAMPLES_KEPT) * WIDTH)
  }
}

type RawSample = [
  step: number,
  steps: number,
  wallMs: number,
  dataMs: number,
  gcMs: number,
  computeMs: number,
  waitMs: number,
  compileMs: number,
]

const isSample = (value: unknown): value is RawSample =>
  Array.isArray(value) && value.length >= 8 && value.every(Number.isFinite) && value[1] >= 1
