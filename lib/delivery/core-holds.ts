/**
 * Decides which closed rows wait for a slow rank before backends get them (docs/reference/rows.md). Pure.
 *
 * The ranks that are awaited, and for how long, are those of W&B's frontier (core-progress.ts).
 */
import { greatest } from '../base/extremes.ts'
import type { State } from '../state/index.ts'
import { familiesIn } from '../state/metric-ranges.ts'
import type { Family, Member } from '../state/model.ts'
import { heldSteps, releaseOf } from '../state/rows/held-rows.ts'
import { groupsOf } from '../state/rows/seal.ts'
import { StepSet } from '../state/steps.ts'
import type { NoteDraft, SealBody } from '../state/types.ts'
import { Progress } from './core-progress.ts'
import { FRONTIER_HOLD_MS, FRONTIER_LOOK_MS, HELD_ROWS_MAX, RELEASE_PAUSE_MS } from './limits.ts'

/** Whether a row lacks an awaited rank that has logged no step above `passedAt` in any metric. */
type IsWaiting = (step: number, passedAt: number) => boolean

export class Holds {
  readonly #state: State
  readonly #progress = new Progress()
  /** The `firstAt` of each family when backends last got a row of it. Its ranks are known from then on. */
  readonly #known = new WeakMap<Family, number>()
  #lookedAt = -Infinity
  #releasedAt = -Infinity

  constructor(state: State) {
    this.#state = state
  }

  /** As `State.decide`, with held seals and releases. */
  decide(now: number): NoteDraft[] {
    const state = this.#state
    const drafts = state.decide(now)
    if (now - this.#lookedAt >= FRONTIER_LOOK_MS) {
      this.#lookedAt = now
      this.#progress.look(state, now)
    }
    // Retrained steps that have waited for a total go before the new ones.
    const amendsFirst = state.rates.all.size > 0 && drafts.some(({ kind }) => kind === 'amend')
    const released =
      state.timeline.awaitsCut || amendsFirst ? new Map<Family, StepSet>() : this.#released(now)
    const notes = drafts.flatMap((draft) =>
      draft.kind === 'seal' ? this.#split(draft.body as SealBody, released, now) : draft,
    )
    return [...releaseOf(released, now), ...notes]
  }

  /** The complete rows at the start of each family's held ones. */
  #released(now: number): Map<Family, StepSet> {
    const released = new Map<Family, StepSet>()
    if (now - this.#releasedAt < RELEASE_PAUSE_MS) return released
    const families = [...this.#state.inside().metrics.families].filter(({ held }) => held !== undefined)
    const rows = families.reduce((sum, { held, metrics }) => sum + (held?.size ?? 0) * metrics.length, 0)
    for (const family of families) {
      const [isWaiting, steps] = [this.#waitOf(family), new StepSet()]
      for (const step of heldSteps(family)) {
        const { passedAt = step, since = now } = family.held?.get(step) ?? {}
        if (rows <= HELD_ROWS_MAX && now - since < FRONTIER_HOLD_MS && isWaiting(step, passedAt)) break
        steps.add(step)
      }
      if (steps.top < 0) continue
      released.set(family, steps)
      this.#known.set(family, family.firstAt)
      this.#releasedAt = now
    }
    return released
  }

  #split(body: SealBody, released: ReadonlyMap<Family, StepSet>, now: number): NoteDraft[] {
    const { options } = this.#state
    // A rank's last step may count batches while the row's counts epochs. It has passed the row once it is
    // beyond where the job was at the row's first value.
    const heldFor = this.#progress.topAt(now - options.sealAfterMs + FRONTIER_LOOK_MS)
    const [sent, held] = [new Map<Family, StepSet>(), new Map<Family, StepSet>()]
    for (const group of body.groups) {
      const steps = StepSet.of(group.steps)
      for (const family of familiesIn(this.#state.inside().metrics, group.metrics)) {
        const from = this.#firstHeld(family, steps, body, heldFor, released.get(family)?.top ?? -1)
        if (from > steps.ceiling(0)) this.#known.set(family, family.firstAt)
        if (from > steps.top) sent.set(family, steps)
        else
          for (const step of steps.from(0)) {
            const rows = step < from ? sent : held
            rows
              .set(family, rows.get(family) ?? new StepSet())
              .get(family)
              ?.add(step)
          }
      }
    }
    const noteOf = (one: SealBody): NoteDraft => ({ type: 'note', at: now, kind: 'seal', body: one })
    if (held.size === 0) return [noteOf(body)]
    const bodies = [
      { by: body.by, groups: groupsOf(sent) },
      { by: body.by, groups: groupsOf(held), heldFor },
    ]
    return bodies.filter(({ groups }) => groups.length > 0).map(noteOf)
  }

  /** Rows go to backends in order, so all from this step on are held. */
  #firstHeld(family: Family, steps: StepSet, { by }: SealBody, heldFor: number, releasedTop: number): number {
    let first = Infinity
    for (const step of family.held?.keys() ?? []) if (step > releasedTop) first = Math.min(first, step)
    const isComplete = by === 'progress' && this.#known.get(family) === family.firstAt
    if (isComplete) return Math.min(first, this.#state.rates.axisUnknownFrom(family))
    const isWaiting = this.#waitOf(family)
    for (const step of steps.from(0))
      if (step > first || isWaiting(step, Math.max(step, heldFor))) return step
    return first
  }

  #waitOf(family: Family): IsWaiting {
    const isNew = this.#known.get(family) !== family.firstAt
    const ranks = this.#progress.awaited.flatMap(({ member, step: last }) => {
      if (member.rank?.current !== member || member.rank.role.name !== family.role) return []
      const reached = reachedBy(member, family)
      return reached === null && !isNew ? [] : { last, reached: reached ?? -1 }
    })
    const lacksX = this.#state.rates.axisUnknownFrom(family)
    return (step, passedAt) =>
      step >= lacksX || ranks.some(({ last, reached }) => reached < step && last <= passedAt)
  }
}

/** The highest step that a process has logged in a family; null if it does not log it. */
function reachedBy(member: Member, { shapes }: Family): number | null {
  const { tracks } = member.unpack()
  const steps = shapes.flatMap((shape) => tracks.get(shape)?.progress ?? [])
  return steps.length === 0 ? null : greatest(steps)
}
