/** Reads what decides which artifact versions a rewind abandons. The rule is in core-abandoned.ts. */
import { present } from '../../base/assert.ts'
import { entriesWith, payloadTopic } from '../../derived/positions.ts'
import { saidOf, useOf, type ArtifactSaid } from '../../record/artifact.ts'
import { Kind } from '../../record/index.ts'
import { precedes } from '../../state/membership/launches.ts'
import { correctedTime, type Moment } from '../../state/metadata/saved-steps.ts'
import { launchOf, type Family, type Member, type Rewind, type Shape } from '../../state/model.ts'
import { jsonOf } from '../../state/payload.ts'
import { isAutomatic } from '../../state/rewinds/axes.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import type { Cut } from '../../state/types.ts'
import { compare } from '../versions/core-step-metrics.ts'
import { judgeAfterState, judgeAfterStep, type AroundState, type ArtifactCall } from './core-abandoned.ts'
import { discardedSteps } from './core-cut.ts'
import type { Checkpoint, Mark } from './core-kept.ts'
import { firstPosOf, narrowed, shapesOf, type Scope } from './core-scope.ts'
import { batchesIn, readRecords } from './scan.ts'

type Abandoned = Pick<Cut, 'versions'>

/** A call of `use()`. `version`: a number or digest reference. */
interface Use extends Moment {
  version: string
}

/** For a rewind to the states of `checkpoint`. */
export function* abandonedAfterState(
  scope: Scope,
  rewind: Rewind,
  checkpoint: Checkpoint,
): Generator<void, Abandoned> {
  if (!scope.state.artifacts.hasCalls) return {}
  const { launch, savers, laterStates, earlier, from } = checkpoint
  const { calls, uses } = yield* readCalls(scope, rewind, from)
  const state = [...savers.values()].reduce((a, b) => (b.time > a.time ? b : a))
  const isAfterState = (one: Moment): boolean => compare(momentOf(savers.get(one.member) ?? state), one) < 0
  const before = yield* readEarlierSaves(scope, checkpoint, isAfterState)
  let { lastValue, advance } = yield* readValues(scope, checkpoint, from)
  // A slow save or validation may separate the state from the last value.
  if (lastValue === null)
    ({ lastValue, advance } = yield* readValues(scope, checkpoint, firstPosOf([launch])))
  const nextState = laterStates
    .map(momentOf)
    .find((one) => advance !== null && savers.has(one.member) && compare(advance, one) < 0)
  const since = scope.earlier.filter((one) => one.launch === launch && !earlier.includes(one))
  const isOfOtherTraining = (call: ArtifactCall): boolean =>
    precedes(launch, launchOf(call.member)) || since.some((one) => isAfterRewind(call, one))
  const own = calls.filter((one) => one.member.launch === launch && isAfterState(one))
  const abandoned = judgeAfterState(
    own.filter((one) => !isOfOtherTraining(one)),
    { ...before, nextStep: state.nextStep, lastValue, advance, nextState: nextState ?? null },
  )
  return noteOf(scope, rewind, [...abandoned, ...calls.filter(isOfOtherTraining)], uses)
}

/** For a rewind to a step, which has its new cut. */
export function* abandonedAfterStep(scope: Scope, rewind: Rewind): Generator<void, Abandoned> {
  const { artifacts, savedSteps } = scope.state
  // A script that names metrics may only repeat an evaluation.
  if (!artifacts.hasCalls || rewind.metrics !== null) return {}
  const discarded = [...discardedSteps(scope, rewind)].filter(({ family }) => !isAutomatic(family))
  const starts = new Map<number, number>()
  for (const { stretch, kept } of discarded) {
    const step = stretch.steps.ceiling(kept + 1)
    starts.set(step, Math.min(stretch.member.unpack().pos, starts.get(step) ?? Infinity))
  }
  const from = [...starts].reduce((first, [step, pos]) => {
    const span = savedSteps.spansOf(step).find(({ last }) => last >= pos)
    return Math.min(first, Math.max(pos, span?.first ?? pos))
  }, Infinity)
  const byMember = Map.groupBy(discarded, ({ stretch }) => stretch.member)
  const advance = yield* firstRecord(narrowed(scope, byMember), from, ({ member, seq }, shape, step) =>
    (byMember.get(member) ?? []).some(
      ({ family, stretch, kept, had }) =>
        kept < step && step <= had && stretch.pass === passOf(member, seq) && shape.families.includes(family),
    ),
  )
  if (advance === null) return {}
  const { calls, uses } = yield* readCalls(scope, rewind, advance.member.unpack().pos)
  return noteOf(scope, rewind, judgeAfterStep(calls, rewind.step, advance), uses)
}

const momentAt = (member: Member, seq: number, time: number): Moment => ({
  member,
  seq,
  time: time - member.clock.offset,
})

const momentOf = ({ member, seq, time }: Mark): Moment => momentAt(member, seq ?? Infinity, time)

const isAfterRewind = (call: Moment, { callers, firstTime }: Rewind): boolean =>
  callers.has(call.member) ? call.seq > (callers.get(call.member) ?? 0) : correctedTime(call) > firstTime

const callOf = (moment: Moment, { name, step, current }: ArtifactSaid): ArtifactCall => ({
  ...moment,
  name,
  step: step ?? current ?? null,
  hasOwnStep: step !== null,
})

/** The savers' last value before their states, and their first that shows further training. */
function* readValues(
  scope: Scope,
  { savers }: Checkpoint,
  from: number,
): Generator<void, Pick<AroundState, 'lastValue' | 'advance'>> {
  const lastValues = new Map<Member, Moment & { families: Family[] }>()
  const beyond = new Map<Member, Map<Shape, Moment[]>>()
  const shapes = new Set([...shapesOf(scope.families)].filter(({ isAutomatic }) => !isAutomatic))
  yield* readRecords(narrowed(scope, savers), from, shapes, (shape, member, pass, seq, step, time) => {
    const mark = present(savers.get(member), 'only savers are read')
    const record = momentAt(member, seq, time)
    if (seq < (mark.seq ?? Infinity)) {
      const last = lastValues.get(member)
      if (seq > (last?.seq ?? -1)) lastValues.set(member, { ...record, families: shape.families })
      else if (seq === last?.seq) last.families = last.families.concat(shape.families)
      return
    }
    const mayBeNew = step >= mark.nextStep || mark.nextStep === Infinity
    if (mayBeNew || pass > passOf(member, mark.seq ?? Infinity)) {
      const byShape = beyond.get(member) ?? new Map<Shape, Moment[]>()
      const records = byShape.get(shape) ?? []
      if (records.length < 2) beyond.set(member, byShape.set(shape, [...records, record]))
    }
  })
  // A validation of the saved weights may be logged at the next step. Only training repeats a metric.
  const repeats = [...beyond].flatMap(([member, byShape]) => {
    const logged = new Set<Family>(lastValues.get(member)?.families)
    const records = [...byShape].flatMap(([shape, own]) => own.map((record) => ({ ...record, shape })))
    for (const record of records.sort(compare)) {
      if (record.shape.families.some((family) => logged.has(family))) return [record]
      for (const family of record.shape.families) logged.add(family)
    }
    return []
  })
  return {
    lastValue: [...lastValues.values()].sort(compare).at(-1) ?? null,
    advance: repeats.sort(compare).at(0) ?? null,
  }
}

/** What its launch had saved before the checkpoint, since the last rewind. */
function* readEarlierSaves(
  scope: Scope,
  { launch, savers, earlier }: Checkpoint,
  isAfterState: (one: Moment) => boolean,
): Generator<void, Pick<AroundState, 'earlierCalls' | 'firstState'>> {
  const earlierCalls: ArtifactCall[] = []
  let firstState: Moment | null = null
  const rewinds = earlier.filter((one) => one.launch === launch)
  yield* batchesIn(
    scope,
    entriesWith(scope.ledger, [Kind.artifact, Kind.checkpoint].map(payloadTopic), firstPosOf([launch])),
    (member) => member.launch === launch,
    (member, { payloads }) => {
      for (const { kind, seq, time, body } of payloads) {
        const moment = { member, seq, time }
        if (isAfterState(moment) || !rewinds.every((one) => isAfterRewind(moment, one))) continue
        if (kind === Kind.checkpoint && savers.has(member)) firstState ??= moment
        const said = kind === Kind.artifact ? saidOf(jsonOf(body)) : null
        if (said !== null) earlierCalls.push(callOf(moment, said))
      }
    },
  )
  return { earlierCalls, firstState }
}

/** The first of the script's own values that matches. */
function* firstRecord(
  scope: Scope,
  from: number,
  matches: (record: Moment, shape: Shape, step: number) => boolean,
): Generator<void, Moment | null> {
  let first: Moment | null = null
  yield* readRecords(scope, from, shapesOf(scope.families), (shape, member, _, seq, step, time) => {
    const record = momentAt(member, seq, time)
    const isEarlier = first === null || compare(record, first) < 0
    if (isEarlier && !shape.isAutomatic && matches(record, shape, step)) first = record
  })
  return first
}

/** The calls of `artifact()` that the rewind applies to, and those of `use()` that led up to it. */
function* readCalls(
  scope: Scope,
  rewind: Rewind,
  from: number,
): Generator<void, { calls: ArtifactCall[]; uses: Use[] }> {
  const calls: ArtifactCall[] = []
  const uses: Use[] = []
  yield* batchesIn(
    scope,
    entriesWith(scope.ledger, [payloadTopic(Kind.artifact)], from),
    (member) => member.launch?.role === rewind.launch.role,
    (member, { payloads }) => {
      for (const { seq, time, body } of payloads.filter(({ kind }) => kind === Kind.artifact)) {
        const [moment, record] = [{ member, seq, time }, jsonOf(body)]
        const version = useOf(record)?.version
        const isBeforeRewind = rewind.callers.has(member) && correctedTime(moment) <= rewind.time
        if (version !== undefined && isBeforeRewind) uses.push({ ...moment, version })
        const said = saidOf(record)
        if (said === null || !scope.reaches(member, passOf(member, seq), seq)) continue
        calls.push(callOf(moment, said))
      }
    },
  )
  return { calls, uses }
}

/** Spares what the script has fetched in order to go back. */
function noteOf(
  scope: Scope,
  rewind: Rewind,
  abandoned: readonly ArtifactCall[],
  uses: readonly Use[],
): Abandoned {
  const { artifacts, savedSteps } = scope.state
  const lastUses = new Map(uses.map((use) => [use.version.replace(/[:@].*/s, ''), use]))
  const spared = [...lastUses.values()].flatMap(({ member, version }) => {
    const saves = savedSteps.calls.get(artifacts.numberOf(version)) ?? []
    // A process that has trained since may have fetched it only at its start.
    const hasTrained = passOf(member, rewind.callers.get(member) ?? 0) > 0
    return saves.filter((save) => !hasTrained || save.member.launch === rewind.launch)
  })
  const isSpared = (call: ArtifactCall): boolean =>
    spared.some(({ member, seq }) => member === call.member && seq === call.seq)
  const versions = abandoned
    .filter((call) => !isSpared(call))
    .map(({ member, seq }): [number, number] => [member.index, seq])
  return versions.length === 0 ? {} : { versions }
}
