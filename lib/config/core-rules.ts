/**
 * Rules of retention as people write them: `net: last 5, best 3 min val/loss, younger 7d`.
 */
import { messageOf } from '../base/errors.ts'

export interface Rule {
  /** As it was written. */
  text: string
  /** A glob pattern. */
  names: string
  last: number
  best: { count: number; order: 'min' | 'max'; metric: string }[]
  /** In ms; 0: of no age. */
  younger: number
}

const UNIT_MS: Record<string, number> = { s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 }

/** `net: last 5, best 3 min val/loss, younger 7d`. @throws Error whose message completes "<rule> …". */
export function parseRule(text: string): Rule {
  const colon = text.indexOf(':')
  const names = text.slice(0, colon).trim()
  if (colon < 0 || names === '') throw new Error('must start with an artifact name and a colon')
  const rule: Rule = { text: text.trim(), names, last: 0, best: [], younger: 0 }
  for (const term of text.slice(colon + 1).split(',').map((part) => part.trim())) addTerm(rule, term)
  return rule
}

function addTerm(rule: Rule, term: string): void {
  const [, last] = /^last\s+([1-9]\d{0,8})$/.exec(term) ?? []
  const [, count, order, metric] = /^best\s+([1-9]\d{0,8})\s+(min|max)\s+(\S.*)$/.exec(term) ?? []
  const [, age, unit] = /^younger\s+(\d+(?:\.\d+)?)\s*(s|min|h|d|w)$/.exec(term) ?? []
  if (last !== undefined) rule.last = Number(last)
  else if (metric !== undefined) {
    rule.best.push({ count: Number(count), order: order === 'min' ? 'min' : 'max', metric })
  } else if (age !== undefined) rule.younger = Number(age) * UNIT_MS[unit!]!
  else if (term !== 'aliases') {
    throw new Error(`has the unknown term ${JSON.stringify(term)}; valid examples: `
      + 'last 5 · best 3 min val/loss · younger 7d · aliases')
  }
}

/** As a setting: several in one text have a ; between them. */
export function readRules(raw: unknown): string[] {
  const all = (Array.isArray(raw) ? raw : String(raw).split(';')).map((one) => String(one).trim())
  const rules = all.filter((one) => one !== '')
  for (const rule of rules) {
    try {
      parseRule(rule)
    } catch (error) {
      throw new Error(`${JSON.stringify(rule)} ${messageOf(error)}`, { cause: error })
    }
  }
  return rules
}
