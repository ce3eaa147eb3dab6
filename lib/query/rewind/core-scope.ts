/** What the parts of resolving a rewind share. Pure. */
import type { Ledger } from '../../ledger/index.ts'
import type { State } from '../../state/index.ts'
import type { Family, Launch, Member, Rewind, Shape, Stretch } from '../../state/model.ts'
import type { LimitOf } from '../../state/rewinds/axes.ts'
import { cutsOf, inForce, limitUnder } from '../../state/rewinds/cuts.ts'
import { passOf } from '../../state/rewinds/passes.ts'

/** A rewind, or the point of a fork, and what was logged before it. */
export interface Scope {
  ledger: Ledger
  state: State
  /** The last entry that counts. */
  pos: number
  /** The roles that count the step, or that the state may be of. */
  roles: readonly string[]
  /** Also those of the other roles that are cut at the same moment. */
  families: readonly Family[]
  /** The rewinds of `roles` that came before it, oldest first. */
  earlier: readonly Rewind[]
  reaches: (member: Member, pass: number, seq?: number) => boolean
  /** What `earlier` has left, and -1 for what it does not reach. */
  limitOf: LimitOf
  /** It goes on after the rewind, so it is never discarded as a whole. */
  launch: Launch | null
}

export interface Moment {
  /** No earlier entry has a record that is after it. */
  from: number
  /** `time`: by the aggregator's clock. `stretch`: of the record, if it has values. */
  isAfter: (member: Member, pass: number, seq: number, time: number, stretch?: Stretch) => boolean
  /** Those that are wholly after it. */
  launches: Launch[]
}

/** A record of a histogram, confusion matrix or media file. */
export interface Named {
  name: string
  step: number
  member: Member
  seq: number
  time: number
}

export const isNamedAfter = (moment: Moment, { member, seq, time }: Named): boolean =>
  moment.isAfter(member, passOf(member, seq), seq, time)

/** The cuts of a role, had it made only these rewinds. */
export const cutsAfter = (
  state: State,
  role: string,
  rewinds: readonly Rewind[],
): ReturnType<typeof cutsOf> =>
  cutsOf(role, state.timeline.launches.of({ name: role }), inForce(rewinds), state.inside().metrics)

export function limitsAfter(state: State, role: string, rewinds: readonly Rewind[]): LimitOf {
  const cuts = cutsAfter(state, role, rewinds)
  return (family, member, pass) => limitUnder(cuts.get(family) ?? null, member, pass)
}

/** Forks of earlier versions copied one metric after the other, so only their times show the order. */
export const isOrdered = (one: Member): boolean => one.unpack().origin.inherited?.ordered ?? !one.isInherited

export const firstPosOf = (launches: readonly Launch[]): number =>
  launches
    .flatMap(({ members }) => members)
    .reduce((first, one) => Math.min(first, one.unpack().pos), Infinity)

export const shapesOf = (families: readonly Family[]): Set<Shape> =>
  new Set(families.flatMap(({ shapes }) => shapes))

/** `isWanted` spares unpacking the archives of other launches. */
export const stretchesOf = (
  { shapes }: Family,
  isWanted: (launch: Launch) => boolean = () => true,
): Stretch[] =>
  shapes.flatMap(({ launches }) =>
    [...launches].flatMap(([launch, one]) => (isWanted(launch) ? one.unpack() : [])),
  )

/** For reading only the records of some processes. */
export const narrowed = (scope: Scope, members: ReadonlyMap<Member, unknown>): Scope => ({
  ...scope,
  reaches: (member, pass) => members.has(member) && scope.reaches(member, pass),
})
