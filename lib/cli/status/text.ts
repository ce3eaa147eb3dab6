import { brief, count, plural } from '../../base/terminal.ts'
import { lastFailures } from '../../record/findings.ts'
import { failureLine, signalText } from '../../record/failure-text.ts'
import { rowWarningsOf, rowWarningText, unmatchedText } from '../../record/row-warnings.ts'
import { omissionText } from '../../record/omissions.ts'
import { refusalAdvice } from '../../record/refusal-text.ts'
import type {
  BackendStatus, BooksStatus, ClockStatus, Failure, MemberStatus, MetricStatus, NodeStatus,
} from '../../record/run-status.ts'
import { mainMetrics } from '../../state/main-metrics.ts'
import { artifactFields } from './artifacts-text.ts'
import type { AxisLabel } from './axes.ts'
import { size } from '../artifacts/text.ts'
import { findingFields } from './findings-text.ts'
import type { Goodput } from '../../record/diagnosis.ts'
import { healthFields, paramsText, short } from './health-text.ts'
import { loaderFields } from './loader-text.ts'
import { launchFields } from './launches-text.ts'
import { provenanceFields } from './provenance-text.ts'
import { roleColumn, roleFields } from './roles-text.ts'
import { crashStepNote, rankStepNote } from './step-notes.ts'
import { compareRoles } from '../../state/membership/roles.ts'
import { duration, style, table } from '../io/output.ts'
import type { ShownStatus } from '../../reader/live-status.ts'
import { durationAt } from '../../record/duration.ts'
import { checkOffText } from '../../record/check-text.ts'
import { stopText } from '../../record/stop.ts'

/** More ranks or metrics than a screen holds are counted, not listed; --json has all of them. */
export const LISTED_MAX = 16
const NOTES_CHARS_MAX = 200

const GOOD = new Set(['live', 'ended', 'finished'])
const BAD = new Set(['failed', 'killed', 'lost', 'interrupted', 'refused', 'silent'])
export const paint = (word: string): string =>
  BAD.has(word) ? style('red', word) : GOOD.has(word) ? style('green', word) : word

export type Field = [name: string, text: string]

/** A run on one screen: who it is, how it stands, then what is wrong, then ranks and metrics. */
export function statusText(status: ShownStatus, now: number, glob?: string, x?: AxisLabel): string {
  const head = fieldsOf(status, now, true).map((field) => `${fieldLine(field)}\n`).join('')
  const { members, failed, metrics } = status
  // Who named them wants to see them.
  const listed = glob === undefined ? LISTED_MAX : Infinity
  const none = glob === undefined || metrics.length > 0 ? '' : `\n${noMetric(glob)}\n`
  return [
    head, ...section(memberTable(members, failed, LISTED_MAX), members.length, LISTED_MAX, 'ranks'),
    rankStepNote(status),
    ...section(metricTable(status, listed, x), metrics.length, listed, 'metrics'), none,
    paramsText(status.summary ?? [], 'summary', 'summary values'), paramsText(status.params),
  ].join('')
}

export const noMetric = (glob: string): string => `no metric matches ${glob}`
export const fieldLine = ([name, text]: Field): string => `${style('dim', name.padEnd(9))}  ${text}`

/** What is said of a run beside its tables. A field without a name goes on with the one before. */
export function fieldsOf(status: ShownStatus, now: number, withDetails = false): Field[] {
  const { members, clocks = [], denied = 0 } = status
  const live = members.filter((member) => member.state === 'live').length
  const joined = new Set(members.map((member) => member.rank)).size
  const work = workLine(status)
  const named = [status.project, status.name].filter((part) => part !== '' && part !== status.run)
  const title = named.join(' · ')
  return [
    ['run', `${style('bold', status.run)}${title === '' ? '' : `  ${title}`}`],
    ['state', `${paint(status.state)}${status.status === null ? '' : `, ${paint(status.status)}`}`
      + timeOf(status, now)],
    ...findingFields(status, now, withDetails),
    ['key', status.key],
    ...status.user === undefined ? [] : [['user', status.user] satisfies Field],
    ...forkFields(status),
    ...status.inPlaceOf === undefined ? []
      : [['job', `was to resume run ${status.inPlaceOf}, but no rank joined`] satisfies Field],
    ...describedFields(status),
    ...status.roles !== undefined ? roleFields(status.roles)
      : status.ranks === 0 && joined === 0 ? [] // No rank has called init(), so their number is unknown.
      : [['ranks', `${ranksText(status, joined)}${live > 0 ? `, ${live} live` : ''}`] satisfies Field],
    ...goodputFields(status.goodput),
    ...loaderFields(status.phases),
    ...(status.checksOff ?? []).map((off): [string, string] => ['diagnosis', checkOffText(off)]),
    ['points', pointsLine(status)],
    ...artifactFields(status.artifacts, status.artifactProblems),
    ...status.backends.flatMap((backend): Field[] =>
      [['backend', backendLine(backend)], ...omissionFields(backend), ...unsupportedFields(backend),
        ...callFields(backend)]),
    ...(work === '' ? [] : [['processes', work] satisfies Field]),
    ...(status.state === 'ended' ? [] : nodeFields(status.nodes ?? [])),
    ['directory', status.bucket !== undefined ? `${status.bucket.url}/${status.run}`
      : clocks.length > 1 ? `${status.host}:${status.dir}` : status.dir],
    ...provenanceFields(status.provenance), ...launchFields(status),
    ...(status.unlogged ?? []).map((why): Field => ['not logged', why]),
    ...clocks.length > 1 ? [['clocks', clocksLine(clocks)] satisfies Field] : [],
    ...denied === 0 ? []
      : [['denied', `${plural(denied, 'connection')} without the run secret`] satisfies Field],
    ...troubleFields(status),
  ]
}

/** Many scripts log only on rank 0, which must not read like a lost rank. */
function ranksText({ ranks, members, status, health }: ShownStatus, joined: number): string {
  const isHealthy = status === 'finished' || (status === null && !health?.missing?.length)
  const isRankZeroOnly = joined === 1 && members[0]?.rank === 0
  // A failure or a signal does not change which ranks log.
  const isComplete = isRankZeroOnly
    ? isHealthy || ['failed', 'killed', 'preempted'].includes(status ?? '')
    : status === 'finished'
  if (joined >= ranks || !isComplete) return `${joined} of ${ranks}`
  return `${ranks} (logging on ${isRankZeroOnly ? 'rank 0 only' : plural(joined, 'rank')})`
}

/** What people say of it. */
function describedFields({ group, notes, tags = [], archived }: ShownStatus): Field[] {
  return [
    ...archived === undefined ? [] : [['archived', 'yes'] satisfies Field],
    ...group === undefined ? [] : [['group', group] satisfies Field],
    ...tags.length === 0 ? [] : [['tags', tags.join(', ')] satisfies Field],
    ...notes === undefined ? [] : [['notes', short(notes, NOTES_CHARS_MAX)] satisfies Field],
  ]
}

function forkFields({ fork }: ShownStatus): Field[] {
  if (fork === undefined) return []
  const failure = style('red', `; its history is incomplete: ${fork.error}`)
  const note = { complete: '', copying: '; copying its history', failed: failure }[fork.state]
  return [['fork of', `${fork.run} at step ${fork.step}${note}`]]
}

function troubleFields(status: ShownStatus): Field[] {
  const { stopped, requestedStop } = status
  return [
    ...requestedStop === undefined ? [] : [['stopped', stopText(requestedStop)] satisfies Field],
    ...stopped === undefined ? [] : [['stopped', signalText(stopped)] satisfies Field],
    ...failureFields(status), ...crashStepNote(status), ...omittedFields(status),
    ...healthFields(status),
    ...status.incomplete === undefined ? [] : [['copy', style('red', status.incomplete)] satisfies Field],
    ...status.missingAssets === undefined ? [] : [['files', status.missingAssets] satisfies Field],
    ...(status.gaps ?? []).map((what): Field => ['gap', style('red', what)]),
    ...rowWarningsOf(status).map((one): Field => [
      'ranks' in one ? 'steps' : 'replaced',
      style('yellow', rowWarningText(one, status.bucket ? status.run : status.dir)),
    ]),
    ...unmatchedFields(status),
    ...(status.damages ?? []).map((what): Field => ['damaged', style('red', what)]),
    ...[elsewhere(status.members, status.dir) ?? []].flat().map((text): Field => ['elsewhere', text]),
    ...(status.fault === null ? [] : [['fault', style('red', status.fault)] satisfies Field]),
    ...(status.reason === null ? []
      : [['refused', refusal(status.reason, status)] satisfies Field]),
    ...(status.unindexed === undefined ? []
      : [['parquet', `incomplete; to build the files, run: rankzero sync ${status.dir}`] satisfies Field]),
    ...(status.remedy === undefined ? [] : [['to do', status.remedy] satisfies Field]),
  ]
}

function unmatchedFields({ books, unmatchedCounts = 0, bucket, run, dir }: ShownStatus): Field[] {
  const text = unmatchedText(books?.unmatched ?? 0, unmatchedCounts, bucket ? run : dir)
  return text === null ? [] : [['unmatched', text]]
}

/** A pool can lose thousands of workers, so tolerated failures are cut short. */
function failureFields(status: ShownStatus): Field[] {
  const [{ failed }, last] = [status, new Set(lastFailures(status))]
  const hidden = new Set(failed.filter(({ tolerated }) => tolerated).slice(LISTED_MAX))
  const fields = failed.filter((one) => !hidden.has(one)).map((one): Field => {
    const note = one.recovered ? ' (recovered)' : one.tolerated ? ' (does not affect the status)'
      : last.has(one) ? '' : ' (an earlier attempt)'
    return ['failed', `${style(one.tolerated ? 'yellow' : 'red', failureLine(one))}${note}`]
  })
  return hidden.size === 0 ? fields : [...fields, ['', `… ${count(hidden.size)} more failures (see --json)`]]
}

/** Of a run that nobody speaks for, the time is that of its last sign; of another host's, it is told, too. */
function timeOf(status: ShownStatus, now: number): string {
  const { state, startedAt, endedAt, updatedAt, processes } = status
  if (startedAt === 0) return ''
  if (endedAt !== null) return `, took ${duration(durationAt(status, endedAt))}`
  const seen = `last seen ${duration(now - updatedAt)} ago`
  if (state === 'interrupted' || state === 'silent') {
    return `, ran for ${duration(durationAt(status, updatedAt))}, ${seen}`
  }
  const isAway = processes.some(({ role, alive }) => role === 'aggregator' && alive === null)
  return `, running for ${duration(durationAt(status, now))}${isAway ? `, ${seen}` : ''}`
}

const filesText = (files: BackendStatus['assets'], noun: string): string =>
  (['pending', 'rejected'] as const).filter((what) => (files?.[what] ?? 0) > 0)
    .map((what) => `, ${plural(files![what]!, noun)} ${what}`).join('')

/** The line of the backend has the reason for versions. */
const omissionFields = ({ omissions = [] }: BackendStatus): Field[] =>
  omissions.filter(({ unit }) => unit !== 'version').map((one) => ['', omissionText(one)])

function unsupportedFields({ unsupported }: BackendStatus): Field[] {
  if (unsupported === undefined) return []
  const { versions = 0, assets = 0, largeFiles = 0, histograms = 0, confusionMatrices = 0 } = unsupported
  const parts = [
    versions > 0 && plural(versions, 'artifact version'), assets > 0 && plural(assets, 'asset'),
    largeFiles > 0 && `${plural(largeFiles, 'file')} over 2 GiB`,
    histograms > 0 && `the histograms of ${plural(histograms, 'name')}`,
    confusionMatrices > 0 && `the confusion matrices of ${plural(confusionMatrices, 'name')}`,
  ]
  return [['', `not sent, because it cannot take them: ${parts.filter(Boolean).join(', ')}`]]
}

function backendLine(
  { name, state, pending, fault, ageMs, use, archive, missing, assets, versions, ...rare }: BackendStatus,
): string {
  const more = ([['rejected', rare.rejected], ['not sent', rare.thinned]] as const)
    .map(([what, points]) => points === undefined ? '' : `, ${count(points)} ${what}`).join('')
  const age = ageMs === undefined ? '' : `, oldest ${duration(ageMs)}`
  const spent = use === undefined ? ''
    : `, ${count(use.used)} of ${count(use.max)} calls in ${duration(use.windowMs)}`
  const sent = versions?.pending && versions.bytes > 0 ? ` (${size(versions.bytes)} sent)` : ''
  const files = filesText(assets, 'asset') + filesText(versions, 'version') + sent
  const file = archive === undefined ? ''
    : `; pending data${versions?.pending ? ', except artifact versions,' : ''} is saved in ${archive}`
  const lacks = [missing, versions?.refusal === fault ? undefined : versions?.refusal]
    .map((text) => text === undefined ? '' : `; ${style('red', text)}`).join('')
  return `${name} ${paint(state)}, ${count(pending)} pending${files}${age}${more}${spent}${file}${lacks}`
    + `${fault === undefined ? '' : `; ${style('red', fault)}`}`
}

/** Only what is lost or pending; `audit` accounts for the rest. */
function pointsLine({ books }: { books: BooksStatus }): string {
  const names = ['logged', 'lost', 'pending', ...books.rejected > 0 ? ['rejected'] as const : []] as const
  const line = names.map((name) => `${count(books[name])} ${name}`).join(', ')
  const refused = books.refused === 0 ? '' : `; ${count(books.refused)} values refused`
  return `${line}${refused}`
}

/** What another ledger has of this run; null: nothing. */
export function elsewhere(members: readonly MemberStatus[], dir: string): string | null {
  const there = members.flatMap(({ before }) => before ?? [])
  if (there.length === 0) return null
  const records = there.reduce((sum, one) => sum + one.records, 0)
  const ledgers = [...new Set(there.map(({ ledger }) => ledger.slice(0, 8)))].join(', ')
  return `${plural(records, 'record')} of ${plural(there.length, 'rank')} are in ledger ${ledgers} on `
    + `another head node; if you recover its disk, run: rankzero sync ITS_RUN_DIRECTORY --join ${dir}`
}

/** All nodes, and by how much their clocks differ from the head's. */
const clocksLine = (clocks: readonly ClockStatus[]): string => clocks.map(({ host, offsetMs }) => {
  const away = Math.round(Math.abs(offsetMs ?? 0))
  return away === 0 ? host : `${host} ${away} ms ${offsetMs! > 0 ? 'behind' : 'ahead'}`
}).join(', ')

/** A run that has begun under its key goes on there. */
const refusal = (reason: string, { run, key }: ShownStatus): string =>
  `${style('red', reason)}; ${refusalAdvice(run, key)}`

/** Who works on the run. That the processes of an ended run are gone is as it should be. */
function workLine({ processes, state }: ShownStatus): string {
  const shown = processes.filter((one) => state !== 'ended' || one.alive === true)
  return shown.map(({ role, host, pid, alive }) => {
    const life = alive === false ? ' (exited)' : alive === null ? ' (remote)' : ''
    return `${role} ${pid} on ${host}${life}`
  }).join(', ')
}

const section = (text: string, all: number, listed: number, what: string): string[] => {
  if (all === 0) return []
  return ['\n', text, all > listed ? `… ${count(all - listed)} more ${what} (see --json)\n` : '']
}

/** First each rank's newest attempt, then those not live or ended, then the furthest behind. */
export function memberTable(
  members: readonly MemberStatus[], failed: readonly Failure[], listedMax: number,
): string {
  const seatOf = ({ role, rank }: MemberStatus): string => `${role} ${rank}`
  const byAttempt = members.toSorted((a, b) => a.attempt - b.attempt)
  const newest = new Map(byAttempt.map((member) => [seatOf(member), member.attempt]))
  const odd = (member: MemberStatus): number =>
    2 * ((newest.get(seatOf(member)) ?? 0) - member.attempt) + Number(GOOD.has(member.state))
  const listed = members.length <= listedMax ? members : [...members]
    .sort((a, b) => odd(a) - odd(b) || (a.lastStep ?? -1) - (b.lastStep ?? -1)).slice(0, listedMax)
  const role = roleColumn(members)
  const sorted = listed.toSorted((a, b) =>
    compareRoles(a.role, b.role) || a.rank - b.rank || a.attempt - b.attempt)
  const rows = sorted.map((member) => [
    ...role.cell(member), member.rank, member.attempt, stateOf(member, failed),
    member.lastStep === null ? null : count(member.lastStep),
    count(member.logged), count(member.pending), member.lagMs === null ? null : duration(member.lagMs),
    member.host, member.pid,
  ])
  const head = ['rank', 'attempt', 'state', 'step', 'logged', 'pending', 'lag', 'host', 'pid']
  return table([...role.head, ...head], rows)
}

/** An ended rank that failed says how. */
function stateOf({ rank, attempt, pid, host, state }: MemberStatus, failed: readonly Failure[]): string {
  const how = failed.find((one) =>
    one.rank === rank && one.pid === pid && one.host === host && (one.attempt ?? attempt) === attempt)
  if (state !== 'ended' || how === undefined) return state
  return how.signal ?? (how.exit === null ? 'failed' : `exit ${how.exit}`)
}

/** While a run is live, its newest rows hold only the fastest ranks, so complete ones are shown instead. */
export function metricTable({ metrics, state }: ShownStatus, listedMax: number, x?: AxisLabel): string {
  const held = (value: MetricStatus['min'], rank: number | null): string =>
    rank === null ? brief(value) : `${brief(value)} (${rank})`
  const listed = mainMetrics(metrics, listedMax)
    .map((row) => state === 'live' && row.lastSealed ? { ...row, ...row.lastSealed, sealed: true } : row)
  const role = roleColumn(metrics)
  const someBest = listed.some(({ best }) => best !== undefined)
  // Checkpoints are named by their step, so the axis has a column of its own.
  const onAxis = (row: MetricStatus, step: number): string | null => {
    const value = x?.(row, step)
    return value === undefined ? null : `${row.stepMetric} ${value}`
  }
  const someAxis = listed.some((row) => onAxis(row, row.step))
  const bestAt = (row: MetricStatus, step: number): string =>
    [count(step), onAxis(row, step)].filter(Boolean).join(', ')
  const rows = listed.map((row) => [
    row.metric, ...role.cell(row), `${count(row.step)}${row.sealed ? '' : '*'}`, brief(row.value),
    held(row.min, row.minRank), held(row.max, row.maxRank), `${row.count}/${row.expected}`,
    ...someBest ? [row.best ? `${brief(row.best.value)} (${bestAt(row, row.best.step)})` : null] : [],
    ...someAxis ? [onAxis(row, row.step)] : [],
  ])
  const head = ['metric', ...role.head, 'step', 'value', 'min (rank)', 'max (rank)', 'ranks']
  return table([...head, ...someBest ? ['best (step)'] : [], ...someAxis ? ['axis'] : []], rows)
}

function omittedFields({ omitted }: Pick<ShownStatus, 'omitted'>): Field[] {
  if (omitted === undefined) return []
  const members = Object.values(omitted.members).reduce((sum, ofRole) => sum + ofRole, 0)
  const what = `${count(members)} processes and ${count(omitted.failed)} failures`
  return [['omitted', `${what} of ${count(omitted.launches)} old launches; --all-launches includes them`]]
}

// The part of `rankzero status` that says how the calls of a backend went.

/** More are in --json. */
const SLOW_SHOWN = 2

/** Nothing for a backend without calls. */
function callFields({ calls, warning, link }: BackendStatus): [string, string][] {
  const lines: string[] = []
  if (calls !== undefined) {
    const { made, throttled, denied, failed, slowest } = calls
    const bad = [
      [throttled, 'rate limited (429)'], [denied, 'unauthorized (401, 403)'], [failed, 'failed'],
    ] as const
    const slow = slowest.slice(0, SLOW_SHOWN)
      .map(({ ms, call, status }) => `${call} ${duration(ms)} (${status})`)
    lines.push(`${count(made)} made`
      + bad.filter(([n]) => n > 0).map(([n, what]) => `, ${count(n)} ${what}`).join('')
      + `; slowest: ${slow.join(', ')}`)
  }
  if (link !== undefined) lines.push(link)
  if (warning !== undefined) lines.push(style('yellow', warning))
  return lines.map((line, at) => [at === 0 && calls !== undefined ? 'calls' : '', line])
}

export function goodputFields(goodput: Goodput | undefined): Field[] {
  if (goodput === undefined) return []
  const { role, share, wallMs, usefulMs, lostMs, restarts, repeatedSteps } = goodput
  const causes: [string, number][] = [
    ['start-up', lostMs.startup],
    ['stragglers', lostMs.stragglers],
    ['hangs', lostMs.hangs],
    [plural(restarts, 'restart'), lostMs.restarts],
    [
      repeatedSteps === null ? 'repeated steps' : plural(repeatedSteps, 'repeated step'),
      lostMs.repeatedSteps,
    ],
    ['other', lostMs.other],
  ]
  const lost = causes.filter(([, ms]) => ms > 0).map(([cause, ms]) => `${cause} ${duration(ms)}`)
  const percent = `${repeatedSteps === null ? 'at most ' : ''}${(100 * share).toFixed(1)}%`
  const steps = `useful steps${role === undefined ? '' : ` of ${role}`}`
  const fields: Field[] = [
    ['goodput', `${percent}: ${duration(usefulMs)} of ${duration(wallMs)} in ${steps}`],
  ]
  if (lost.length > 0) fields.push(['', `lost: ${lost.join(', ')}`])
  if (repeatedSteps === null) fields.push(['', 'repeated steps are unknown: a launch logged no step numbers'])
  return fields
}

/** More nodes than a screen holds are counted, not listed; --json has all of them. */
const NODES_LISTED_MAX = 8

function nodeFields(nodes: readonly NodeStatus[]): [string, string][] {
  const lines = nodes.slice(0, NODES_LISTED_MAX).map(nodeText)
  const more = nodes.length - lines.length
  if (more > 0) lines.push(`… ${count(more)} more nodes (see --json)`)
  return lines.map((line, at) => [at === 0 ? 'nodes' : '', line])
}

function nodeText({ host, values }: NodeStatus): string {
  const parts: string[] = []
  const of = (name: string): number | null => values[name] ?? null
  const [cpu, memory, all] = [of('cpu'), of('memory'), of('memory/total')]
  if (cpu !== null) parts.push(`cpu ${Math.round(cpu)} %`)
  if (memory !== null && all !== null) parts.push(`memory ${gib(memory)} of ${gib(all)} GiB`)
  const gpus = Object.keys(values).filter((name) => /^gpu\/\d+\/utilization$/.test(name))
  if (gpus.length > 0) parts.push(`gpu ${gpus.map((name) => `${Math.round(values[name]!)} %`).join(', ')}`)
  return `${host}: ${parts.join(', ')}`
}

const gib = (bytes: number): string => (bytes / 2 ** 30).toFixed(1)
