/**
 * What a rewind to a state keeps of the values that came after it: the evaluations of weights that survive
 * (docs/contributing/merging.md#evaluations).
 */
import { present } from '../../base/assert.ts'
import { greatest, least } from '../../base/extremes.ts'
import { precedes } from '../../state/membership/launches.ts'
import { firstOf, launchOf, type Family, type Launch, type Member, type Stretch } from '../../state/model.ts'
import { axesOf, isAutomatic } from '../../state/rewinds/axes.ts'
import { beganAt } from '../../state/rewinds/deferred-loads.ts'
import type { Retrained } from '../../state/rewinds/retraining.ts'
import type { StepSet } from '../../state/steps.ts'
import type { Timed } from './core-cut.ts'
import type { Interval } from './core-interval.ts'
import type { Reading } from './core-kept.ts'
import { stretchesOf, type Named, type Scope } from './core-scope.ts'
import { readIntervals } from './intervals.ts'
import { limitsAt } from './scan.ts'

type Limit = (stretch: Stretch) => number

/** Records of one process that may be evaluations. */
interface Window {
  has: (seq: number, time: number) => boolean
  /** When it ends, by the aggregator's clock. */
  until: number
  /** Of its histograms and media after this seq, only the first step of each name counts. */
  certainUpTo: number
  /** … and only below this step. */
  namedBelow: number
  /** It must not replace a value of the surviving training. */
  yields: boolean
  /** Its weights are not known, so only its steps tell which checkpoints it has scored. */
  isBounded: boolean
}

interface SurvivingAxis {
  /** Before the cut. */
  reach: number
  /** The last surviving step of each of its families, and the highest of those. */
  tops: Map<Family, number>
  last: number
}

export class Evaluations {
  /** The launches in which any survive. `limitsOf` and `namedOf` add to it. */
  readonly launches = new Set<Launch>()
  until = 0
  readonly #scope: Scope
  readonly #reading: Reading
  readonly #trained: ReadonlyMap<Family, Limit>
  readonly #windows = new Map<Member, Window[]>()
  /** While the savers waited, for the ranks that took no state. */
  #meanwhile = { from: Infinity, to: -Infinity, lastStep: -1 }
  #limits: ReadonlyMap<Stretch, number> = new Map()
  #axes: SurvivingAxis[] | undefined

  /** @param trained What the checkpoint keeps of each family without them. */
  constructor(scope: Scope, reading: Reading, trained: ReadonlyMap<Family, Limit>) {
    this.#scope = scope
    this.#reading = reading
    this.#trained = trained
  }

  *read(retrained: Retrained | undefined): Generator<void> {
    const [scope, reading] = [this.#scope, this.#reading]
    const { saved, loaded, unknown, until } = yield* readIntervals(scope, reading, retrained)
    this.until = until
    // One rank's load changes the weights of all.
    const loadedAt = least(saved.map(({ next }) => next.time))
    for (const one of saved) this.#add(one, { yields: false, isBounded: false }, loadedAt)
    for (const one of loaded) this.#add(one, { yields: true, isBounded: false })
    for (const one of unknown) this.#add(one, { yields: true, isBounded: true })
    const whole = {
      has: () => true,
      until: Infinity,
      certainUpTo: Infinity,
      namedBelow: Infinity,
      yields: true,
      isBounded: true,
    }
    for (const { members } of evaluationJobs(scope, reading.launch))
      for (const member of members) this.#windows.set(member, [whole])
    for (const { facts, end, update } of saved.filter((one) => reading.savers.has(one.facts.member))) {
      const { start, nextStep } = facts
      if (nextStep < Infinity || end === update)
        this.#meanwhile = { from: start.time, to: Math.min(end.time, loadedAt), lastStep: nextStep }
    }
    const isAfter = (member: Member, _: number, seq: number, time: number): boolean =>
      this.#windowAt(member, seq, time) === undefined && !this.#isMeanwhile(member, time)
    const families = scope.families.filter((one) => !isAutomatic(one))
    this.#limits = yield* limitsAt(scope, { from: reading.from, isAfter, launches: [] }, families)
  }

  /** The last step that survives of each stretch. */
  limitsOf({ family, stretches }: Timed): Limit {
    const trained = present(this.#trained.get(family), 'a cut has limits for each family')
    const limits = new Map<Stretch, number>()
    /** By launch and step: when the evaluation ended. */
    const rows = new Map<Launch, Map<number, number>>()
    const hasRow = this.#rowsOf(family)
    const isSavers = stretches.some(({ member }) => this.#reading.savers.has(member))
    for (const stretch of stretches) {
      const { member, steps, firstSeq } = stretch
      const [kept, read] = [trained(stretch), this.#limits.get(stretch) ?? -1]
      if (steps.ceiling(kept + 1) > Math.min(read, steps.top)) continue
      const window = this.#windowAt(member, firstSeq, Infinity)
      let limit = window?.isBounded === true ? Math.min(read, this.#bound(steps.top, family)) : read
      if (!this.#windows.has(member)) limit = isSavers ? -1 : Math.min(limit, this.#meanwhile.lastStep)
      const launch = launchOf(member)
      const own = rows.get(launch) ?? new Map<number, number>()
      const until = (window ?? this.#windows.get(member)?.[0])?.until ?? this.#meanwhile.to
      rows.set(launch, own)
      for (const step of steps.from(kept + 1)) {
        if (step > limit || (window?.yields === true && hasRow(step))) break
        limits.set(stretch, step)
        own.set(step, Math.max(until, own.get(step) ?? until))
        this.launches.add(launch)
      }
    }
    return (stretch) => {
      const { member, steps, firstSeq } = stretch
      let limit = limits.get(stretch) ?? trained(stretch)
      // A rank that has not saved or loaded that state keeps its part of the rows.
      const shared = this.#windowAt(member, firstSeq, Infinity) ? undefined : rows.get(launchOf(member))
      const isShared = (step: number): boolean => beganAt(stretch) < (shared?.get(step) ?? -Infinity)
      while (limit < steps.top && isShared(steps.ceiling(limit + 1))) limit = steps.ceiling(limit + 1)
      return limit
    }
  }

  /**
   * Those of the histograms or media of one name that are evaluations.
   *
   * @param trained Those that the checkpoint keeps anyway.
   */
  namedOf(all: readonly Named[], trained: ReadonlySet<Named>): Set<Named> {
    const taken = new Set(trained.values().map(({ step }) => step))
    const top = greatest(all.filter(({ member }) => this.#isBounded(member)).map(({ step }) => step))
    const isSavers = all.some(({ member }) => this.#reading.savers.has(member))
    const firstSteps = new Map<Window, number>()
    const own = all.filter(({ member, seq, time, step }) => {
      const window = this.#windowAt(member, seq, time)
      if (window === undefined)
        return !isSavers && this.#isMeanwhile(member, time) && step <= this.#meanwhile.lastStep
      if (window.isBounded && step > this.#bound(top)) return false
      const first = firstSteps.get(window) ?? step
      firstSteps.set(window, first)
      const isCertain = seq <= window.certainUpTo || (step === first && step < window.namedBelow)
      if (isCertain && !window.yields) taken.add(step)
      return isCertain && !(window.yields && taken.has(step))
    })
    const rowOf = ({ member, step }: Named): string => `${launchOf(member).order} ${step}`
    const rows = new Set(own.map(rowOf))
    const sources = new Set(own.map(({ member }) => member))
    for (const member of sources) this.launches.add(launchOf(member))
    return new Set([...own, ...all.filter((one) => !sources.has(one.member) && rows.has(rowOf(one)))])
  }

  #add(interval: Interval, more: Pick<Window, 'yields' | 'isBounded'>, latest = Infinity): void {
    const { facts, end, update, certainUpTo } = interval
    const { member, start } = facts
    // A new attempt replaces what it logs again, but a fork might not.
    const namedBelow = facts.retrained?.length
      ? Infinity
      : (end.step ?? (certainUpTo > start.seq ? Infinity : facts.nextStep))
    // A value that a GPU was still computing is written later, with the time of its call.
    const has = (seq: number, time: number): boolean =>
      seq > start.seq &&
      time <= latest &&
      (seq < end.seq || (end === update && time < end.time && seq < interval.next.seq))
    this.#windows.set(member, [
      ...(this.#windows.get(member) ?? []),
      { ...more, has, until: Math.min(end.time, latest), certainUpTo, namedBelow },
    ])
  }

  #windowAt(member: Member, seq: number, time: number): Window | undefined {
    return this.#windows.get(member)?.find(({ has }) => has(seq, time))
  }

  #isBounded(member: Member): boolean {
    return this.#windows.get(member)?.some(({ isBounded }) => isBounded) === true
  }

  #isMeanwhile(member: Member, time: number): boolean {
    const { from, to } = this.#meanwhile
    const { launch } = this.#reading
    return (
      member.launch === launch &&
      launch.kind !== 'pool' &&
      !this.#windows.has(member) &&
      from <= time &&
      time < to
    )
  }

  /** The stretches of the surviving training and of its own evaluations, each with its last step. */
  #survivors(family: Family): { steps: StepSet; limit: number }[] {
    const { launch, limitThen } = this.#reading
    const trained = this.#trained.get(family)
    return stretchesOf(family, (one) => !precedes(launch, one)).map((one) => {
      const { member, firstSeq } = one
      const isOfSaver =
        this.#windows.has(member) && this.#windowAt(member, firstSeq, Infinity)?.yields !== true
      const evaluated = (isOfSaver ? this.#limits.get(one) : undefined) ?? -1
      const limit = member.launch === launch ? Math.max(trained?.(one) ?? Infinity, evaluated) : Infinity
      return { steps: one.steps, limit: Math.min(limit, limitThen(family, one.member, one.pass)) }
    })
  }

  #rowsOf(family: Family): (step: number) => boolean {
    const known = new Map<number, boolean>()
    let survivors: { steps: StepSet; limit: number }[] | undefined
    return (step) => {
      survivors ??= this.#survivors(family)
      const hasRow = known.get(step) ?? survivors.some(({ steps, limit }) => step <= limit && steps.has(step))
      known.set(step, hasRow)
      return hasRow
    }
  }

  /** The step of the checkpoint, on the slowest axis that has reached the `top` of a series of scores. */
  #bound(top: number, family?: Family): number {
    const axes = (this.#axes ??= this.#survivingAxes())
    const own = axes.find(({ tops }) => family !== undefined && (tops.get(family) ?? -1) >= 0)
    const { tops, last } = own ?? axes.find(({ reach }) => reach >= top) ?? axes.at(-1) ?? { last: -1 }
    // A checkpoint is named after its last step or the next one.
    return family !== undefined && tops?.get(family) === last ? last : last + 1
  }

  #survivingAxes(): SurvivingAxis[] {
    const { families, limitOf } = this.#scope
    const topOf = (family: Family): number =>
      greatest(
        this.#survivors(family).map(({ steps, limit }) => steps.floor(limit)),
        -1,
      )
    const { own } = axesOf(
      families.filter(({ role }) => role === this.#reading.launch.role),
      (one, member, pass) => (this.#isBounded(member) ? -1 : limitOf(one, member, pass)),
    )
    return own
      .map((axis) => ({ reach: axis.reach, tops: new Map(axis.families.map((one) => [one, topOf(one)])) }))
      .map((axis) => ({ ...axis, last: greatest(axis.tops.values()) }))
      .filter(({ last }) => last >= 0)
  }
}

/** The later launches that show no sign of training, and have not said which weights they had. */
function evaluationJobs(
  { state: { timeline }, families, reaches, launch: own }: Scope,
  saved: Launch,
): Launch[] {
  const automatic = families.filter(isAutomatic).flatMap(({ shapes }) => shapes)
  return timeline.launches
    .of({ name: saved.role })
    .filter((launch) => precedes(saved, launch) && launch !== own && reaches(firstOf(launch), 0))
    .filter((launch) => !timeline.candidates.hasCalled(launch) && !timeline.rewinds.has(launch))
    .filter((launch) => !automatic.some(({ launches }) => launches.has(launch)))
}
