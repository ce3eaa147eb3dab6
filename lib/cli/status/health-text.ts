/** The part of `rankzero status` that says what is wrong while a run goes on, and what ranks disagree on. */
import { greatest } from '../../base/extremes.ts'
import { count } from '../../base/terminal.ts'
import {
  cut, healthLines, LISTED_MAX, ranksOf, withoutFindings, type Examined,
} from '../../reader/health-lines.ts'
import type { ParamStatus } from '../../record/run-status.ts'
import { style } from '../io/output.ts'

/** Of one param. */
const VALUE_CHARS_MAX = 60

type Field = [string, string]

/** Nothing when all is well; a status of an older version has no `health`. */
export function healthFields(status: Examined): Field[] {
  const isHang = status.health !== undefined && withoutFindings(status.health).hang !== null
  return healthLines(status).map((line, at) =>
    [at === 0 ? 'health' : '', at === 0 && isHang ? style('red', line) : line])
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
    return `${name}  ${divergence === undefined || param.reduce ? text : style('yellow', text)}`
  })
  const more = params.length > LISTED_MAX
    ? [`… ${count(params.length - LISTED_MAX)} more ${plural} (see --json)`] : []
  return `\n${[style('dim', `${title.padEnd(width)}  value`), ...lines, ...more].join('\n')}\n`
}

function valuesText(param: Pick<ParamStatus, 'value' | 'reduce' | 'divergence'>): string {
  const { value, reduce, divergence } = param
  const ranks = divergence?.map((one) => `${short(one.value)} (${ranksOf(one.ranks)})`)
  const each = ranks && cut(ranks, 'values').join(', ')
  if (reduce === undefined) return each ?? short(value)
  return `${short(value)}; ${reduce} of ${each ?? 'equal values'}`
}

export function short(value: unknown, charsMax = VALUE_CHARS_MAX): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value) ?? 'null'
  const line = [...text.replaceAll(/\s+/g, ' ')]
  return line.length <= charsMax ? line.join('') : `${line.slice(0, charsMax - 1).join('')}…`
}
