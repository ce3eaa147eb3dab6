/** Cuts the old tail of each retrained metric (docs/contributing/merging.md#without-a-state). */
import { least } from '../../base/extremes.ts'
import { precedes } from '../../state/membership/launches.ts'
import { launchOf, type Launch, type Member, type Stretch } from '../../state/model.ts'
import { secondStepIn, secondStepOf } from '../../state/rewinds/repeated-steps.ts'
import type { Cut } from '../../state/types.ts'
import { cutOf, timedOf, type Timed } from './core-cut.ts'
import { stretchesOf, type Named, type Scope } from './core-scope.ts'
import { readNamed } from './scan.ts'

export function* cutRetrainedTails(scope: Scope, launch: Launch): Generator<void, Cut> {
  const limits = new Map<Timed, number>()
  for (const family of scope.families) {
    const own = stretchesOf(family, (one) => one === launch)
    const limit = least(
      Map.groupBy(own, ({ member }) => member)
        .values()
        .map(secondStepIn),
    )
    const isLonger = (other: Launch): boolean =>
      precedes(other, launch) &&
      family.shapes.some(({ launches }) => (launches.get(other)?.top ?? -1) > limit)
    const timed = timedOf(family, isLonger)
    if (timed.stretches.length > 0 && !hasRestarted(timed.stretches)) limits.set(timed, limit)
  }
  const isWanted = (member: Member): boolean => !precedes(launch, launchOf(member))
  const named = yield* readNamed(
    { ...scope, reaches: (member) => member.launch?.role === launch.role && isWanted(member) },
    1,
  )
  const discarded = [...Map.groupBy(named, ({ name }) => name).values()].flatMap((all) => tailOf(all, launch))
  return {
    ...cutOf([], [...limits.keys()], (timed) => () => limits.get(timed) ?? Infinity, discarded),
    step: null,
  }
}

const hasCalled = ({ turns }: Member): boolean => turns.some(({ step }) => step !== null)

/** Whether a process that began this pass without a call was following the call of another rank. */
function isFollowing(member: Member, pass: number): boolean {
  const { members } = launchOf(member)
  if (!hasCalled(member)) return members.some(hasCalled)
  return members.some(({ turns }) => (turns[pass - 1]?.step ?? null) !== null)
}

/** Steps that start again in each epoch say nothing about the order of their values. */
function hasRestarted(stretches: readonly Stretch[]): boolean {
  const tops = new Map<Member, number>()
  return stretches
    .toSorted((a, b) => a.firstSeq - b.firstSeq)
    .some((one) => {
      const { member, pass, first, steps } = one
      // After a rewind, the process is meant to go back. A single step may be the score of a checkpoint.
      const hasTurned = member.turns[pass - 1]?.step === null && secondStepOf(one) < Infinity
      const isBack = hasTurned && first < (tops.get(member) ?? -1)
      tops.set(member, steps.top)
      return isBack && !isFollowing(member, pass)
    })
}

/** The same rule for the histograms or media of one name. */
function tailOf(all: readonly Named[], launch: Launch): Named[] {
  const byMember = [...Map.groupBy(all, ({ member }) => member)]
  const secondOf = (own: readonly Named[]): number =>
    own.find(({ step }, i) => step > (own[i - 1]?.step ?? Infinity))?.step ?? Infinity
  const limit = least(byMember.filter(([member]) => member.launch === launch).map(([, own]) => secondOf(own)))
  const goesBack = ({ step, member, seq }: Named, i: number, own: readonly Named[]): boolean => {
    const previous = own[i - 1]
    const isRewound = member.turns.some(
      (turn) => turn.step !== null && (previous?.seq ?? 0) < turn.seq && turn.seq < seq,
    )
    return !isRewound && step < (previous?.step ?? -1) && step < (own[i + 1]?.step ?? -1)
  }
  const earlier = byMember.filter(([member]) => precedes(launchOf(member), launch)).map(([, own]) => own)
  return earlier.some((own) => own.some(goesBack)) ? [] : earlier.flat().filter(({ step }) => step > limit)
}
