/** The part of `rankzero status` that says what is wrong while a run goes on, and what ranks disagree on. */
import { greatest } from '../../base/extremes.ts'
import { count } from '../../base/terminal.ts'
import type { Finding } from '../../record/diagnosis.ts'
import { rolePrefix } from '../../record/role-names.ts'
import type { HealthStatus, OddValue, ParamStatus } from '../../record/run-status.ts'
import { duration, style } from '../io/output.ts'

/** As of a list in cli/status/text.ts: what a screen holds. */
const LISTED_MAX = 16
/** Of one param. */
const VALUE_CHARS_MAX = 60

type Field = [string, string]
interface Examined { state: string; health?: HealthStatus; findings?: Finding[] }

/** Nothing when all is well; a status of an older version has no `health`. */
export function healthFields(status: Examined): Field[] {
  const isHang = status.health !== undefined && withoutFindings(status.health).hang !== null
  return healthLines(status).map((line, at) =>
    [at === 0 ? 'health' : '', at === 0 && isHang ? style('red', line) : line])
}

/** Entries that repeat a finding are shown as that finding. */
export const withoutFindings = (health: HealthStatus, findings: readonly Finding[] = []): HealthStatus => ({
  ...health,
  hang: health.hang?.finding === undefined ? health.hang : null,
  stragglers: [],
  // From its origin on, a NaN spreads to other ranks and metrics.
  firstNaN: health.firstNaN.filter((odd) => !findings.some(({ kind, role, step }) =>
    kind === 'nonfinite' && role === odd.role && (step ?? 0) <= odd.step)),
})

/** The worst first. */
export function healthLines({ health, state, findings }: Examined): string[] {
  if (health === undefined) return []
  const { missing, hang, firstNaN } = withoutFindings(health, findings)
  const lines = hang === null ? [] : [hangText(hang)]
  const how = state === 'ended' ? 'never joined' : 'never joined, or no longer reporting'
  const absent = health.missingByRole ?? (missing === null ? [] : [{ role: undefined, ranks: missing }])
  for (const { role, ranks } of absent) lines.push(`${rolePrefix(role)}${ranksOf(ranks)} missing: ${how}`)
  lines.push(...cut(firstNaN.map(oddText), 'metrics'))
  return lines
}

function hangText({ role, ranks, sinceStep, forMs, others }: NonNullable<HealthStatus['hang']>): string {
  const silent = `no record for ${duration(forMs)}, last step ${count(sinceStep)}`
  return others === null ? `all ${rolePrefix(role)}ranks have stopped: ${silent}`
    : `${rolePrefix(role)}${ranksOf(ranks)} stopped: ${silent}; others are at step ${count(others)}`
}

const oddText = ({ metric, role, rank, step, kind, originUnknown }: OddValue): string =>
  originUnknown === true
    ? `first ${kind} in ${metric}: ${rolePrefix(role)}step ${count(step)} (origin unknown from this metric)`
    : `first ${kind} in ${metric}: ${rolePrefix(role)}rank ${rank}, step ${count(step)}`

const ranksOf = (ranks: string): string => `rank${/[-,]/.test(ranks) ? 's' : ''} ${ranks}`

function cut(lines: readonly string[], what: string): string[] {
  if (lines.length <= LISTED_MAX) return [...lines]
  const more = `… ${count(lines.length - LISTED_MAX)} more ${what} (see --json)`
  return [...lines.slice(0, LISTED_MAX), more]
}

/** Those that ranks disagree on first, each value with its ranks: `lr  0.1 (ranks 0-2), 0.2 (rank 3)`. */
export function paramsText(params: readonly ParamStatus[], title = 'param', plural = 'params'): string {
  if (params.length === 0) return ''
  const odd = (one: ParamStatus): number => one.divergence === undefined ? 1 : 0
  const listed = [...params].sort((a, b) => odd(a) - odd(b)).slice(0, LISTED_MAX)
  const width = greatest(listed.map(({ key }) => [...key].length), title.length)
  const lines = listed.map((param) => {
    const { key, divergence, otherRoles = [] } = param
    const others = otherRoles.map((one) => `; ${one.role}: ${valuesText(one)}`)
    const text = valuesText(param) + others.join('')
    const name = `${key}${' '.repeat(width - [...key].length)}`
    return `${name}  ${divergence === undefined ? text : style('yellow', text)}`
  })
  const more = params.length > LISTED_MAX
    ? [`… ${count(params.length - LISTED_MAX)} more ${plural} (see --json)`] : []
  return `\n${[style('dim', `${title.padEnd(width)}  value`), ...lines, ...more].join('\n')}\n`
}

const valuesText = ({ value, divergence }: Pick<ParamStatus, 'value' | 'divergence'>): string =>
  divergence === undefined ? short(value)
    : cut(divergence.map((one) => `${short(one.value)} (${ranksOf(one.ranks)})`), 'values').join(', ')

export function short(value: unknown, charsMax = VALUE_CHARS_MAX): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value) ?? 'null'
  const line = [...text.replaceAll(/\s+/g, ' ')]
  return line.length <= charsMax ? line.join('') : `${line.slice(0, charsMax - 1).join('')}…`
}
