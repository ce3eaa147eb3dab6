/**
 * Health of a run from the stream itself: stragglers, a hang, the first NaN, missing ranks. Pure.
 *
 * In: the batches of accepted members in ledger order; the time as an argument. Out: `health` of the status.
 * Invariants: what entries tell (paces, first NaN) is the same live and on replay, and the first NaN does not
 * depend on the order of arrival; time and beats only bear on hang and missing. A batch costs its values one
 * comparison each, and at most PACE_STEPS records per layout beside that.
 * It decides nothing: no seal, no end depends on it.
 */
import type { RoleActivity } from '../diagnosis/activity.ts'
import type { Finding } from '../record/diagnosis.ts'
import {
  HANG_AFTER_MS, HANG_ALL_AFTER_MS, HANG_FACTOR, HEIR_AFTER_MS, LATE_MS_MIN, LOCKSTEP_MIN, PACE_MIN,
  NONFINITE_METRICS_MAX, PACE_STEPS, STRAGGLER_RATIO,
} from './limits.ts'
import { DEFAULT_ROLE, jsonNumber, Kind } from '../record/index.ts'
import type { LoggedNonfinite } from '../record/nonfinite.ts'
import type { HealthStatus, OddValue, Straggler } from '../record/run-status.ts'
import type { Members } from './members.ts'
import { shapeOf } from './merge.ts'
import { isOlder, type Member, type Metric, type Role, type Shape } from './model.ts'
import { compareWithPeers, type FirstNonfinite } from './nonfinite.ts'
import { lower, Pace } from './pace.ts'
import { rankText } from './params.ts'
import { jsonOf } from './payload.ts'
import { compareRoles, roleField, worldSizeOf } from './roles.ts'
import { callsLog, isLive, offsetOf, pacesOf, runnersOf, stagesOf, type Runner } from './runners.ts'
import type { Batch } from './types.ts'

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
    const pace = member.pace ??= new Pace()
    let first = from
    for (const { kind, seq, body } of batch.payloads) {
      if (kind !== Kind.resume || seq < from) continue
      const { step } = jsonOf(body)
      if (typeof step !== 'number') continue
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
      if (count > 0 && seqs[0]! >= first) pace.logged(shape, count)
      this.scan(member, shape.metrics, group)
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
        metric: metric.name, ...roleField(metric.role), rank: odd.member.origin.rank, step: odd.step,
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

  loggedNonfinite(members: readonly Member[]): LoggedNonfinite[] {
    const earliest = [...this.odd].sort(([, a], [, b]) => a.step - b.step).slice(0, NONFINITE_METRICS_MAX)
    return earliest.map(([metric, odd]) => compareWithPeers(metric, odd, members))
  }

  private scan(member: Member, metrics: readonly Metric[], { count, values, steps, seqs }: Group): void {
    for (let at = 0; at < values.length; at++) {
      const value = values[at]!
      if (value - value === 0) continue
      const [metric, i] = [metrics[Math.floor(at / count)]!, at % count]
      const [known, step] = [this.odd.get(metric), steps[i]!]
      if (known !== undefined && known.step < step) continue
      const ranks = (known?.step === step ? known.ranks : new Set<number>()).add(member.origin.rank)
      const found = { member, step, seq: seqs[i]!, value, ranks }
      if (known === undefined || isBefore(found, known)) this.odd.set(metric, found)
    }
  }
}

type Findings = { role: string } & Pick<HealthStatus, 'stragglers' | 'hang' | 'missing'>

/** Findings come first. Log times are used only for what the role's probes cannot tell. */
function findingsOf(role: Role, facts: HealthFacts): Findings {
  const [named, activity] = [roleField(role.name), facts.activity.get(role.name)]
  const open = facts.findings.filter((one) => isOfRole(one, role.name) && one.resolvedAt === undefined)
  const runners = runnersOf(role)
  const logged = activity?.isTimed === true ? [] : stagesOf(runners).flatMap(stragglersOf)
  const diagnosed = open.filter(({ kind, ranks }) =>
    kind === 'straggler' && !logged.some(({ rank }) => rank === ranks[0]))
  const stragglers = [...logged, ...diagnosed.map(stragglerOfFinding)]
  const hung = facts.over ? undefined : open.findLast(({ kind }) => kind === 'hang')
  const hang = hung !== undefined ? hangOfFinding(hung, role, facts.now)
    : activity?.isGrouped === true ? null : hangOf(role, runners.filter(isLive), facts)
  return {
    role: role.name, stragglers: stragglers.map((one) => ({ ...named, ...one })),
    hang: hang && { ...named, ...hang }, missing: missingOf(role, facts),
  }
}

const isOfRole = ({ role = DEFAULT_ROLE }: Finding, name: string): boolean => role === name

const allRanksOf = (role: Role): string => rankText([...Array(worldSizeOf(role)).keys()])

const stragglerOfFinding = ({ id, ranks, ratio = 1 }: Finding): Straggler =>
  ({ rank: ranks[0]!, ratio, finding: id })

function hangOfFinding(finding: Finding, role: Role, now: number): HealthStatus['hang'] {
  const { id, ranks, step, since = finding.at } = finding
  const sinceStep = Math.max(0, (step ?? 0) - 1)
  const isKnown = ranks.length > 0
  return {
    ranks: isKnown ? rankText(ranks) : allRanksOf(role), sinceStep,
    forMs: Math.max(0, Math.round(now - since)), others: isKnown ? sinceStep : null, finding: id,
  }
}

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
    other !== member.rank && other.lives.some(({ tracks }) => (tracks.get(shape)?.progress ?? -1) >= step)))
}

/** By step, then rank, then life: whatever the order of arrival. */
function isBefore(a: Odd, b: Odd): boolean {
  if (a.step !== b.step) return a.step < b.step
  if (a.member === b.member) return a.seq < b.seq
  const ranks = a.member.origin.rank - b.member.origin.rank
  return ranks < 0 || (ranks === 0 && isOlder(a.member, b.member))
}

/**
 * Two signs. Without synchronisation a slow rank falls behind: its steps take longer than those of the
 * others. With it (DDP) all steps take the same time, as everybody waits for the slowest; it shows by logging
 * each step later than the others, by a part of the step. That means something only in lockstep: ranks that
 * run freely differ by when they began.
 */
function stragglersOf(runners: readonly Runner[]): Straggler[] {
  const behind = pacesOf(runners).filter((pace) => pace.isLive && pace.isBehind)
  const found: Straggler[] = behind.map(({ rank, stepMs, usualMs }) =>
    ({ rank, ratio: round(stepMs / usualMs, 2), stepMs: round(stepMs, 1) }))
  const logging = runners.filter((runner) => isLive(runner) && callsLog(runner))
  if (logging.length < 2 || !inLockstep(logging)) return found
  const usual = lower(logging.map(({ stepMs }) => stepMs))
  latenessOf(logging).forEach((lateMs, i) => {
    const [{ rank }, ratio] = [logging[i]!, usual / (usual - lateMs)]
    if (lateMs < LATE_MS_MIN || lateMs >= usual || ratio <= STRAGGLER_RATIO) return
    if (!behind.some((one) => one.rank === rank)) {
      found.push({ rank, ratio: round(ratio, 2), lateMs: round(lateMs, 1) })
    }
  })
  return found
}

/** For long enough, and still no rank is ahead. */
function inLockstep(runners: readonly Runner[]): boolean {
  const tops = runners.map(({ pace }) => pace.top)
  const together = Math.max(...tops) - Math.min(...tops) <= 2
  return together && runners.every(({ pace }) => pace.length >= LOCKSTEP_MIN)
}

/** Per runner: by how much it usually logs a step after the others, 0 where that cannot be told. */
function latenessOf(runners: readonly Runner[]): number[] {
  const lates: number[][] = runners.map(() => [])
  const typical = [...runners].sort((a, b) => a.pace.top - b.pace.top)[(runners.length - 1) >> 1]!
  for (const step of typical.pace.newest()) {
    const times = Float64Array.from(runners, ({ pace, offset }) => pace.timeOf(step) + offset)
    // NaN, of those that have not logged it, sorts last.
    const sorted = times.slice().sort()
    let there = sorted.length
    while (there > 0 && Number.isNaN(sorted[there - 1])) there--
    if (2 * there < runners.length || there < 2) continue
    const middle = sorted[(there - 1) >> 1]!
    times.forEach((time, i) => {
      if (time === time) lates[i]!.push(time - middle)
    })
  }
  return lates.map((list) => (2 * list.length < PACE_MIN ? 0 : lower(list)))
}

/**
 * A rank has stopped when it was silent for many times its usual pause. It is named only if another rank has
 * logged a step that it lacks: a rank that waits is silent too. Otherwise this may as well be an evaluation,
 * so that takes longer to tell, and a probe that shows work rules it out.
 */
function hangOf(role: Role, runners: readonly Runner[], facts: HealthFacts): HealthStatus['hang'] {
  const { now, woke } = facts
  const workedAt = facts.activity.get(role.name)?.workedAt ?? new Map<number, number>()
  const heard = runners.filter(({ member }) => member.soft === null || now - member.soft.at < HEIR_AFTER_MS)
  const silence = ({ member, offset }: Runner): number => now - Math.max(member.lastTime! + offset, woke)
  const stopped = new Set(heard.filter((runner) =>
    silence(runner) > Math.max(HANG_AFTER_MS, HANG_FACTOR * runner.pauseMs) && !isOnItsWay(runner.member)))
  if (stopped.size === 0) return null
  const isIdle = (rank: number): boolean => now - (workedAt.get(rank) ?? -Infinity) > HANG_AFTER_MS
  const behind = stagesOf(heard)
    .flatMap((stage) => lackingSteps(stage).filter((runner) => stopped.has(runner) && isIdle(runner.rank)))
    .sort((a, b) => a.rank - b.rank)
  const ranks = behind.length > 0 ? behind : heard
  const sinceStep = Math.min(...ranks.map(({ pace }) => pace.top))
  const forMs = Math.round(Math.max(...ranks.map(silence)))
  if (behind.length > 0 && behind.length < heard.length) {
    const others = Math.max(...heard.map(({ pace }) => pace.top))
    return { ranks: rankText(behind.map(({ rank }) => rank)), sinceStep, forMs, others }
  }
  if (stopped.size < heard.length || forMs < HANG_ALL_AFTER_MS) return null
  if (![...workedAt.keys()].every(isIdle)) return null
  return { ranks: allRanksOf(role), sinceStep, forMs, others: null }
}

/** Those whose next record was due at a step at which another rank has logged the same metrics. */
function lackingSteps(stage: readonly Runner[]): Runner[] {
  return [stage.filter(callsLog), stage.filter((runner) => !callsLog(runner))].flatMap((alike) => {
    const fronts = new Map<Shape, number>()
    for (const { member } of alike) {
      for (const [shape, { progress }] of member.tracks) {
        fronts.set(shape, Math.max(progress, fronts.get(shape) ?? -1))
      }
    }
    return alike.filter(({ member, pace, pauseMs, stepMs }) => {
      const due = pace.top + Math.max(1, Math.round(pauseMs / stepMs) || 1)
      return [...member.tracks.keys()].some((shape) => fronts.get(shape)! >= due)
    })
  })
}

/** Its agent knows of more than has come. */
const isOnItsWay = ({ soft, admitted }: Member): boolean =>
  soft !== null && soft.logged - soft.lost > admitted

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
    const since = Math.max(current.soft?.at ?? current.joinedAt, woke)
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

const round = (value: number, digits: number): number => Number(value.toFixed(digits))
