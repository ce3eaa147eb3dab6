/** Finds the calls of `state_dict()` that loaded states name, and when their checkpoints were complete. */
import { present } from '../../base/assert.ts'
import { greatest } from '../../base/extremes.ts'
import { entriesWith, payloadTopic } from '../../derived/positions.ts'
import { Kind, type Bodies } from '../../record/index.ts'
import { parseState, stateId, STATE_INSTANCE_CHARS, type RunState } from '../../record/run-state.ts'
import { isAccepted } from '../../state/membership/members.ts'
import { launchOf, nameOf, type Launch, type Member, type Rewind } from '../../state/model.ts'
import { jsonOf } from '../../state/payload.ts'
import { comesAfter } from '../../state/rewinds/cuts.ts'
import { STATE_MARGIN_MS } from '../limits.ts'
import { pendingStep, type Checkpoint, type Mark } from './core-kept.ts'
import { narrowed, shapesOf, type Scope } from './core-scope.ts'
import { placePending } from './pending.ts'
import { batchesIn, readRecords } from './scan.ts'

/** Oldest first. `loads`: what each process has loaded, of which the last state of this run counts. */
export function* findCheckpoints(
  scope: Scope,
  loads: readonly (readonly RunState[])[],
): Generator<void, Checkpoint[]> {
  const { marks, found, from } = yield* findMarks(
    scope,
    loads.flat().filter(({ role }) => scope.roles.includes(role)),
  )
  const loaded = loads.flatMap((states) =>
    states.flatMap((state) => found.get(stateId(state)) ?? []).slice(-1),
  )
  loaded.sort((a, b) => launchOf(a.member).order - launchOf(b.member).order || a.time - b.time)
  const earlierOf = ({ member, time }: Mark): Rewind[] =>
    scope.earlier.filter((rewind) => !comesAfter(rewind, { launch: launchOf(member), time }))
  const checkpoints: Checkpoint[] = []
  for (const own of Map.groupBy(
    loaded,
    (one) => `${launchOf(one.member).order} ${earlierOf(one).length}`,
  ).values()) {
    const last = own.reduce((_, next) => next)
    const [launch, savers] = [launchOf(last.member), new Map(own.map((mark) => [mark.member, mark]))]
    const ofLaunch = marks.filter(({ member }) => member.launch === launch && launch.kind !== 'pool')
    const later = yield* laterCalls(scope, savers, ofLaunch, last.time, from)
    const all = [...ofLaunch.filter(({ time }) => time < last.time), ...own, ...later.marks]
    const laterStates = ofLaunch.filter(({ time }) => time >= last.time)
    checkpoints.push({ ...later, launch, savers, marks: all, laterStates, earlier: earlierOf(last), from })
  }
  return checkpoints
}

/**
 * The calls that other processes made for the same checkpoint from `since` on: those with its number of
 * optimizer steps. Failing that, those before its savers logged again or, if they never did, saved again.
 */
function* laterCalls(
  scope: Scope,
  savers: ReadonlyMap<Member, Mark>,
  marks: readonly Mark[],
  since: number,
  from: number,
): Generator<void, Pick<Checkpoint, 'marks' | 'isDoubtful'>> {
  const others = marks.filter(({ member, time }) => !savers.has(member) && time >= since)
  const counts = new Set([...savers.values()].flatMap(({ updates }) => updates ?? []))
  const isAlike = ({ updates }: Mark): boolean => updates !== undefined && counts.has(updates)
  const counted = new Set(marks.filter(isAlike).map(({ member }) => member))
  if (others.every(({ member }) => counted.has(member)))
    return { marks: others.filter(isAlike), isDoubtful: false }
  const isNext = (one: Mark): boolean =>
    present(one.seq, 'a mark in the ledger has a record') > (savers.get(one.member)?.seq ?? Infinity) &&
    !isAlike(one)
  const next = new Map(
    marks
      .filter(isNext)
      .toReversed()
      .map((one) => [one.member, one]),
  )
  const loggedAt = new Map<Member, number>()
  yield* readRecords(
    narrowed(scope, savers),
    from,
    shapesOf(scope.families),
    (shape, member, _, seq, step, time) => {
      const mark = savers.get(member)
      if (mark === undefined || seq < (mark.seq ?? Infinity) || step <= pendingStep(mark, nameOf(shape)))
        return
      loggedAt.set(member, Math.min(time, loggedAt.get(member) ?? Infinity))
    },
  )
  const until = greatest(
    [...savers.keys()].map((one) => loggedAt.get(one) ?? next.get(one)?.time ?? Infinity),
  )
  const own = others.filter((one) => (counted.has(one.member) ? isAlike(one) : one.time < until))
  return { marks: own, isDoubtful: loggedAt.size === 0 && !own.every(isAlike) }
}

/** `found`: by the ID of their state. `marks`: in order of time, also of the savers' launches. */
function* findMarks(
  scope: Scope,
  states: readonly RunState[],
): Generator<void, { marks: Mark[]; found: Map<string, Mark>; from: number }> {
  const ofRoles = scope.state.roster.list.filter(
    (one) => isAccepted(one) && scope.roles.some((role) => role === one.launch?.role),
  )
  const byInstance = new Map(ofRoles.map((one) => [one.instance.slice(0, STATE_INSTANCE_CHARS), one]))
  const found = new Map<string, Mark>()
  for (const state of states) {
    const [id, member] = [stateId(state), byInstance.get(state.instance)]
    if (member !== undefined) found.set(id, markOf(state, member, null, state.time))
  }
  const ids = new Set(states.map(stateId))
  // A fork has copied its parent's records under other instance IDs.
  const inherited = found.size < ids.size ? ofRoles.filter(({ isInherited }) => isInherited) : []
  const launches = new Set([...inherited, ...[...found.values()].map(({ member }) => member)].map(launchOf))
  const earliest = [...found.values()].reduce((time, mark) => Math.min(time, mark.time), Infinity)
  let from = inherited.length > 0 ? 1 : positionAt(scope, earliest - STATE_MARGIN_MS)
  let marks = yield* readMarks(scope, from, launches)
  // A clock may have jumped.
  if (from > 1 && new Set(marks.map(({ id }) => id).filter((id) => ids.has(id))).size < found.size)
    marks = yield* readMarks(scope, (from = 1), launches)
  yield* placePending(scope, marks, from)
  for (const mark of marks) if (ids.has(mark.id)) found.set(mark.id, mark)
  return { marks: marks.sort((a, b) => a.time - b.time), found, from }
}

/** A rank above 0 that logs without steps has counted another step than the stored one. */
const markOf = (state: RunState, member: Member, seq: number | null, time: number): Mark => ({
  id: stateId(state),
  member,
  seq,
  time: time + member.clock.offset,
  nextStep: state.rank === undefined ? (state.step ?? Infinity) : Infinity,
})

function* readMarks(
  scope: Scope,
  from: number,
  launches: ReadonlySet<Launch | null>,
): Generator<void, Mark[]> {
  const marks: Mark[] = []
  const entries = launches.size === 0 ? [] : entriesWith(scope.ledger, [payloadTopic(Kind.checkpoint)], from)
  yield* batchesIn(
    scope,
    entries,
    ({ launch }) => launches.has(launch),
    (member, { payloads }) => {
      for (const { seq, time, body } of payloads.filter(({ kind }) => kind === Kind.checkpoint)) {
        const { state: text, ...record } = jsonOf(body) as Partial<Bodies['checkpoint']>
        const state = parseState(text)
        if (state !== null) marks.push({ ...record, ...markOf(state, member, seq, time) })
      }
    },
  )
  return marks
}

/** The first entry that was stored at `time` or later. It searches from the end, where that usually is. */
function positionAt({ ledger, pos }: Scope, time: number): number {
  let [low, high, stride] = [1, pos, 1]
  while (low < high) {
    const middle = Math.max(high - stride, Math.floor((low + high) / 2))
    const [entry] = ledger.entries(middle, 1)
    if (entry !== undefined && entry.at < time) low = middle + 1
    else high = middle
    stride *= 2
  }
  return low
}
