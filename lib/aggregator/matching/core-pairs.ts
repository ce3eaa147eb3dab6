/**
 * Finds the call of a lower rank, the leader, that is the same as the next call of a process. Pure.
 *
 * docs/contributing/merging.md#calls-without-a-step has the rules.
 */
import { greatest, least } from '../../base/extremes.ts'
import { includes, NO_ROW, type CallKind, type CallLog } from '../../state/calls/call-logs.ts'
import { countBelow, numberAt, search } from '../../state/calls/series.ts'

/** The calls of a process and of its leader that count as one kind. */
export interface Pair {
  mine: CallKind[]
  theirs: CallKind[]
  /** The leader logs only some of the names, such as `epoch`. */
  isPartial: boolean
  /** … and too seldom, or too late, for its calls to be the same ones. */
  isIgnored: boolean
}

/** A call of the leader, or why there is none. */
export type Partner =
  | { is: 'found'; place: number; step: number }
  /** The leader has gone on without it. `place` is where it would have been among the leader's calls. */
  | { is: 'skipped'; place: number }
  /** The leader is behind. `isRare`: the call is placed by a reference call that the leader has made. */
  | { is: 'behind'; isRare: boolean }
  /** The leader is so far ahead that its calls are no longer known. */
  | { is: 'forgotten' }

export function overlap(a: ReadonlySet<string>, b: ReadonlySet<string>): number {
  if (a === b) return a.size
  let shared = 0
  for (const name of a.size < b.size ? a : b) if (a.has(name) && b.has(name)) shared++
  return shared
}

/** The kinds that are the same call with and without optional keys. The first has the fewest names. */
export function variantsOf(kind: CallKind, { kinds }: CallLog): [CallKind, ...CallKind[]] {
  let core = kind
  for (const one of kinds) if (one.names.size < core.names.size && includes(kind.names, one.names)) core = one
  return [core, ...kinds.filter((one) => one !== core && includes(one.names, core.names))]
}

/**
 * Null if the leader has made no such call.
 *
 * @param measure A name that makes all calls with it one kind.
 */
export function pairOf(kind: CallKind, log: CallLog, leader: CallLog, measure?: string): Pair | null {
  const measuring = ({ kinds }: CallLog): CallKind[] => kinds.filter(({ names }) => names.has(measure ?? ''))
  if (measure !== undefined && measuring(leader).length > 0)
    return { mine: measuring(log), theirs: measuring(leader), isPartial: false, isIgnored: false }
  const mine = variantsOf(kind, log)
  const { names } = mine[0]
  const whole = leader.kinds.filter((one) => includes(one.names, names))
  if (whole.length > 0) return { mine, theirs: whole, isPartial: false, isIgnored: false }
  // A call that resembles another of ours more closely is the partner of that one.
  const isOurs = (theirs: CallKind): boolean =>
    log.kinds.every(
      (one) => mine.includes(one) || overlap(one.names, theirs.names) <= overlap(names, theirs.names),
    )
  const candidates = leader.kinds.filter((one) => overlap(names, one.names) > 0 && isOurs(one))
  const [best] = candidates.toSorted((a, b) => overlap(names, b.names) - overlap(names, a.names))
  if (best === undefined) return null
  const shared = new Set([...names].filter((name) => best.names.has(name)))
  const theirs = candidates.filter((one) => includes(one.names, shared))
  return { mine, theirs, isPartial: true, isIgnored: false }
}

export function totalOf(kinds: readonly CallKind[]): number {
  let calls = 0
  for (const { places } of kinds) calls += places.length
  return calls
}

function countInTick(kinds: readonly CallKind[], tick: number): number {
  let calls = 0
  for (const kind of kinds) if (kind.lastTick === tick) calls += kind.inLastTick
  return calls
}

export function countBefore(kinds: readonly CallKind[], place: number): number {
  let calls = 0
  for (const { places } of kinds) calls += countBelow(places, place)
  return calls
}

/** The place of the call that `index` others precede. Infinity if it is still to come; NaN if forgotten. */
export function placeOf(
  kinds: readonly CallKind[],
  index: number,
  { ticks }: Pick<CallLog, 'ticks'>,
): number {
  const [only] = kinds
  const later = totalOf(kinds) - index
  if (later <= 0) return Infinity
  if (only !== undefined && kinds.length === 1) return numberAt(only.places, index)
  const isRight = (place: number): boolean => place >= 0 && countBefore(kinds, place) === index
  let place = neighborOf(kinds, index)
  if (!isRight(place)) {
    place = search(index, ticks.length - later, (one) => countBefore(kinds, one + 1) > index)
    if (!isRight(place)) return NaN
  }
  lastFound.set(kinds, { index, place })
  return place
}

/** Most questions are about the call that was found last, or one next to it, which spares the search. */
const lastFound = new WeakMap<readonly CallKind[], { index: number; place: number }>()

/** The place of a call of these kinds that may be the one with this index; NaN if none is known. */
function neighborOf(kinds: readonly CallKind[], index: number): number {
  const last = lastFound.get(kinds)
  if (last === undefined || Math.abs(index - last.index) > 1) return NaN
  if (index === last.index) return last.place
  const isNext = index > last.index
  const near = kinds
    .map(({ places }) =>
      numberAt(places, isNext ? countBelow(places, last.place + 1) : countBelow(places, last.place) - 1),
    )
    .filter((place) => !Number.isNaN(place))
  return near.length === 0 ? NaN : isNext ? least(near) : greatest(near)
}

/** The step of the call at a place; NaN unless it is of these kinds. */
export function stepAt(kinds: readonly CallKind[], place: number): number {
  for (const { places, steps } of kinds) {
    const index = countBelow(places, place)
    if (numberAt(places, index) === place) return numberAt(steps, index)
  }
  return NaN
}

/** Whether the step of a call is not above that of the previous one of these kinds. */
export function goesBackAt(
  log: CallLog,
  kinds: readonly CallKind[],
  call: { place: number; step: number },
): boolean {
  const earlier = countBefore(kinds, call.place)
  return earlier > 0 && stepAt(kinds, placeOf(kinds, earlier - 1, log)) >= call.step
}

/** The question for `partnerOf`. */
export interface Position {
  log: CallLog
  leader: CallLog
  tick: number
  pair: Pair
  /** The most frequent other call that both make. */
  reference: Pair | null
  /** The process makes that call more often than this one. */
  isRarer: boolean
}

/** The k-th call of a kind within a tick is the partner of the leader's k-th, unless the kind is rare. */
export function partnerOf(position: Position): Partner {
  const { leader, tick, pair, reference, isRarer } = position
  const from = countBelow(leader.ticks, tick)
  const to = leader.tick > tick ? countBelow(leader.ticks, tick + 1) : Infinity
  const earlier = countInTick(pair.mine, tick)
  const place = placeOf(pair.theirs, countBefore(pair.theirs, from) + earlier, leader)
  if (reference === null || (tick > 0 && !isRarer)) return partnerAt(position, place, to, false)
  const references = countInTick(reference.mine, tick)
  const referencesBefore = countBefore(reference.theirs, from)
  const theirReferences =
    countBefore(reference.theirs, Math.min(place, to, leader.ticks.length)) - referencesBefore
  const calls = earlier + 1
  // If the leader's previous call is in this batch already, its next one will be in a later batch.
  const previous =
    place === Infinity && tick === 0 ? placeOf(pair.theirs, totalOf(pair.theirs) - 1, leader) : 0
  const isLater = theirReferences > calls || countBefore(reference.theirs, previous) >= calls
  const isRare = references > calls || (isLater && (isRarer || references >= earlier))
  return isRare
    ? rarePartnerOf(position, reference, { references, referencesBefore, from, to })
    : partnerAt(position, place, to, false)
}

/** A rare call, as at the end of an episode, must lie between the same two references as its partner. */
function rarePartnerOf(
  position: Position,
  reference: Pair,
  {
    references,
    referencesBefore,
    from,
    to,
  }: Record<'references' | 'referencesBefore' | 'from' | 'to', number>,
): Partner {
  const { log, leader, tick, pair } = position
  const start =
    references === 0 ? from : placeOf(reference.theirs, referencesBefore + references - 1, leader) + 1
  if (start === Infinity || start > to) return partnerAt(position, Infinity, to, false)
  const end = Math.min(to, placeOf(reference.theirs, referencesBefore + references, leader))
  const earlier =
    references === 0
      ? countInTick(pair.mine, tick)
      : totalOf(pair.mine) - countBefore(pair.mine, placeOf(reference.mine, totalOf(reference.mine) - 1, log))
  return partnerAt(
    position,
    placeOf(pair.theirs, countBefore(pair.theirs, start) + earlier, leader),
    end,
    true,
  )
}

/** @param end The place before which the partner must be; Infinity until the leader has reached it. */
function partnerAt({ pair }: Position, place: number, end: number, isRare: boolean): Partner {
  if (Number.isNaN(place) || Number.isNaN(end)) return { is: 'forgotten' }
  if (place >= end) return end < Infinity ? { is: 'skipped', place: end } : { is: 'behind', isRare }
  const step = stepAt(pair.theirs, place)
  if (Number.isNaN(step)) return { is: 'forgotten' }
  return step === NO_ROW ? { is: 'skipped', place } : { is: 'found', place, step }
}

/** Calls that are looked at before and after a place. A surplus call never goes further from its batch. */
const NEARBY_CALLS = 64

/** The tick of a call of these kinds at `step`, among those near `place`; null if there is none. */
export function tickAtStep(
  log: CallLog,
  kinds: readonly CallKind[],
  step: number,
  place: number,
): number | null {
  for (const { places, steps } of kinds) {
    const next = countBelow(places, place)
    for (const direction of [-1, 1]) {
      for (let n = 0, index = direction < 0 ? next - 1 : next; n < NEARBY_CALLS; n++, index += direction) {
        const found = numberAt(steps, index)
        if (found === step) return numberAt(log.ticks, numberAt(places, index))
        if (found !== NO_ROW && !(direction * found < direction * step)) break
      }
    }
  }
  return null
}

/** -1 if none of them has a step since the last rewind. */
export const lastStepOf = (kinds: readonly CallKind[]): number =>
  kinds.reduce((last, { lastStep }) => Math.max(last, lastStep), -1)
