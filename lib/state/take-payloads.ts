/** Passes each record of a batch that has no values to the part of the state that keeps it. Pure. */
import { globMatcher } from '../record/glob.ts'
import { Kind } from '../record/index.ts'
import { declarationOf } from '../record/pass-facts.ts'
import { reopen, type Standing } from './accounting/delivered.ts'
import { sectionsOf, takeCometFacts } from './comet-facts.ts'
import { isOtherTraining } from './membership/restarts.ts'
import { roleOf } from './membership/roles.ts'
import type { Members } from './membership/members.ts'
import type { Alerts } from './metadata/alerts.ts'
import type { Artifacts } from './metadata/artifacts.ts'
import type { CometView } from './metadata/comet-view.ts'
import type { RunMetadata } from './metadata/run-metadata.ts'
import type { Params } from './metadata/params.ts'
import type { Systems } from './metadata/system-metrics.ts'
import type { Metrics } from './metrics.ts'
import type { Member } from './model.ts'
import { jsonOf, sumOf } from './payload.ts'
import type { Timeline } from './rewinds/timeline.ts'
import type { Merge } from './rows/merge.ts'
import type { Rates } from './rows/rates.ts'
import { PassRows } from './rows/pass-rows.ts'
import type { Summaries } from './rows/summaries.ts'
import { takeStepFacts, type RowWarnings } from './rows/warnings.ts'
import type { Batch, EventView } from './types.ts'

/** The fields of `State` that records without values change. */
interface Kept {
  readonly roster: Members
  readonly timeline: Timeline
  readonly alerts: Alerts
  readonly artifacts: Artifacts
  readonly runMetadata: RunMetadata
  readonly rates: Rates
  readonly standings: ReadonlyMap<string, Standing>
  readonly summaries: Summaries
  readonly events: EventView[]
  readonly rowWarnings: RowWarnings
  comet: CometView | null
  ignoresLabels: boolean
}

export interface PayloadTargets {
  state: Kept
  metrics: Metrics
  merge: Merge
  params: Params
  systems: Systems
}

type Body = Record<string, unknown>

/** Takes the records from seq `from` on. `at` is the time of the ledger entry. */
export function takePayloads(
  to: PayloadTargets,
  member: Member,
  batch: Batch,
  from: number,
  at: number,
): void {
  const [{ state }, details] = [to, member.edit()]
  for (const { seq, kind, time, body: bytes } of batch.payloads) {
    if (seq < from) continue
    // Text stays in the ledger: it is counted, never parsed.
    if (kind === Kind.text) {
      details.textLines++
      continue
    }
    const body = jsonOf(bytes)
    if (kind === Kind.facts && member.seat !== null) {
      // An agent's alert belongs to the lowest rank of its node.
      const { role, rank } = member.seat
      state.alerts.take(body, { role: role.name, rank, calledAt: time + member.clock.offset, at })
      state.rowWarnings.add(takeStepFacts(to.metrics, member, seq, body))
      state.rates.takeFacts(member, seq, body)
      takeCometFacts(state, to.metrics, member, body, at)
      if (declarationOf(body) !== null) {
        to.merge.passes ??= new PassRows(state.timeline, to.metrics.merges)
        to.merge.passes.usesLabels = state.comet !== null
      }
    }
    const isResult = kind === Kind.params || (kind === Kind.facts && (body['summary'] ?? body['others']))
    if (isResult && !member.hasOldMergeRules) reopen(state.standings)
    if (kind === Kind.params) state.comet?.takeParams(member, body)
    if (kind === Kind.params) to.params.set(member, body.params, sectionsOf(body))
    else if (kind === Kind.lost) details.lostInBand += sumOf(body.points)
    else if (kind === Kind.refused) details.refused += sumOf(body.values)
    else if (kind === Kind.event) state.events.push({ instance: member.instance, seq, time, event: body })
    else if (kind === Kind.end) details.end = body
    else if (kind === Kind.artifact) state.artifacts.take(member, seq, time, body)
    else if (kind === Kind.define) takeDefinition(to, member, seq, body, at)
    else takeDeclaration(to, member, seq, kind, body)
  }
  if (batch.payloads.length === 0) return
  const redefined = to.metrics.settle()
  state.rates.redefined(redefined)
  state.summaries.redefined(redefined)
}

function takeDefinition(to: PayloadTargets, member: Member, seq: number, body: Body, at: number): void {
  const { state, metrics, merge } = to
  const reachesBack = metrics.merges.declare(member, seq, body, state.roster.list)
  metrics.declare(member, seq, body)
  state.rates.declare(member, seq, body)
  if (!reachesBack) return
  const [matches, role] = [globMatcher(String(body['metric'])), roleOf(member.unpack().origin)]
  for (const metric of metrics.list.filter((one) => one.role === role && matches(one.name))) {
    if (!merge.repeats.has(metric)) merge.repeats.takeEarly(metric, state.roster.list, at)
    if (metric.family.sealed.top < 0) continue
    state.summaries.changed(metric)
    state.rates.rewound(metric.family, 0)
  }
}

function takeDeclaration(to: PayloadTargets, member: Member, seq: number, kind: number, body: Body): void {
  const { state, metrics } = to
  if (kind === Kind.resume) metrics.merges.resumed(member, seq, body)
  if (kind === Kind.layout) takeLayout(to, member, seq, body)
  else if (kind === Kind.open) {
    member.edit().open = isOtherTraining(member, body) ? { ...body, isOtherTraining: true } : body
    to.params.set(member, body['config'])
  } else state.runMetadata.take(member, seq, kind, body)
}

export function takeLayout(to: PayloadTargets, member: Member, seq: number, { id, names }: Body): void {
  if (typeof id !== 'number' || !Array.isArray(names) || member.layouts.has(id)) return
  const { origin } = member.unpack()
  const isSystem = origin.role === 'agent'
  const shape = isSystem
    ? to.systems.metrics.shape(names.map(String), origin.worldSize)
    : to.metrics.shape(names.map(String), origin.worldSize, roleOf(origin))
  member.layouts.set(id, { shape, from: seq })
  if (!isSystem) to.state.rates.adopt(shape.metrics)
}
