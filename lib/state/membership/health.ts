/**
 * Health of a run from the stream itself: the first NaN, missing ranks, and the times by which
 * diagnosis/health.ts finds stragglers and a hang. Pure.
 *
 * In: the batches of accepted members in ledger order; the time as an argument. Out: `health` of the status.
 * Invariants: what entries tell (paces, first NaN) is the same live and on replay, and the first NaN does not
 * depend on the order of arrival; time and beats only bear on hang and missing. A batch costs its values one
 * comparison each, and at most PACE_STEPS records per layout beside that.
 * It decides nothing: no seal, no end depends on it.
 */
import type { RoleActivity } from '../../diagnosis/activity.ts'
import { hangOf, stragglersOf } from '../../diagnosis/health.ts'
import type { Finding } from '../../record/diagnosis.ts'
import { NONFINITE_METRICS_MAX, PACE_STEPS } from '../limits.ts'
import { DEFAULT_ROLE, jsonNumber, Kind } from '../../record/index.ts'
import type { LoggedNonfinite } from '../../record/nonfinite.ts'
import type { HealthStatus, OddValue } from '../../record/run-status.ts'
import type { Members } from './members.ts'
import { shapeOf } from '../shaped-groups.ts'
import { isOlder, partsOf, type Member, type Metric, type Role } from '../model.ts'
import { compareWithPeers, type FirstNonfinite } from './nonfinite.ts'
import { Pace } from './pace.ts'
import { rankText } from '../metadata/params.ts'
import { jsonOf } from '../payload.ts'
import { compareRoles, roleField, worldSizeOf } from './roles.ts'
import { offsetOf, stagesOf } from './runners.ts'
import type { Batch } from '../types.ts'
import { stepOfResume } from '../../record/run-state.ts'

type Group = Batch['groups'][number]

/** A value that is not finite, and what orders it among others of its metric. */
interface Odd extends FirstNonfinite {
  seq: number
}

export interface HealthFacts {
  members: Members
  now: number
  /** When this aggregator began to listen; no silence that it could not hear counts. */
  woke: number
  joinTimeoutMs: number
  /** The session is draining or ended: nobody joins any more. */
  over: boolean
  /** The run has ended without knowing how some of its ranks did. */
  isPartial: boolean
  findings: readonly Finding[]
  /** By role; absent for a role without probes. */
  activity: ReadonlyMap<string, RoleActivity>
}

export class Health {
  private readonly odd = new Map<Metric, Odd>()

  /** Records with a seq ≥ `from`. */
  take(member: Member, batch: Batch, from: number): void {
    const pace = member.edit().pace ??= new Pace()
    let first = from
    for (const { kind, seq, body } of batch.payloads) {
      if (kind !== Kind.resume || seq < from) continue
      const step = stepOfResume(jsonOf(body))
      if (step === null) continue
      pace.rewind(step)
      first = seq
    }
    for (const group of batch.groups) {
      const { count, seqs, steps, times } = group
      if (count > 0 && seqs[0]! >= first) pace.begin(steps[0]!)
      for (let i = Math.max(0, count - PACE_STEPS); i < count; i++) {
        if (seqs[i]! >= first) pace.reached(steps[i]!, times[i]!)
      }
      const shape = shapeOf(member, batch, group)
      if (shape === null) continue
      if (count > 0 && seqs[0]! >= first) for (const part of partsOf(shape)) pace.logged(part, count)
      this.scan(member, shape.metrics, group)
    }
    for (const group of batch.unmatched) {
      const shape = shapeOf(member, batch, group)
      if (shape !== null) this.scan(member, shape.metrics, group)
    }
  }

  view(facts: HealthFacts): HealthStatus {
    const main = facts.members.mainRoles()
    const roles = [...facts.members.roles.values()]
      .sort((a, b) => Number(main.includes(b)) - Number(main.includes(a)) || compareRoles(a.name, b.name))
      .map((role) => findingsOf(role, facts))
    const missingByRole = roles.flatMap(({ role, missing }) =>
      missing === null ? [] : { role, ranks: missing })
    return {
      lag: lagOf(facts),
      stragglers: roles.flatMap(({ stragglers }) => stragglers).sort((a, b) => b.ratio - a.ratio),
      hang: roles.find(({ hang }) => hang !== null)?.hang ?? null,
      firstNaN: [...this.odd].map(([metric, odd]) => ({
        metric: metric.name, ...roleField(metric.role), rank: odd.member.unpack().origin.rank, step: odd.step,
        kind: jsonNumber(odd.value) as OddValue['kind'],
        ...!isOrigin(metric, odd, facts) && { originUnknown: true as const },
      })).sort((a, b) => a.step - b.step || (a.metric < b.metric ? -1 : 1)),
      missing: main.length === 0 ? null : roles[0]!.missing,
      ...missingByRole.some(({ role }) => role !== DEFAULT_ROLE) && { missingByRole },
    }
  }

  get hasNonfinite(): boolean {
    return this.odd.size > 0
  }

  loggedNonfinite(): LoggedNonfinite[] {
    const earliest = [...this.odd].sort(([, a], [, b]) => a.step - b.step).slice(0, NONFINITE_METRICS_MAX)
    return earliest.map(([metric, odd]) => compareWithPeers(metric, odd))
  }

  private scan(member: Member, metrics: readonly Metric[], group: Group): void {
    const { count, values, steps, seqs, weights } = group
    for (let at = 0; at < values.length; at++) {
      const value = values[at]!
      if (value - value === 0) continue
      const [metric, i] = [metrics[Math.floor(at / count)]!, at % count]
      // A mean over no samples is NaN, which is no fault.
      if (weights?.[i] === 0) continue
      const [known, step] = [this.odd.get(metric), steps[i]!]
      if (known !== undefined && known.step < step) continue
      const ranks = (known?.step === step ? known.ranks : new Set<number>()).add(member.unpack().origin.rank)
      const found = { member, step, seq: seqs[i]!, value, ranks }
      if (known === undefined || isBefore(found, known)) this.odd.set(metric, found)
    }
  }
}

type Findings = { role: string } & Pick<HealthStatus, 'stragglers' | 'hang' | 'missing'>

function findingsOf(role: Role, facts: HealthFacts): Findings {
  const [named, activity] = [roleField(role.name), facts.activity.get(role.name)]
  const findings = facts.findings.filter((one) => isOfRole(one, role.name) && one.resolvedAt === undefined)
  const known = { ...facts, stages: stagesOf(role), findings, activity }
  const hang = hangOf(known)
  return {
    role: role.name, stragglers: stragglersOf(known).map((one) => ({ ...named, ...one })),
    hang: hang && { ...named, ...hang, ranks: rankText(hang.ranks ?? [...Array(worldSizeOf(role)).keys()]) },
    missing: missingOf(role, facts),
  }
}

const isOfRole = ({ role = DEFAULT_ROLE }: Finding, name: string): boolean => role === name

/**
 * Averaging spreads a NaN within one step. So the rank that logged it first is its origin only if it was
 * alone, another rank has logged the metric that far, and no finding names a different rank.
 */
function isOrigin(metric: Metric, { member, step, ranks }: Odd, { findings }: HealthFacts): boolean {
  const { role, rank } = member.rank ?? {}
  if (role === undefined || (role.ranks.size === 1 && worldSizeOf(role) <= 1)) return true
  const clears = (finding: Finding): boolean => finding.kind === 'nonfinite' && isOfRole(finding, role.name)
    && (finding.step ?? step) <= step && !finding.ranks.includes(rank!)
  if (ranks.size > 1 || findings.some(clears)) return false
  return metric.family.shapes.some((shape) => shape.column.has(metric) && shape.ranks.some((other) =>
    other !== member.rank
    && other.lives.findLastIndex((one) => (one.unpack().tracks.get(shape)?.progress ?? -1) >= step) >= 0))
}

/** By step, then rank, then life: whatever the order of arrival. */
function isBefore(a: Odd, b: Odd): boolean {
  if (a.step !== b.step) return a.step < b.step
  if (a.member === b.member) return a.seq < b.seq
  const ranks = a.member.unpack().origin.rank - b.member.unpack().origin.rank
  return ranks < 0 || (ranks === 0 && isOlder(a.member, b.member))
}

/**
 * Ranks that never came, and live ones of whose agent nothing was heard for as long. A rank need not log:
 * most scripts log on rank 0 only, and a rank with a probe is known to have started.
 */
function missingOf(role: Role, facts: HealthFacts): string | null {
  const { now, woke, joinTimeoutMs, over, isPartial } = facts
  const isRankZeroOnly = role.ranks.size === 1 && role.ranks.has(0) && !isPartial
  const probed = facts.activity.get(role.name)?.workedAt
  const missing: number[] = []
  const waited = over || now - Math.max(role.firstJoinAt, woke) >= joinTimeoutMs
  for (let rank = 0; rank < worldSizeOf(role); rank++) {
    const known = role.ranks.get(rank)
    if (known === undefined || known.isPool) {
      if (waited && !isRankZeroOnly && probed?.has(rank) !== true) missing.push(rank)
      continue
    }
    const { current } = known
    if (current === null) continue
    const since = Math.max(current.soft?.at ?? current.unpack().joinedAt, woke)
    if (now - since >= joinTimeoutMs) missing.push(rank)
  }
  return missing.length === 0 ? null : rankText(missing)
}

function lagOf({ members, now }: HealthFacts): HealthStatus['lag'] {
  let lag: HealthStatus['lag'] = null
  for (const { role, rank, current } of members.ranksInOrder()) {
    if (current === null || current.lastTime === null) continue
    const ms = Math.max(0, Math.round(now - current.lastTime - offsetOf(current)))
    if (lag === null || ms > lag.ms) lag = { ...roleField(role.name), rank, ms }
  }
  return lag
}
