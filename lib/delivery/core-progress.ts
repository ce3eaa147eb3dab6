/** The step that the ranks of a job have moved past, and the ranks that rows wait for. Pure. */
import type { Frontier } from '../backend/port.ts'
import { greatest, least } from '../base/extremes.ts'
import type { State } from '../state/index.ts'
import type { Family, Member, Track } from '../state/model.ts'
import { AUTOMATIC } from '../state/rewinds/axes.ts'
import { FRONTIER_HOLD_MS, FRONTIER_LEAD_STEPS } from './limits.ts'

interface RankProgress {
  member: Member
  /** Of the metrics that the script logs itself. */
  tracks: Track[]
  /** The highest step of those, and of the automatic metrics; -1 if there is none. */
  step: number
  automaticStep: number
  /** When `step` last changed (ms). */
  movedAt: number
  /** Pool processes and side roles may be on any step scale, so nothing waits for them. */
  isMain: boolean
}

const highest = (tracks: readonly Track[]): number =>
  greatest(
    tracks.map(({ progress }) => progress),
    -1,
  )

const familiesOf = (tracks: readonly Track[]): Family[] => tracks.flatMap(({ shape }) => shape.families)

export class Progress {
  /** The ranks that steps wait for, as of the last look. */
  awaited: readonly Pick<RankProgress, 'member' | 'step'>[] = []
  #ranks = new Map<Member, RankProgress>()
  #isAutomaticAhead = false
  #top = 0
  /** The highest step of each look within FRONTIER_HOLD_MS, and of the last one before. */
  readonly #tops: { at: number; step: number }[] = []

  /** @param now Monotonic time in ms. */
  look(state: State, now: number): Frontier {
    this.#update(state, now)
    const all = [...this.#ranks.values()]
    const main = all.filter(({ isMain, step }) => isMain && step >= 0)
    const logging = main.length > 0 ? main : all
    const top = greatest(
      logging.map(({ step }) => step),
      // The ranks may exit long before the run ends.
      all.length === 0 ? this.#top : 0,
    )
    this.#top = top
    const awaited = awaitedOf(main, top).filter(({ movedAt }) => now - movedAt < FRONTIER_HOLD_MS)
    this.awaited = awaited
    const slowest = Math.min(top, least(awaited.map(({ step }) => step)))
    const automatic = this.#isAutomaticAhead ? [] : all.map(({ automaticStep }) => automaticStep)
    return {
      step: Math.max(slowest, this.#overdue(greatest(automatic, top), now)),
      ahead: this.#isAutomaticAhead ? [...AUTOMATIC] : [],
    }
  }

  /** The highest step of the last look up to that time, or else of the first one. */
  topAt(time: number): number {
    return (this.#tops.findLast(({ at }) => at <= time) ?? this.#tops[0])?.step ?? 0
  }

  #update({ roster }: State, now: number): void {
    const [before, mainRoles] = [this.#ranks, roster.mainRoles()]
    this.#ranks = new Map()
    for (const role of roster.roles.values()) {
      for (const { current, isPool } of role.ranks.values()) {
        if (current === null) continue
        const all = [...current.unpack().tracks.values()]
        const tracks = all.filter(({ shape }) => !shape.isAutomatic)
        const step = highest(tracks)
        const automaticStep = highest(all.filter(({ shape }) => shape.isAutomatic))
        const isMain = !isPool && mainRoles.includes(role)
        const last = before.get(current)
        // The script has logged a step that its optimizer had long passed, so it counts something slower.
        const isBehind =
          last !== undefined && step > last.step && last.automaticStep > step + FRONTIER_LEAD_STEPS
        this.#isAutomaticAhead ||= isMain && isBehind
        const movedAt = last?.step === step ? last.movedAt : now
        this.#ranks.set(current, { member: current, tracks, step, automaticStep, movedAt, isMain })
      }
    }
  }

  /** The highest step that was reached FRONTIER_HOLD_MS ago. */
  #overdue(step: number, now: number): number {
    const tops = this.#tops
    if (tops.at(-1)?.step !== step) tops.push({ at: now, step })
    const last = tops.findLastIndex(({ at }) => now - at >= FRONTIER_HOLD_MS)
    if (last < 0) return 0
    tops.splice(0, last)
    return tops[0]?.step ?? 0
  }
}

/**
 * The ranks that log the leading metrics, or a metric that the leading rank does not log. Any other rank
 * only joins in now and then, as for a validation, and its last step says nothing about where it is.
 */
function awaitedOf(ranks: readonly RankProgress[], top: number): RankProgress[] {
  const tracks = ranks.find(({ step }) => step === top)?.tracks ?? []
  const ofLeader = new Set(familiesOf(tracks))
  const leading = new Set(familiesOf(tracks.filter(({ progress }) => progress === top)))
  return ranks.filter((rank) =>
    familiesOf(rank.tracks).some((family) => leading.has(family) || !ofLeader.has(family)),
  )
}
