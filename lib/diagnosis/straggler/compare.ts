/** Compares one rank with its peers step by step, and describes how it is slower. Pure. */
import {
  EXCESS_MS_MIN,
  PAUSE_SAMPLES,
  PAUSES_MIN,
  PHASE_SHARE_MIN,
  RANK_ZERO_ALLOWANCE_MS,
  RECENT_SAMPLES,
  SLOW_SAMPLES_MIN,
  SLOW_SHARE_MIN,
  STEP_SHARE_MIN,
  TIERS,
} from './limits.ts'
import { ownOf, PHASES, type Phase, type Sample, type Times } from './series.ts'

/** A sample whose phases hold the rank's time minus that of its peers in the same steps. */
export interface Excess extends Sample {
  /** The peers' own time per step. */
  usual: number
}

export interface Slowdown {
  /** Index of the first slow sample. 0: it may have begun before the samples. */
  from: number
  /** Wall time since then. */
  forMs: number
  steps: number
  /** Means per step, without the worst sample. */
  excessMs: number
  usualMs: number
  wallMs: number
  /** Null if the excess is spread over several phases. */
  phase: Phase | null
}

/** The lower middle: of two ranks, one slow, the other one is the measure. */
export function lowerMedian(values: readonly number[]): number {
  return Float64Array.from(values).sort()[(values.length - 1) >> 1]!
}

/** Steps that are heavy on all ranks cancel out. Steps that most peers have not reported yet are left out. */
export function excessOf(samples: readonly Sample[], peers: readonly (readonly Sample[])[]): Excess[] {
  const timesByPeer = peers.map((peer) => timesDuring(samples, peer))
  return samples.flatMap((sample, index) => {
    const known = timesByPeer.flatMap((times) => times[index] ?? [])
    if (2 * known.length < peers.length) return []
    const usual = lowerMedian(known.map(ownOf))
    const { data, gc, compute } = known.find((times) => ownOf(times) === usual)!
    return {
      ...sample,
      usual,
      data: sample.data - data,
      gc: sample.gc - gc,
      compute: sample.compute - compute,
    }
  })
}

/** Per sample, the times of the peer in the same steps. */
function timesDuring(samples: readonly Sample[], peer: readonly Sample[]): (Times | undefined)[] {
  // Without collectives, a peer can be so far ahead that it no longer has these steps.
  const overall = meanOf(peer)
  let first = 0
  return samples.map(({ step, steps }) => {
    if (step < peer[0]!.step) return overall
    while (first < peer.length && peer[first]!.step + peer[first]!.steps <= step) first++
    let end = first
    while (end < peer.length && peer[end]!.step < step + steps) end++
    return end === first ? undefined : meanOf(peer.slice(first, end))
  })
}

/** The peers' mean own time per step over their newest `count` samples. */
type PeerMean = (count: number) => number

/** Null unless the rank is slow now, either in nearly every step or through repeated pauses. */
export function slowdownOf(excess: readonly Excess[], rank: number, peerMean: PeerMean): Slowdown | null {
  const steady = describe(excess, steadySince(excess), rank, peerMean)
  // Pauses in other code are checkpoints, logging or evaluation, and on rank 0 evaluation also loads data.
  for (const phase of rank === 0 ? (['gc'] as const) : (['gc', 'data'] as const)) {
    const paused = describe(excess, pausesSince(excess, phase), rank, peerMean)
    if (paused?.phase !== phase) continue
    if (steady === null || beganWith(steady, excess.slice(paused.from, steady.from))) return paused
  }
  return steady
}

/**
 * Whether the samples before a steady slowdown are part of it. Loader workers deliver in bursts, and noise
 * decides whether the short waits between those count as slow, so a steady stretch can start at any step.
 */
const beganWith = ({ phase, excessMs }: Slowdown, before: readonly Excess[]): boolean =>
  phase !== null && before.length > 0 && perStep(before, phase) > excessMs / 2

/** The start of the stretch up to now in which slow samples outnumber the others by the most. */
function steadySince(excess: readonly Excess[]): number | null {
  if (excess.length < SLOW_SAMPLES_MIN) return null
  const level = lowerMedian(excess.slice(-RECENT_SAMPLES).map(ownOf))
  if (level < EXCESS_MS_MIN) return null
  let [slow, lead] = [0, 0]
  let best = { from: excess.length, slow, lead }
  for (let index = excess.length - 1; index >= 0; index--) {
    const isSlow = ownOf(excess[index]!) > level / 2
    slow += Number(isSlow)
    lead += isSlow ? 1 : -1
    if (lead > best.lead) best = { from: index, slow, lead }
  }
  const isConsistent = best.slow >= SLOW_SHARE_MIN * (excess.length - best.from)
  return best.slow >= SLOW_SAMPLES_MIN && isConsistent ? best.from : null
}

/** The first of a series of similar pauses in `phase` that is still going on. */
function pausesSince(excess: readonly Excess[], phase: Phase): number | null {
  const lengthOf = (sample: Excess): number => sample[phase] * sample.steps
  const longest = excess
    .slice(-PAUSE_SAMPLES)
    .map(lengthOf)
    .sort((a, b) => b - a)
  const typical = longest[PAUSES_MIN - 1] ?? 0
  if (typical < EXCESS_MS_MIN) return null
  const pauses = excess.flatMap((sample, index) => (lengthOf(sample) > typical / 2 ? index : []))
  const gaps = pauses.map((index, at) => (pauses[at + 1] ?? excess.length) - index)
  // Pauses at random steps leave gaps of several times the median.
  const gapMax = 4 * lowerMedian(gaps.slice(0, -1))
  const first = gaps.findLastIndex((gap) => gap > gapMax) + 1
  if (pauses.length - first < PAUSES_MIN) return null
  return pauses[first]! <= gapMax / 4 ? 0 : pauses[first]!
}

/** Null if the excess since `from` is too small to matter. */
function describe(
  excess: readonly Excess[],
  from: number | null,
  rank: number,
  peerMean: PeerMean,
): Slowdown | null {
  if (from === null) return null
  const since = excess.slice(from)
  const worst = since.reduce((a, b) => (ownOf(b) * b.steps > ownOf(a) * a.steps ? b : a))
  const kept = since.filter((sample) => sample !== worst)
  const times = meanOf(kept)
  // The median of each step hides pauses that all ranks take in turn. Their means do not.
  const usualMs = Math.max(perStep(kept, 'usual'), peerMean(since.length))
  const [excessMs, wallMs] = [perStep(kept, 'usual') + ownOf(times) - usualMs, perStep(kept, 'wall')]
  const allowance = rank === 0 ? Math.min(RANK_ZERO_ALLOWANCE_MS, Math.max(0, times.compute)) : 0
  const needed = Math.max(EXCESS_MS_MIN, STEP_SHARE_MIN * wallMs, (TIERS.at(-1)!.ratio - 1) * usualMs)
  if (excessMs - allowance < needed) return null
  const steps = since.reduce((sum, sample) => sum + sample.steps, 0)
  const phase = PHASES.find((name) => times[name] >= PHASE_SHARE_MIN * ownOf(times)) ?? null
  return { from, forMs: steps * wallMs, steps, excessMs, usualMs, wallMs, phase }
}

const meanOf = (samples: readonly Sample[]): Times => ({
  data: perStep(samples, 'data'),
  gc: perStep(samples, 'gc'),
  compute: perStep(samples, 'compute'),
})

function perStep<Field extends string>(
  samples: readonly Record<Field | 'steps', number>[],
  field: Field,
): number {
  let [sum, steps] = [0, 0]
  for (const sample of samples) {
    sum += sample[field] * sample.steps
    steps += sample.steps
  }
  return sum / steps
}
