/** What the parts of resolving a rewind share. Pure. */
import type { Ledger } from '../../ledger/index.ts'
import type { LimitOf } from '../../state/rewinds/axes.ts'
import type { State } from '../../state/index.ts'
import type { Family, Launch, Member, Shape, Stretch } from '../../state/model.ts'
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
  reaches: (member: Member, pass: number, seq?: number) => boolean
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

/** Forks of earlier versions copied one metric after the other, so only their times show the order. */
export const isOrdered = ({ origin }: Member): boolean => origin.inherited?.ordered ?? !origin.inherited

export const firstPosOf = (launches: readonly Launch[]): number =>
  launches.flatMap(({ members }) => members).reduce((first, { pos }) => Math.min(first, pos), Infinity)

export const shapesOf = (families: readonly Family[]): Set<Shape> =>
  new Set(families.flatMap(({ shapes }) => shapes))

/** `isWanted` spares unpacking the archives of other launches. */
export const stretchesOf = (
  { shapes }: Pick<Family, 'shapes'>,
  isWanted: (launch: Launch) => boolean = () => true,
): Stretch[] =>
  shapes.flatMap(({ launches }) =>
    [...launches].flatMap(([launch, presence]) => (isWanted(launch) ? presence.stretches : [])),
  )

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

/** Looks up the stretch of a process and pass among those of one shape. */
export function byPass(stretches: readonly Stretch[]): (member: Member, pass: number) => Stretch | undefined {
  const found = new Map(stretches.map((one) => [`${one.member.index}:${one.pass}`, one]))
  return ({ index }, pass) => found.get(`${index}:${pass}`)
}
