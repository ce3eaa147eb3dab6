/**
 * Cuts at the moment of a state. Ranks are not in step, so what the process that took it had logged is cut
 * at its last step on all ranks, and everything else at the time of the call.
 */
import { entriesWith, payloadTopic } from '../../derived/positions.ts'
import { Kind, type Bodies } from '../../record/index.ts'
import { parseState, type RunState } from '../../record/run-state.ts'
import { groupBy } from '../../state/group-by.ts'
import { precedes } from '../../state/membership/launches.ts'
import { isAccepted, isInherited } from '../../state/membership/members.ts'
import type { Launch, Member, Stretch } from '../../state/model.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import { jsonOf } from '../../state/payload.ts'
import type { Cut } from '../../state/types.ts'
import { STATE_MARGIN_MS } from '../limits.ts'
import { cutOf, timedOf, type Timed } from './core-cut.ts'
import { isNamedAfter, type Moment, type Named, type Scope } from './core-scope.ts'
import { batchesIn, limitsAt, readNamed } from './scan.ts'

/** A call of `state_dict()`. */
interface Mark {
  member: Member
  /** Null if its record was lost, as with its node. Its time is then all that is known. */
  seq: number | null
  /** By the aggregator's clock. */
  time: number
  /** The steps of values that it had logged and not written yet, by name. */
  pending: Map<string, number>
}

/** @param states One for each rank that loaded its own. Null if none is of this run and role. */
export function* cutAtStates(scope: Scope, states: readonly RunState[]): Generator<void, Cut | null> {
  const families = scope.families.map(({ metrics, shapes }) => ({ metrics, shapes: [...shapes] }))
  const { marks: found, from } = yield* findMarks(scope, states)
  if (found.length === 0) return null
  const latest = found.reduce((a, b) => (b.time > a.time ? b : a))
  const marks = new Map(found.filter(({ member }) => member.launch === latest.member.launch).map(byMember))
  const isCut = (launch: Launch): boolean =>
    launch.role !== latest.member.launch!.role || !precedes(launch, latest.member.launch!)
  const timed = families.map((family) => timedOf(family, isCut))
  const moment = momentOf(scope, marks, latest, from, states)
  const limits = yield* limitsAt(scope, moment, scope.families)
  const named = yield* readNamed(scope, from)

  /** The pass that a process of the same launch was in. */
  const passAt = (member: Member): number => {
    const seq = marks.get(member)?.seq ?? null
    return seq === null ? member.turns.filter(({ time }) => time <= latest.time).length : passOf(member, seq)
  }
  const isPeer = ({ launch }: Member): boolean => launch === latest.member.launch && launch!.kind !== 'pool'
  const withLast = timed.map((family) => ({ ...family, last: lastStepOf(family, marks, limits) }))
  const limitOf = ({ last }: { last: number }, stretch: Stretch): number => {
    const { member, pass } = stretch
    if (!scope.reaches(member, pass)) return Infinity
    return last >= 0 && isPeer(member) && pass === passAt(member) ? last : (limits.get(stretch) ?? Infinity)
  }
  const discarded = [...groupBy(named, ({ name }) => name).values()].flatMap((records) => {
    const isSaved = (one: Named): boolean =>
      marks.has(one.member) && !isNamedAfter(moment, one) && isInPass(one)
    const isInPass = ({ member, seq }: Named): boolean =>
      isPeer(member) && passOf(member, seq) === passAt(member)
    const last = records.findLast(isSaved)?.step
    return records.filter((one) =>
      last === undefined || marks.has(one.member) || !isInPass(one)
        ? isNamedAfter(moment, one)
        : one.step > last,
    )
  })
  const saved = {
    member: latest.member.index,
    time: latest.time,
    ...(latest.seq === null && { isMissing: true as const }),
  }
  return { ...cutOf(moment, withLast, limitOf, discarded), step: null, saved }
}

const byMember = (mark: Mark): [Member, Mark] => [mark.member, mark]

/** The last step at which a process that took a state had logged the family; -1 if none had. */
function lastStepOf(
  { metrics, stretches }: Timed,
  marks: ReadonlyMap<Member, Mark>,
  limits: ReadonlyMap<Stretch, number>,
): number {
  let last = -1
  for (const { pending } of marks.values()) last = Math.max(last, pending.get(metrics[0]!.name) ?? -1)
  for (const stretch of stretches) {
    const { member, pass, firstSeq, steps } = stretch
    const seq = marks.get(member)?.seq ?? null
    if (seq === null || firstSeq > seq || pass !== passOf(member, seq)) continue
    last = Math.max(last, steps.floor(limits.get(stretch) ?? Infinity))
  }
  return last
}

function momentOf(
  scope: Scope,
  marks: ReadonlyMap<Member, Mark>,
  latest: Mark,
  from: number,
  states: readonly RunState[],
): Moment {
  const saved = latest.member.launch!
  // A fork's history ends at its state already. Clock offsets measured since would move the cut.
  const start = parseState(scope.state.fork?.at)
  const isForkPoint = start !== null && states.some((state) => idOf(state) === idOf(start))
  const isAfter: Moment['isAfter'] = (member, _, seq, time) => {
    if (isForkPoint && isInherited(member)) return false
    const launch = member.launch!
    if (launch.role === saved.role && (precedes(launch, saved) || precedes(saved, launch))) {
      return precedes(saved, launch)
    }
    const own = marks.get(member)?.seq ?? null
    return own === null ? time > latest.time : seq > own
  }
  const launches = scope.state.timeline.launches
    .of({ name: saved.role })
    .filter(
      (launch) => precedes(saved, launch) && launch !== scope.launch && scope.reaches(launch.members[0]!, 0),
    )
  return { from, isAfter, launches }
}

const idOf = ({ instance, ordinal }: RunState): string => `${instance}:${ordinal}`

/** `from`: no earlier entry has a record that came after the states. */
function* findMarks(
  scope: Scope,
  all: readonly RunState[],
): Generator<void, { marks: Mark[]; from: number }> {
  const { state, roles } = scope
  const states = all.filter(({ role }) => roles.includes(role))
  const isOfRole = (member: Member): boolean =>
    member.launch !== null && isAccepted(member) && roles.includes(member.launch.role)
  const length = states[0]?.instance.length
  const prefixes = new Set(states.map(({ instance }) => instance))
  const takers = state.roster.list.filter(
    (one) => prefixes.has(one.instance.slice(0, length)) && isOfRole(one),
  )
  const byInstance = new Map(takers.map((one) => [one.instance.slice(0, length), one]))
  const lost = states.flatMap(({ instance, time }): Mark[] => {
    const member = byInstance.get(instance)
    return member ? [{ member, seq: null, time: time + member.clock.offset, pending: new Map() }] : []
  })
  // A fork has copied its parent's records under other instance IDs.
  const candidates = new Set(
    lost.length > 0
      ? lost.map(({ member }) => member)
      : state.roster.list.filter(isInherited).filter(isOfRole),
  )
  if (candidates.size === 0 || states.length === 0) return { marks: [], from: Infinity }
  const earliest = lost.reduce((time, mark) => Math.min(time, mark.time), Infinity)
  const near = lost.length > 0 ? positionAt(scope, earliest - STATE_MARGIN_MS) : 1
  // The second attempt is for a clock that has jumped.
  for (const from of new Set([near, 1])) {
    const marks = yield* readMarks(scope, from, candidates, new Set(states.map(idOf)))
    if (marks.length > 0) return { marks, from }
  }
  return { marks: lost, from: near }
}

function* readMarks(
  scope: Scope,
  from: number,
  candidates: ReadonlySet<Member>,
  ids: ReadonlySet<string>,
): Generator<void, Mark[]> {
  const marks = new Map<string, Mark>()
  const entries = entriesWith(scope.ledger, [payloadTopic(Kind.checkpoint)], from)
  for (const found of batchesIn(scope, entries, (member) => candidates.has(member))) {
    yield
    for (const { kind, seq, time, body } of found?.[1].payloads ?? []) {
      const record = kind === Kind.checkpoint ? (jsonOf(body) as Partial<Bodies['checkpoint']>) : {}
      const state = parseState(record.state)
      if (state === null || !ids.has(idOf(state))) continue
      const member = found![0]
      const calls = Array.isArray(record.pending) ? record.pending : []
      const pending = new Map(calls.flatMap(([step, names]) => names.map((name) => [name, step] as const)))
      marks.set(idOf(state), { member, seq, time: time + member.clock.offset, pending })
    }
  }
  return [...marks.values()]
}

/** The first entry that was stored at `time` or later. */
function positionAt({ ledger, pos }: Scope, time: number): number {
  let [low, high] = [1, pos]
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    const [entry] = ledger.entries(middle, 1)
    if (entry !== undefined && entry.at < time) low = middle + 1
    else high = middle
  }
  return low
}
