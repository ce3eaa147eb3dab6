/** Splits a run filter into terms. The language is described in docs/reference/filters.md. Pure. */
import { quoted } from './core-filter-fields.ts'
import { FILTER_CHARS_MAX } from './limits.ts'

export type Operator = '=' | '!=' | '<' | '<=' | '>' | '>=' | ':'

export interface Token {
  text: string
  /** Offset in the filter, from 0. */
  at: number
  isQuoted: boolean
}

export interface Term {
  isNegated: boolean
  /** The name that is compared, or a plain word. */
  name: Token
  /** Null for a plain word. */
  comparison: { operator: Operator; values: Token[] } | null
}

/** An invalid filter. The message includes the position. */
export class FilterError extends Error {
  /** Offset in the filter, from 0. */
  readonly at: number

  constructor(problem: string, at: number) {
    super(`at character ${at + 1}: ${problem}`)
    this.at = at
  }
}

const NAME = /(?:[^\s=<>:!]|!(?!=))*/y
const OPERATOR = /\s*(?:==|!=|<=|>=|=|<|>)\s*|:/y
/** A list such as `[0.9, 0.999]` is one value. */
const VALUE = /\[[^\]]*\](?=[\s,]|$)|[^\s,]*/y

class Scanner {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  terms(): Term[] {
    const terms: Term[] = []
    for (this.#take(/\s*/y); this.#at < this.#text.length; this.#take(/\s*/y)) {
      const term = this.#term()
      const { name, comparison, isNegated } = term
      const keyword = comparison === null && !name.isQuoted && !isNegated ? name.text.toLowerCase() : ''
      if (keyword === 'or') {
        throw new FilterError("'or' is not supported; list alternatives as in lr=0.1,0.01", name.at)
      }
      if (keyword === 'not') throw new FilterError("'not' is not supported; put - before a term", name.at)
      if (keyword !== 'and') terms.push(term)
    }
    return terms
  }

  #term(): Term {
    const isNegated = this.#take(/-(?=\S)/y) !== ''
    const name = this.#token(NAME)
    const typed = this.#take(OPERATOR).trim()
    if (typed !== '' && name.text === '') {
      throw new FilterError(`'${typed}' needs a name before it; quote it to search for text`, name.at)
    }
    const values: Token[] = []
    if (typed !== '') {
      do values.push(this.#value(name.text + typed))
      while (this.#take(/,/y) !== '')
    }
    const end = this.#at
    if (this.#take(/\S/y) !== '') throw new FilterError('expected a space after the closing quote', end)
    const operator = (typed === '==' ? '=' : typed) as Operator
    return { isNegated, name, comparison: typed === '' ? null : { operator, values } }
  }

  #value(after: string): Token {
    const value = this.#token(VALUE)
    if (value.isQuoted) return value
    if (value.text === '') throw new FilterError(`${quoted(after)} needs a value`, value.at)
    if (/[=<>]/.test(value.text) && !value.text.startsWith('[')) {
      const problem = `the value ${quoted(value.text)} contains an operator; quote it if it is text`
      throw new FilterError(problem, value.at)
    }
    return value
  }

  #token(unquoted: RegExp): Token {
    const at = this.#at
    if (!/["']/.test(this.#text.charAt(at))) return { text: this.#take(unquoted), at, isQuoted: false }
    const text = this.#take(/"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy)
    if (text === '') throw new FilterError('the quote is not closed', at)
    return { text: text.slice(1, -1).replaceAll(/\\(["'\\])/g, '$1'), at, isQuoted: true }
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const text = pattern.exec(this.#text)?.[0] ?? ''
    this.#at += text.length
    return text
  }
}

/** @throws FilterError */
export function termsOf(filter: string): Term[] {
  if (filter.length > FILTER_CHARS_MAX) {
    throw new FilterError(`a filter has at most ${FILTER_CHARS_MAX} characters`, FILTER_CHARS_MAX)
  }
  return new Scanner(filter).terms()
}
