/**
 * Finds ranks whose memory keeps growing while that of their peers does not.
 *
 * Time is divided into stretches, on several scales. The lowest reading of each stretch is its floor, which
 * temporary allocations do not move.
 */
import { least } from '../../base/extremes.ts'
import { ranksText } from '../../record/rank-text.ts'
import type { Detector, DetectorInput, FindingDraft, Launch, ObservedProcess, Verdict } from '../types.ts'
import { LEAK_RATIO, LEAK_SCALES, LEAK_STRETCH_STEPS, LEAK_STRETCHES, LEAK_WARMUP_STEPS } from './limits.ts'
import { ranksOf, roleField } from './peers.ts'

interface Reading {
  rank: number
  bytes: number
  steps: number
}

interface Track {
  /** The floor of its first stretch. */
  baseline: number | null
  /** Of the latest stretches, oldest first. */
  floors: Reading[]
  lowest: Reading | null
}

interface Leak {
  rank: number
  bytesPerStep: number
}

const lowerMedian = (values: readonly number[]): number =>
  Float64Array.from(values).sort()[(values.length - 1) >> 1]!

const growthOf = ({ floors }: Track): number => floors.at(-1)!.bytes - floors[0]!.bytes
const totalOf = ({ floors, baseline }: Track): number => floors.at(-1)!.bytes - baseline!

/** A one-time allocation raises one floor, or two if it is slow. */
function isSteady({ floors }: Track): boolean {
  const rises = floors.slice(1).map(({ bytes, steps }, i) => {
    const before = floors[i]!
    return steps > before.steps ? bytes - before.bytes : 0
  })
  return LEAK_RATIO * least(rises) >= lowerMedian(rises) && least(rises) > 0
}

/** The ranks of one pipeline stage on one time scale. */
class Scale {
  /** By rank. A leak stays until its rank's memory has stopped growing for all stretches. */
  readonly leaks = new Map<number, Leak>()
  readonly #limits: (typeof LEAK_SCALES)[number]
  readonly #tracks = new Map<number, Track>()
  #start: { at: number; steps: number } | null = null

  constructor(limits: (typeof LEAK_SCALES)[number]) {
    this.#limits = limits
  }

  /** @param steps How far the stage as a whole has come. */
  observe(readings: readonly Reading[], steps: number, now: number): void {
    this.#start ??= { at: now, steps }
    if (now - this.#start.at >= this.#limits.stretchMs && steps - this.#start.steps >= LEAK_STRETCH_STEPS) {
      this.#start = { at: now, steps }
      this.#endStretch()
    }
    for (const reading of readings) {
      const track = this.#tracks.get(reading.rank) ?? { baseline: null, floors: [], lowest: null }
      if (track.lowest === null || reading.bytes < track.lowest.bytes) track.lowest = reading
      this.#tracks.set(reading.rank, track)
    }
  }

  #endStretch(): void {
    for (const track of this.#tracks.values()) {
      track.floors = track.lowest === null ? [] : [...track.floors.slice(-LEAK_STRETCHES), track.lowest]
      track.baseline ??= track.lowest?.bytes ?? null
      track.lowest = null
    }
    const complete = [...this.#tracks].filter(([, { floors }]) => floors.length > LEAK_STRETCHES)
    if (complete.length < 2) return
    const usualGrowth = lowerMedian(complete.map(([, track]) => growthOf(track)))
    const usualTotal = lowerMedian(complete.map(([, track]) => totalOf(track)))
    for (const [rank, track] of complete) {
      const bytes = growthOf(track)
      if (LEAK_RATIO * bytes < this.#limits.bytes) this.leaks.delete(rank)
      if (bytes < Math.max(this.#limits.bytes, LEAK_RATIO * usualGrowth) || !isSteady(track)) continue
      // A rank may be the last to fill a cache that the others have filled already.
      if (totalOf(track) - usualTotal < Math.max(bytes / 2, usualTotal / LEAK_RATIO)) continue
      const steps = track.floors.at(-1)!.steps - track.floors[0]!.steps
      if (!this.leaks.has(rank)) this.leaks.set(rank, { rank, bytesPerStep: bytes / steps })
    }
  }
}

function readingOf({ rank, alive, silent, os, counters }: ObservedProcess): Reading[] {
  const steps = counters['steps'] ?? 0
  if (!alive || silent || os.rssBytes === undefined || steps < LEAK_WARMUP_STEPS) return []
  return [{ rank, bytes: os.rssBytes, steps }]
}

function sizeText(bytes: number): string {
  const unit = Math.max(0, Math.min(3, Math.floor(Math.log2(bytes) / 10)))
  return `${Number((bytes / 1024 ** unit).toPrecision(3))} ${['bytes', 'KiB', 'MiB', 'GiB'][unit]}`
}

function findingOf(id: string, { role }: Launch, leaks: readonly Leak[]): FindingDraft {
  const ranks = [...new Set(ranksOf(leaks))]
  const perStep = sizeText(lowerMedian(leaks.map(({ bytesPerStep }) => bytesPerStep)))
  const message =
    `Host memory keeps growing on ${ranksText(ranks)}, by about ${perStep} per step, ` +
    'unlike on the other ranks. Look for tensors or batches that are kept from step to step.'
  return { id, kind: 'memory_leak', level: 'warning', ranks, ...roleField(role), step: null, message }
}

export class MemoryLeakDetector implements Detector {
  readonly name = 'memory_leak'
  /** By launch and pipeline stage. */
  #scales = new Map<string, Scale[]>()
  /** IDs of the findings that this instance has raised. It knows too little to resolve older ones. */
  readonly #raised = new Set<string>()

  check({ launches, now }: DetectorInput): Verdict {
    const [findings, resolve]: [FindingDraft[], string[]] = [[], []]
    const previous = this.#scales
    this.#scales = new Map()
    for (const launch of launches) {
      const leaks = launch.stages.flatMap((stage) => {
        const key = `${launch.id} ${stage[0]?.stage}`
        const scales = previous.get(key) ?? LEAK_SCALES.map((limits) => new Scale(limits))
        this.#scales.set(key, scales)
        const readings = stage.flatMap(readingOf)
        if (readings.length > 1) {
          const steps = lowerMedian(readings.map((reading) => reading.steps))
          for (const scale of scales) scale.observe(readings, steps, now)
        }
        return scales.flatMap((scale) => [...scale.leaks.values()])
      })
      const id = `memory_leak:${launch.id}`
      if (leaks.length > 0) {
        this.#raised.add(id)
        findings.push(findingOf(id, launch, leaks))
      } else if (this.#raised.delete(id)) resolve.push(id)
    }
    return { findings, resolve }
  }
}
