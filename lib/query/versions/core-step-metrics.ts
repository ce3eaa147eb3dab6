/**
 * Chooses the values that describe an artifact version, among all that were logged at its step. Pure.
 *
 * Usually each rank logs a metric once per step. A run that restarts or calls `resume()` can pass a step
 * several times with different weights. Each restart begins a new pass, and a version gets the values of the
 * pass that saved it. If it stays unclear which value is meant, the version gets none, so retention keeps it.
 */
import { precedes } from '../../state/membership/launches.ts'
import { isChild } from '../../state/membership/members.ts'
import type { Launch, Member, Rank } from '../../state/model.ts'
import { correctedTime, type Moment, type Rewind, type Save } from '../../state/metadata/saved-steps.ts'

/** One call of `log()`. */
export interface Logged extends Moment {
  weight: number
  /** By column of its shape. */
  values: Float64Array
}

/** The launch of a role that saved a version, or that was its newest when another role did. */
export function launchAt(launches: readonly Launch[], { by, at }: Save): Launch | undefined {
  return launches.find((launch) => launch === by?.member.launch)
    ?? launches.findLast(({ started }) => started < (by === undefined ? at : correctedTime(by)))
}

/** Negative if `a` came first. Clocks can be wrong, so they decide only what has no recorded order. */
export function compare(a: Moment, b: Moment): number {
  if (a.member === b.member) return a.seq - b.seq
  const [first, second] = [a.member.launch, b.member.launch]
  if (first !== null && first.role === second?.role) {
    if (precedes(first, second)) return -1
    if (precedes(second, first)) return 1
    // A rank that starts late is in the first pass of its launch, even if another rank has saved by then.
    if (first === second && joinsLaunch(a) !== joinsLaunch(b)) return joinsLaunch(a) ? -1 : 1
  }
  return correctedTime(a) - correctedTime(b)
}

const joinsLaunch = ({ member, seq }: Moment): boolean => seq === 0 && isFirstOfRank(member)

const isFirstOfRank = (member: Member): boolean => member.launch?.kind === 'ranks'
  && member.rank?.lives.find((life) => life.launch === member.launch && !isChild(life)) === member

/** The ranks of a launch rewind together, so the saver's own call shows whether that was before its save. */
function counterpart(start: Rewind, saver: Member, rewinds: readonly Rewind[]): Rewind {
  const { member, seq, step } = start
  if (seq === 0 || member.launch !== saver.launch || ![member, saver].every(isFirstOfRank)) return start
  const callsOf = (caller: Member): Rewind[] =>
    rewinds.filter((rewind) => rewind.member === caller && rewind.step === step)
  return callsOf(saver)[callsOf(member).indexOf(start)] ?? start
}

/** The passes of one rank over one step, as seen from one version. */
export class Passes {
  /** What begins each pass. The start of a process counts as a rewind to the step itself. */
  readonly #starts: Rewind[]
  readonly #step: number
  readonly #own: number
  /** The passes in which versions of the same name and step were saved. */
  readonly #taken: number[]
  /** The place of the version among those of its own pass, and their number. */
  readonly #place: number
  readonly #count: number

  /** `siblings`: all versions of that name and step, in order, including `save`. */
  constructor(rank: Rank, rewinds: readonly Rewind[], step: number, save: Save, siblings: readonly Save[]) {
    this.#step = step
    this.#starts = [
      ...rank.lives.filter((member) => !isChild(member))
        .map((member) => ({ member, seq: 0, time: member.startedAt, step })),
      ...rewinds.filter((rewind) => rewind.member.rank === rank && rewind.step <= step),
    ].sort(compare)
    const passOf = ({ by, at }: Save): number => this.#starts.filter((start) =>
      by === undefined ? start.time < at : compare(counterpart(start, by.member, rewinds), by) < 0).length
    this.#own = passOf(save)
    this.#taken = siblings.map(passOf)
    const together = siblings.filter((_, i) => this.#taken[i] === this.#own)
    this.#place = together.indexOf(save)
    this.#count = together.length
  }

  /** The record of the version's own pass. Undefined if there is none, null if several could be meant. */
  own(records: readonly Logged[]): Logged | null | undefined {
    const own = this.#inPass(records, this.#own)
    if (own.length <= 1 || this.#place === this.#count - 1) return own.at(-1)
    return own.length === this.#count ? own[this.#place] : null
  }

  /** The record of a neighboring pass, as when a job saves, is requeued, and then validates. */
  borrowed(records: readonly Logged[]): Logged | undefined {
    for (const direction of [1, -1]) {
      for (let pass = this.#own + direction; pass >= 0 && pass <= this.#starts.length; pass += direction) {
        const isRetrained = this.#starts[direction > 0 ? pass - 1 : pass]!.step < this.#step
        if (isRetrained || this.#taken.includes(pass)) break
        const found = this.#inPass(records, pass).at(-1)
        if (found !== undefined) return found
      }
    }
    return undefined
  }

  #inPass(records: readonly Logged[], pass: number): Logged[] {
    return records.filter((record) =>
      pass === this.#starts.filter((start) => compare(start, record) < 0).length)
  }
}
