/**
 * Chooses the values that describe an artifact version, among all that were logged at its step. Pure.
 *
 * Usually each rank logs a metric once per step. A run that restarts or calls `resume()` can pass a step
 * several times with different weights. Each restart begins a new pass, and a version gets the values of the
 * pass that saved it. If it stays unclear which value is meant, the version gets none, so retention keeps it.
 */
import { isChild } from '../state/membership/members.ts'
import type { Launch, Member, Rank } from '../state/model.ts'
import type { Rewind, Save } from '../state/metadata/saved-steps.ts'

/** One call of `log()`. */
export interface Logged {
  member: Member
  seq: number
  time: number
  weight: number
  /** By column of its shape. */
  values: Float64Array
}

/** When the earliest process of each launch of fixed ranks started. */
export type LaunchStarts = ReadonlyMap<Launch | null, number>

export function launchStartsOf(members: readonly Member[]): LaunchStarts {
  const starts = new Map<Launch, number>()
  for (const { launch, startedAt } of members) {
    if (launch?.kind === 'ranks') starts.set(launch, Math.min(starts.get(launch) ?? startedAt, startedAt))
  }
  return starts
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
  constructor(
    rank: Rank, rewinds: readonly Rewind[], step: number, save: Save, siblings: readonly Save[],
    launchStarts: LaunchStarts,
  ) {
    this.#step = step
    // A rank that starts late is in the first pass of its launch, even if another rank has saved by then.
    const startOf = ({ launch, startedAt }: Member, at: number): number =>
      (at === 0 ? launchStarts.get(launch) : undefined) ?? startedAt
    this.#starts = [
      ...rank.lives.filter((member) => !isChild(member))
        .map((member, at) => ({ member, seq: 0, time: startOf(member, at), step })),
      ...rewinds.filter((rewind) => rewind.member.rank === rank && rewind.step <= step),
    ].sort((a, b) => a.time - b.time)
    const passOf = ({ at }: Save): number => this.#starts.filter(({ time }) => time < at).length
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
    return records.filter(({ member, seq, time }) => pass === this.#starts.filter((start) =>
      start.member === member ? start.seq < seq : start.time <= time).length)
  }
}
