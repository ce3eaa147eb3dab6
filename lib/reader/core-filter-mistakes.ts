/** Recognizes the syntax of other tools, which would otherwise be searched for as text. Pure. */
import { nearest } from '../record/nearest.ts'
import { quoted } from './core-filter-fields.ts'
import { FilterError, type Token } from './core-filter-syntax.ts'

const FINAL_STATUSES = ['finished', 'failed', 'killed', 'preempted', 'partial', 'lost']
const STATES = ['live', 'acquiring', 'refused', 'draining', 'opening', 'recovering', 'silent', 'interrupted']
const STATUSES = [...FINAL_STATUSES, ...STATES, 'unreadable']
/** Words that stand for statuses. Other trackers call a live run "running". */
const STATUS_ALIASES = new Map([
  ['running', ['live']],
  ['ended', FINAL_STATUSES],
])
const OTHER_STATUSES: readonly [RegExp, string][] = [
  [/^(complete|succe|done|ok|pass)/, 'finished'],
  [/^(err|crash|fail)/, 'failed'],
  [/^(cancel|abort|stop|termin)/, 'killed'],
  [/^(activ|run|train|progress|in.progress)/, 'live'],
  [/^(pend|queue|wait|sched)/, 'acquiring'],
]

/** The statuses that a value selects. @throws FilterError if no run can have it. */
export function statusesOf({ text, at }: Token, isPart: boolean): readonly string[] {
  const lower = text.toLowerCase()
  const fitting = STATUSES.filter((status) => (isPart ? status.includes(lower) : status === lower))
  const statuses = STATUS_ALIASES.get(lower) ?? fitting
  if (statuses.length > 0) return statuses
  const meant = OTHER_STATUSES.find(([pattern]) => pattern.test(lower))?.[1] ?? nearest(lower, STATUSES)
  const hint = meant ? `did you mean '${meant}'?` : `use live, ${FINAL_STATUSES.join(', ')} or interrupted`
  throw new FilterError(`${quoted(text)} is not a status (${hint})`, at)
}

const OPERATOR_WORDS: readonly [RegExp, string][] = [
  [/^(i?like|contains?|includes|has|matches|(starts|ends)_?with)$/i, 'NAME:TEXT matches a part of a text'],
  [/^(is|exists)$/i, 'NAME=VALUE compares, NAME:* requires a value, and -NAME:* requires none'],
  [/^between$/i, 'write a range as NAME>=LOW NAME<=HIGH'],
  [/^(eq|equals|ne|[gl]te?|[gl]e)$/i, 'use =, !=, <, <=, > or >='],
  [/^in$/i, 'write NAME in (A, B), or tag:TAG'],
]

/** For a word that stands beside the name of a column. @throws FilterError */
export function refuseOperatorWord({ text, at, isQuoted }: Token): void {
  const hint = isQuoted ? undefined : OPERATOR_WORDS.find(([pattern]) => pattern.test(text))?.[1]
  if (hint === undefined) return
  throw new FilterError(`${quoted(text)} is not an operator: ${hint}; quote it to search for the word`, at)
}

const FOREIGN_SYNTAX: readonly [RegExp, string][] = [
  [/[“”„‘’«»`]/, 'use straight quotes'],
  [/[≤≥≠＝＜＞：−–]/, 'use the ASCII signs =, !=, <, <=, >, >=, : and -'],
  [/[&|;]|^,|,$/, "join terms with a space, 'and' or 'or', and list values as in (A, B)"],
  [/^[([{]|[)\]}]$/, 'check the brackets, and list values as NAME in (A, B)'],
  [/[*?%~]|^\^|\$$|^\/.+\/$/, 'there are no patterns, but NAME:TEXT matches a part of a text'],
  [/^[\d.]+(e-?\d+)?(\.\.+|-)[\d.]+(e-?\d+)?$/i, 'write a range as NAME>=LOW NAME<=HIGH'],
  [/^(none|null)$/i, '-NAME:* selects runs without a value'],
  [/^[#+@]\w/, 'select a tag with tag:TAG'],
  [/^(where|select|order|sort|limit)$/i, 'write only the conditions, and sort with --sort'],
]

/** For a word or value that matches no run, so that it cannot be meant literally. @throws FilterError */
export function refuseForeignSyntax({ text, at, isQuoted }: Token): void {
  const hint = isQuoted ? undefined : FOREIGN_SYNTAX.find(([pattern]) => pattern.test(text))?.[1]
  if (hint !== undefined)
    throw new FilterError(`no run has ${quoted(text)}: ${hint}; quote it if it is text`, at)
}

/** A lone sign, which would match the ID or the hyperparameters of nearly every run. @throws FilterError */
export function refuseLoneSign({ text, at, isQuoted }: Token): void {
  if (isQuoted || !/^[!-/:-@[-`{-~]+$/.test(text)) return
  const operators = "use 'and', 'or' or 'not', or -TERM without a space"
  throw new FilterError(`${quoted(text)} is not an operator: ${operators}; quote it if it is text`, at)
}

/** `lr=0,001` and `steps=10,000` would be lists of two numbers. @throws FilterError */
export function refuseNumberWithComma(values: readonly Token[]): void {
  for (const [index, { text, at, isQuoted }] of values.entries()) {
    const before = values[index - 1]
    if (isQuoted || !/^0\d+$/.test(text) || !/^-?(0|[1-9]\d*)$/.test(before?.text ?? '')) continue
    const number = quoted(`${before!.text},${text}`)
    throw new FilterError(`a comma separates values, so ${number} is not one number; write 0.001 or 1000`, at)
  }
}
