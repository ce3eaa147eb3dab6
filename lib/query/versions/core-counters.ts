/**
 * Finds the step counters of the launch that saved a version, and where each stood at that moment. Pure.
 * The rule is in docs/contributing/merging.md#metrics-of-a-version.
 */
import { greatest, least } from '../../base/extremes.ts'
import { correctedTime, type Moment } from '../../state/metadata/saved-steps.ts'
import { launchOf, rankOf, type Family, type Member, type Stretch } from '../../state/model.ts'
import { axesOf, isAutomatic } from '../../state/rewinds/axes.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import { stretchesOf } from '../rewind/core-scope.ts'

/** Steps within this factor may count the same thing: validation can lag, and ranks and clocks differ. */
export const SLACK = 2

export interface Counter {
  families: Family[]
  /** Its highest step so far. */
  top: number
  /** It has only the metrics that rankzero logs itself. */
  isAutomatic: boolean
}

/** Slowest first. */
export function countersOf(families: Iterable<Family>, { member }: Moment): Counter[] {
  const { own, automatic } = axesOf(families, (_, one) => (one.launch === member.launch ? Infinity : -1))
  const counters: Counter[] = []
  let reach = -Infinity
  for (const axis of [...own, ...(automatic ? [automatic] : [])].sort((a, b) => a.top - b.top)) {
    const last = axis.top < SLACK * reach ? counters.pop() : undefined
    counters.push({
      families: [...(last?.families ?? []), ...axis.families],
      top: axis.top,
      isAutomatic: axis === automatic && last === undefined,
    })
    reach = Math.max(reach, axis.reach)
  }
  return counters
}

export const passAt = (member: Member, moment: Moment): number =>
  member === moment.member
    ? passOf(member, moment.seq)
    : member.turns.findLastIndex(({ time }) => time <= correctedTime(moment)) + 1

/** The steps of some families in the pass of a save, as the saver logged them, or else the lowest rank. */
export class Trace {
  readonly member: Member | undefined
  readonly families: readonly Family[]
  readonly #stretches: Stretch[]

  constructor(families: readonly Family[], save: Moment) {
    const all = families
      .flatMap((family) => stretchesOf(family, (launch) => launch === launchOf(save.member)))
      .filter(({ member, pass }) => pass === passAt(member, save))
    const order = ({ member }: Stretch): number => (member === save.member ? -1 : rankOf(member).rank)
    const first = least(all.map(order))
    this.member = all.find((one) => order(one) === first)?.member
    this.families = families
    this.#stretches = all.filter(({ member }) => member === this.member)
  }

  /** -1 if there is none. */
  floor(step: number): number {
    return greatest(
      this.#stretches.map(({ steps }) => steps.floor(step)),
      -1,
    )
  }

  get length(): number {
    return this.#stretches.reduce((sum, { steps }) => sum + steps.countBetween(-1, steps.top), 0)
  }

  /** Infinity if there is none. */
  ceiling(step: number): number {
    return least(this.#stretches.map(({ steps }) => steps.ceiling(step)))
  }

  /**
   * The last step for which `isBefore` holds, or -1.
   *
   * @param guess Tried first, because each test reads the ledger.
   */
  lastStep(isBefore: (step: number) => boolean, guess: number): number {
    let [low, high] = [-1, this.floor(Infinity)]
    const guesses = [guess, guess + 1, guess - 1, high]
    while (low < high) {
      const wanted = guesses.shift() ?? Math.ceil((low + high) / 2)
      const step = Math.max(this.floor(Math.min(wanted, high)), this.ceiling(low + 1))
      if (isBefore(step)) low = step
      else high = this.floor(step - 1)
    }
    return low
  }
}

/** The script's most frequent metrics, which show that training goes on. Automatic ones are written late. */
export function trainingOf({ families }: Counter, save: Moment): Trace {
  const lengths = families.map((family) => (isAutomatic(family) ? 0 : new Trace([family], save).length))
  const most = greatest(lengths)
  return new Trace(
    families.filter((_, at) => SLACK * (lengths[at] ?? 0) > most),
    save,
  )
}

/** A counter at the moment of a save. `position` is -1 before its first value. */
export interface Standing {
  counter: Counter
  trace: Trace
  position: number
}

/** The counter that stood nearest to a version's step; undefined if the step is far beyond all. */
export function counterOfStep(standings: readonly Standing[], step: number): Standing | undefined {
  const reachOf = ({ trace, position }: Standing): number => {
    const next = trace.ceiling(position + 1)
    return 1 + (next < Infinity ? next : 2 * position - Math.max(0, trace.floor(position - 1)))
  }
  const distanceOf = ({ trace, position }: Standing): number =>
    Math.abs(Math.log((step + 1) / ((position < 0 ? trace.ceiling(0) : position) + 1)))
  const own = standings.filter(({ counter, trace }) => !counter.isAutomatic && trace.member !== undefined)
  const reached = own.filter((one) => step <= reachOf(one))
  const near = reached.length > 0 ? reached : own.filter((one) => step <= SLACK * reachOf(one))
  return near.toSorted((a, b) => distanceOf(a) - distanceOf(b))[0]
}
