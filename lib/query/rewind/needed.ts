/**
 * Reads the metrics that a launch must log to count as retraining, for a `retraining` note
 * (docs/contributing/merging.md#when-a-state-applies).
 */
import { present } from '../../base/assert.ts'
import { greatest, least } from '../../base/extremes.ts'
import type { Ledger } from '../../ledger/index.ts'
import { stateId } from '../../record/run-state.ts'
import type { State } from '../../state/index.ts'
import { precedes } from '../../state/membership/launches.ts'
import { isAccepted } from '../../state/membership/members.ts'
import { rangesOf } from '../../state/metric-ranges.ts'
import { hasMetric, launchOf, rankOf } from '../../state/model.ts'
import type { Family, Launch, Member, Metric, Stretch } from '../../state/model.ts'
import { isAutomatic, isAutomaticMetric } from '../../state/rewinds/axes.ts'
import { seqOf, type Candidate } from '../../state/rewinds/candidates.ts'
import type { DeferredLoads } from '../../state/rewinds/deferred-loads.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import {
  earlierStretches,
  hasRow,
  secondStepIn,
  type RepeatedSteps,
} from '../../state/rewinds/repeated-steps.ts'
import { ownFamilies } from '../../state/rows/rates.ts'
import { limitOf } from '../../state/rows/surviving.ts'
import type { RetrainingBody } from '../../state/types.ts'
import { TAIL_CALLS_MAX } from '../limits.ts'
import { findCheckpoints } from './checkpoints.ts'
import type { Mark } from './core-kept.ts'
import { stretchesOf, type Scope } from './core-scope.ts'
import { Tail } from './core-tail.ts'
import { batchesIn, eventsOf, type Event } from './scan.ts'

export function* findNeeded(
  ledger: Ledger,
  state: State,
  candidate: Candidate,
): Generator<void, RetrainingBody> {
  const scope = scopeOf(ledger, state, candidate)
  const needed = yield* 'calls' in candidate ? afterLoad(scope, candidate) : afterRepeat(scope, candidate)
  return neededNote(candidate, scope.pos, needed)
}

export function neededNote(candidate: Candidate, pos: number, needed: readonly Metric[]): RetrainingBody {
  const ids = new Set(needed.filter(({ name }) => !isAutomaticMetric(name)).map(({ id }) => id))
  return { instance: candidate.member.instance, seq: seqOf(candidate), pos, metrics: rangesOf([...ids]) }
}

const familiesOf = (state: State, { member }: Candidate): Family[] =>
  ownFamilies(state.inside().metrics).filter(({ role }) => role === launchOf(member).role)

export const scriptMetricsOf = (state: State, candidate: Candidate): Metric[] =>
  familiesOf(state, candidate).flatMap(({ metrics }) => metrics)

function scopeOf(ledger: Ledger, state: State, candidate: Candidate): Scope {
  const launch = launchOf(candidate.member)
  const { role } = launch
  const passBefore = 'first' in candidate ? candidate.first.pass : 0
  const reaches: Scope['reaches'] = (member, pass) => {
    if (member.launch === launch) return pass < passBefore || (pass === 0 && isOlderLife(member, candidate))
    return member.launch?.role === role && precedes(member.launch, launch)
  }
  const [families, earlier] = [familiesOf(state, candidate), state.timeline.rewindsOf(role)]
  return { ledger, state, pos: state.pos, launch, roles: [role], families, earlier, reaches, limitOf }
}

/** It had logged before a process that has no earlier pass made its load. */
const isOlderLife = (member: Member, candidate: Candidate): boolean =>
  'first' in candidate &&
  !candidate.calls.has(member) &&
  member.unpack().firstLoggedAt + member.clock.offset < candidate.first.time

/** Calls `take` for the calls of these processes that the scope reaches, until it has taken enough. */
function* readEvents(
  scope: Scope,
  from: number,
  members: ReadonlySet<Member>,
  take: (member: Member, event: Event) => boolean,
): Generator<void> {
  const taken = { count: 0 }
  const reading = batchesIn(
    scope,
    scope.ledger.entries(from),
    (member) => members.has(member),
    (member, batch) => {
      for (const event of eventsOf(member, batch))
        if (scope.reaches(member, passOf(member, event.seq)) && take(member, event)) taken.count++
    },
  )
  for (const pause of reading) {
    if (taken.count > TAIL_CALLS_MAX) return
    yield pause
  }
}

/** The lowest rank that logs, and the one that logs most. Other ranks may have names of their own. */
function witnessesOf(launch: Launch): Member[] {
  const logging = launch.members.filter((one) => isAccepted(one) && one.unpack().records.size > 0)
  const lowest = least(logging.map((one) => rankOf(one).rank))
  const most = greatest(logging.map((one) => one.unpack().admitted))
  const busiest = logging.find((one) => one.unpack().admitted === most)
  return logging.filter((one) => one === busiest || rankOf(one).rank === lowest)
}

function* afterLoad(scope: Scope, { member, first, calls }: DeferredLoads): Generator<void, Metric[]> {
  const states = (calls.get(member) ?? [first]).flatMap(({ state }) => state ?? [])
  const checkpoint = (yield* findCheckpoints(scope, [states])).at(-1)
  if (checkpoint === undefined) return mostFrequent(scope)
  const mark = present([...checkpoint.savers.values()].at(-1), 'a checkpoint has a saver')
  const { tails, heads, firstSeqs } = yield* readTails(scope, mark, checkpoint.from)
  const known = new Set(
    scope.families
      .filter((family) =>
        stretchesOf(family, (launch) => launch === checkpoint.launch).some(
          (one) => one.firstSeq < (firstSeqs.get(one.member) ?? 0),
        ),
      )
      .flatMap(({ metrics }) => metrics),
  )
  // A tail without any of the saver's metrics is more likely a test than the training.
  const related = tails.filter(({ tail }) =>
    tail.shapes.some(({ metrics }) => metrics.some((one) => known.has(one))),
  )
  const recurring = (follows: Follows): typeof tails =>
    related.filter((one) => one.follows === follows && one.tail.recurs)
  const chosen = [recurring('save'), recurring('load'), related, tails].find(({ length }) => length > 0) ?? []
  const needed = chosen.flatMap(({ tail }) => tail.needed((metric) => known.has(metric)))
  // With nothing to discard, a load still has to apply: it may restore a branch, or abandon versions.
  const fallback = [...heads.values()].flatMap((head) => head.needed(() => true))
  return [needed, fallback].find(({ length }) => length > 0) ?? mostFrequent(scope)
}

/** The call of `state_dict()`, a later load of that state, or the start of a launch that loaded nothing. */
type Follows = 'save' | 'load' | 'start'

interface Tails {
  tails: { tail: Tail; follows: Follows }[]
  /** The calls that led up to the state, since the previous one. */
  heads: Map<Member, Tail>
  /** Where the saver's launch passed the state. */
  firstSeqs: Map<Member, number>
}

/** What has been logged from the weights of a state on. Launches that loaded no state may have had them. */
function* readTails(scope: Scope, mark: Mark, from: number): Generator<void, Tails> {
  const saved = launchOf(mark.member)
  const later = scope.state.timeline.launches.of({ name: saved.role }).filter((one) => precedes(saved, one))
  const members = new Set([mark.member, ...[saved, ...later].flatMap(witnessesOf)])
  const found: Tails = { tails: [], heads: new Map(), firstSeqs: new Map() }
  for (const member of members) if (member.launch === saved) found.firstSeqs.set(member, Infinity)
  const open = new Map<Member, Tails['tails'][number] | null>()
  const heads = new Map<Member, Tail>()
  const takeHead = (member: Member, event: Event): void => {
    if (event.is === 'save' || event.is === 'load') heads.delete(member)
    if (event.is !== 'values') return
    const head = heads.get(member) ?? new Tail()
    for (const byMember of [heads, found.heads]) byMember.set(member, head)
    head.add(event)
  }
  const takeTail = (member: Member, event: Event): void => {
    const isOfSaver = member.launch === saved
    if (isOfSaver) found.firstSeqs.set(member, Math.min(event.seq, found.firstSeqs.get(member) ?? Infinity))
    const isSame = event.is === 'load' && event.state !== null && stateId(event.state) === mark.id
    if (event.is === 'load') open.set(member, isSame ? { tail: new Tail(), follows: 'load' } : null)
    else if (!open.has(member)) open.set(member, { tail: new Tail(), follows: isOfSaver ? 'save' : 'start' })
    const current = open.get(member)
    if (event.is !== 'values' || !current) return
    if (!found.tails.includes(current)) found.tails.push(current)
    current.tail.add(event)
  }
  const isEarly = (member: Member, event: Event): boolean => {
    if (member === mark.member) return mark.seq === null ? event.time <= mark.time : event.seq <= mark.seq
    // A slow rank is still on its way to the checkpoint.
    const isBehind = event.is === 'values' && event.step < mark.nextStep && mark.nextStep < Infinity
    return event.time <= mark.time || (isBehind && !open.has(member))
  }
  yield* readEvents(scope, from, members, (member, event) => {
    const isTail = member.launch !== saved || !isEarly(member, event)
    if (isTail) takeTail(member, event)
    else takeHead(member, event)
    return isTail
  })
  return found
}

/** The most values that one rank has in these stretches. */
function countOf(
  stretches: Iterable<Stretch>,
  within: (one: Stretch) => [after: number, upTo: number],
): number {
  const byRank = Map.groupBy(stretches, ({ member }) => member.rank)
  const sums = byRank
    .values()
    .map((own) => own.reduce((sum, one) => sum + one.steps.countBetween(...within(one)), 0))
  return greatest(sums, 0)
}

/** The script's metrics with the highest count, if that is above `floor`. */
function highest(families: readonly Family[], count: (family: Family) => number, floor = 0): Metric[] {
  const counted = families.filter((one) => !isAutomatic(one)).map((one) => ({ ...one, count: count(one) }))
  const most = greatest(counted.map((one) => one.count))
  return counted.flatMap((one) => (one.count === most && most > floor ? one.metrics : []))
}

/** For a state that is not in the ledger. */
const mostFrequent = ({ families, reaches }: Scope): Metric[] =>
  highest(families, (family) =>
    countOf(stretchesOf(family), ({ member, pass }) => [-1, reaches(member, pass) ? Infinity : -1]),
  )

function* afterRepeat(scope: Scope, repeat: RepeatedSteps): Generator<void, Metric[]> {
  const {
    metric,
    steps: [first, second],
  } = repeat
  const launch = launchOf(repeat.member)
  const [old] = [...earlierStretches(metric.family, launch, second)]
    .filter((one) => hasRow(metric.family, one, second))
    .sort(
      (a, b) =>
        launchOf(b.member).order - launchOf(a.member).order || rankOf(a.member).rank - rankOf(b.member).rank,
    )
  const isOfOld = ({ member }: Stretch): boolean => member === old?.member
  // A single score shows no training step.
  if (
    old === undefined ||
    secondStepIn(stretchesOf(metric.family, (one) => one === old.member.launch).filter(isOfOld)) === Infinity
  )
    return [metric, ...mostFrequent(scope)]
  const { member } = old
  const start = member.unpack().pos
  const tail = new Tail((one, step) => one === metric && step >= second)
  // The first step may be in an earlier launch.
  const progress = { hasBegun: old.steps.floor(second - 1) < first }
  const span = progress.hasBegun
    ? undefined
    : scope.state.savedSteps.spansOf(first).find(({ last }) => last >= start)
  yield* readEvents(scope, Math.max(start, span?.first ?? start), new Set([member]), (_, event) => {
    if (event.is !== 'values' || passOf(member, event.seq) < old.pass) return false
    progress.hasBegun ||= hasMetric(event.shape, metric) && event.step >= first
    if (progress.hasBegun) tail.add(event)
    return progress.hasBegun
  })
  const isKnown = ({ family }: Metric): boolean =>
    stretchesOf(family, (one) => one === member.launch).some(
      (one) => one.member === member && one.firstSeq <= old.firstSeq,
    )
  const needed = tail.needed(isKnown)
  return [metric, ...needed, ...denserThan(scope, needed, old, first)]
}

/**
 * The scores of an evaluation job look like a training when another job repeats them. But the training
 * that they score has more values at those steps, began no later, and is of another process.
 */
function denserThan(scope: Scope, needed: readonly Metric[], old: Stretch, from: number): Metric[] {
  const launch = present(scope.launch, 'a launch repeats the steps')
  const count = (family: Family): number => {
    const values = countOf(earlierStretches(family, launch, from), ({ member, pass }) => [
      from - 1,
      Math.min(old.steps.top, limitOf(family, member, pass)),
    ])
    // Steps that start again in each epoch count once.
    return Math.min(values, old.steps.top - from + 1)
  }
  const isOfOthers = (family: Family): boolean =>
    stretchesOf(family, (one) => one === old.member.launch).every(({ member }) => member !== old.member)
  const firstLaunchOf = ({ shapes }: Family): number =>
    least(shapes.flatMap(({ launches }) => [...launches.keys()].map(({ order }) => order)))
  const since = least(needed.map(({ family }) => firstLaunchOf(family)))
  const candidates = scope.families.filter((family) => firstLaunchOf(family) <= since && isOfOthers(family))
  const own = greatest(new Set(needed.map(({ family }) => family)).values().map(count))
  return highest(candidates, count, own)
}
