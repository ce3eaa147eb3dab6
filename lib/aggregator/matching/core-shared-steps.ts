/**
 * Keeps the calls without a step of a process and its children apart, since they log for one rank. Pure.
 *
 * A name that only one of them logs keeps its steps. A call with any other name goes after the last step
 * that one of its names has (docs/contributing/merging.md#child-processes).
 */
import { valueAt } from '../../base/assert.ts'
import { Placement, placementOf } from '../../record/call-mark.ts'
import { NO_ROW } from '../../state/calls/call-logs.ts'
import type { PayloadCall, ValuesCall } from '../../state/calls/marked-calls.ts'
import type { Member } from '../../state/model.ts'
import type { Batch } from '../../wire/index.ts'

/** The highest step of one name. */
interface Top {
  step: number
  member: Member
  /** The step that `member` had counted for it; null if the script passed it. */
  counted: number | null
  isShared: boolean
}

/** A process and its children. */
interface Group {
  /** The first of them to send a batch. */
  first: Member
  /** The highest step of each layout of the parent. Until a child logs, no name is looked up. */
  layouts: Map<number, number>
  /** Null until a child logs. */
  tops: Map<string, Top> | null
  /** The last call of each process, if it was moved. */
  moves: Map<Member, { from: number; to: number }>
}

type NamesOf = (member: Member, layout: number) => readonly string[] | undefined

/** A pool process or a companion has a rank of its own, and a standby journal repeats its parent's calls. */
export const mayShareRank = (member: Member): boolean =>
  member.rank?.isPool === false && !member.isInherited && !member.isStandby && !member.isCompanion

const parentOf = (member: Member): string =>
  (member.isChild ? member.unpack().origin.parent : undefined) ?? member.instance

export class SharedSteps {
  /** By the instance of the parent. */
  readonly #groups = new Map<string, Group>()
  readonly #namesOf: NamesOf

  constructor(namesOf: NamesOf) {
    this.#namesOf = namesOf
  }

  /**
   * Call it when a batch arrives. Returns whether its marked calls must go through `place`.
   *
   * @param isMatched They go through `place` in any case, once they are matched with other ranks.
   */
  see(member: Member, { groups }: Batch, isMatched: boolean): boolean {
    const group = this.#groupOf(member)
    if (member.isChild) group.tops ??= this.#topsOf(group)
    const isPlaced = isMatched || group.tops !== null
    for (const { layout, count, steps, marks } of groups) {
      let top = -1
      for (let i = 0; i < count; i++)
        if (!isPlaced || marks === null || marks[i] === 0) top = Math.max(top, valueAt(steps, i))
      if (top >= 0) this.#take(group, member, layout, top)
    }
    return isPlaced
  }

  /** Returns the step at which to store a call that would otherwise be stored at `step`. */
  place(member: Member, call: ValuesCall | PayloadCall, step: number): number {
    const group = this.#groupOf(member)
    const { tops, moves } = group
    if (step === NO_ROW) return step
    if (tops === null) {
      if (call.type === 'values') this.#take(group, member, call.group.layout, step)
      return step
    }
    const placement = placementOf(call.mark)
    const move = moves.get(member)
    const follows = placement === Placement.attached || placement === Placement.continued
    let to = follows && move?.from === step ? move.to : step
    if (placement === Placement.continued) return to
    const names = call.type === 'values' ? this.#namesOf(member, call.group.layout) : call.name && [call.name]
    if (!names) return to
    for (const name of names) to = Math.max(to, firstFree(tops.get(name), member, step))
    to = Math.min(to, Number.MAX_SAFE_INTEGER)
    // Its process does not know of the move, and may count up to that step in any of these names.
    for (const name of names) raise(tops, name, { step: to, member, counted: step, isShared: to !== step })
    if (to !== step) moves.set(member, { from: step, to })
    else moves.delete(member)
    return to
  }

  /** Frees what belongs to archived launches. */
  sweep(): void {
    for (const [parent, { first }] of this.#groups) if (first.archive !== null) this.#groups.delete(parent)
  }

  #groupOf(member: Member): Group {
    const parent = parentOf(member)
    let group = this.#groups.get(parent)
    if (group === undefined) {
      group = { first: member, layouts: new Map(), tops: null, moves: new Map() }
      this.#groups.set(parent, group)
      // An earlier aggregator may have stored values of its children.
      if (membersWith(member).some(({ isChild }) => isChild)) group.tops = this.#topsOf(group)
    }
    return group
  }

  #take({ tops, layouts }: Group, member: Member, layout: number, step: number): void {
    if (tops === null) layouts.set(layout, Math.max(step, layouts.get(layout) ?? -1))
    else takeNames(tops, member, this.#namesOf(member, layout) ?? [], step)
  }

  /** From the state, and from the parent's batches that it has yet to apply. */
  #topsOf({ first, layouts }: Group): Map<string, Top> {
    const tops = new Map<string, Top>()
    const stored = membersWith(first).flatMap((member) =>
      Array.from(member.unpack().tracks.values(), ({ shape, steps }) => ({
        member,
        names: shape.metrics.map(({ name }) => name),
        step: steps.top,
      })),
    )
    for (const { member, names, step } of stored) takeNames(tops, member, names, step)
    for (const { member, names, step } of stored)
      if (names.some((name) => tops.get(name)?.isShared)) takeNames(tops, member, names, step, true)
    for (const [layout, step] of layouts) takeNames(tops, first, this.#namesOf(first, layout) ?? [], step)
    return tops
  }
}

function membersWith(member: Member): Member[] {
  const parent = parentOf(member)
  const lives = member.rank?.lives ?? []
  return lives.filter((life) => life.archive === null && mayShareRank(life) && parentOf(life) === parent)
}

/** A process that counts a step twice, as wandb does with `commit=False`, means to replace its value. */
function firstFree(top: Top | undefined, member: Member, counted: number): number {
  if (top === undefined || (top.member === member && !top.isShared)) return 0
  return top.member === member && top.counted === counted ? top.step : top.step + 1
}

function takeNames(
  tops: Map<string, Top>,
  member: Member,
  names: readonly string[],
  step: number,
  isShared = false,
): void {
  for (const name of names) raise(tops, name, { step, member, counted: null, isShared })
}

function raise(tops: Map<string, Top>, name: string, next: Top): void {
  const known = tops.get(name) ?? next
  const higher = next.step >= known.step ? next : known
  higher.isShared = known.isShared || next.isShared || known.member !== next.member
  tops.set(name, higher)
}
