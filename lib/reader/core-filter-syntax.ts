/** Parses a run filter. The language is described in docs/reference/filters.md. Pure. */
import { quoted } from './core-filter-fields.ts'
import { FILTER_CHARS_MAX, FILTER_DEPTH_MAX } from './limits.ts'

export type Operator = '=' | '!=' | '<' | '<=' | '>' | '>=' | ':'

export interface Token {
  text: string
  /** Offset in the filter, from 0. */
  at: number
  isQuoted: boolean
}

export interface Comparison {
  kind: 'comparison'
  name: Token
  operator: Operator
  values: Token[]
}

export type Expression =
  | Comparison
  | { kind: 'word'; word: Token }
  | { kind: 'not'; operand: Expression }
  | { kind: 'and' | 'or'; operands: Expression[] }

/** An invalid filter. The message includes the position. */
export class FilterError extends Error {
  /** Offset in the filter, from 0. */
  readonly at: number

  constructor(problem: string, at: number) {
    super(`at character ${at + 1}: ${problem}`)
    this.at = at
  }
}

const SPACE = /\s*/y
const AND = /&&|and(?=[\s()]|$)/iy
const OR = /\|\||or(?=[\s()]|$)/iy
const NOT = /not(?=[\s()]|$)|-(?=\S)|!(?=[^\s=])/iy
const IN = /\s+(?:not\s+)?in\s*[([]\s*/iy
const OPERATOR = /\s*(?:==|!=|<=|>=|=|<|>)\s*|:/y
const QUOTED = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy
/** A list such as `[0.9, 0.999]` is one value. */
const LIST = /\[[^\]]*\](?=[\s,)\]&|]|$)/y
const TERM_END = /[\s)]|&&|\|\||$/y
const NAME_END = /[\s=<>:]|!=|&&|\|\||$/y
const VALUE_END = /[\s,]|&&|\|\||$/y
const ELEMENT_END = /[\s,\]]|$/y

class Parser {
  readonly #text: string
  #at = 0
  #depth = 0
  #groups = 0

  constructor(text: string) {
    this.#text = text
  }

  filter(): Expression {
    if (this.#text.trim() === '') return { kind: 'and', operands: [] }
    const expression = this.#or()
    if (this.#at < this.#text.length) throw new FilterError("')' has no opening parenthesis", this.#at)
    return expression
  }

  #or(): Expression {
    const operands = [this.#and()]
    while (this.#take(OR) !== '') operands.push(this.#and())
    return { kind: 'or', operands }
  }

  #and(): Expression {
    const operands: Expression[] = []
    for (this.#take(SPACE); !this.#sees(/\)|$/y) && !this.#sees(OR); this.#take(SPACE)) {
      if (this.#take(AND) === '') operands.push(this.#operand())
    }
    if (operands.length === 0) throw new FilterError('expected a term, such as lr=0.1', this.#at)
    return { kind: 'and', operands }
  }

  #operand(): Expression {
    this.#take(SPACE)
    const at = this.#at
    if (this.#sees(/\)|$/y) || this.#sees(OR) || this.#sees(AND)) {
      throw new FilterError('expected a term, such as lr=0.1', at)
    }
    if (++this.#depth > FILTER_DEPTH_MAX) {
      throw new FilterError(`a filter is nested at most ${FILTER_DEPTH_MAX} levels deep`, at)
    }
    let operand: Expression
    if (this.#take(NOT) !== '') operand = { kind: 'not', operand: this.#negated(at) }
    else operand = this.#take(/\(/y) === '' ? this.#term() : this.#group(at)
    this.#depth--
    return operand
  }

  /** In `--flag` and `-or`, what follows the first dash is a term whatever it looks like. */
  #negated(at: number): Expression {
    return this.#text[at] === '-' && !this.#sees(/\(/y) ? this.#term() : this.#operand()
  }

  #group(at: number): Expression {
    this.#groups++
    const inner = this.#or()
    if (this.#take(/\)/y) === '') throw new FilterError('the parenthesis is not closed', at)
    this.#groups--
    return inner
  }

  #term(): Expression {
    const name = this.#token(NAME_END)
    const opening = this.#take(IN)
    if (opening !== '') {
      const operator = /not/i.test(opening) ? '!=' : '='
      return { kind: 'comparison', name, operator, values: this.#elements(opening.includes('(') ? ')' : ']') }
    }
    const typed = this.#take(OPERATOR).trim()
    if (typed !== '' && name.text === '') {
      throw new FilterError(`'${typed}' needs a name before it; quote it to search for text`, name.at)
    }
    const values: Token[] = []
    if (typed !== '') {
      do values.push(this.#value(name.text + typed, VALUE_END))
      while (this.#take(/,/y) !== '')
    }
    if (!this.#sees(TERM_END)) throw new FilterError('expected a space after the closing quote', this.#at)
    const operator = (typed === '==' ? '=' : typed) as Operator
    return typed === '' ? { kind: 'word', word: name } : { kind: 'comparison', name, operator, values }
  }

  #elements(closing: string): Token[] {
    const values: Token[] = []
    this.#groups++
    do values.push(this.#value('in', ELEMENT_END))
    while (this.#take(/\s*,\s*(?![\s)\]])/y) !== '')
    this.#groups--
    this.#take(/\s*,?\s*/y)
    if (this.#text[this.#at] !== closing) throw new FilterError(`expected ',' or '${closing}'`, this.#at)
    this.#at++
    return values
  }

  #value(after: string, end: RegExp): Token {
    const at = this.#at
    const list = this.#take(LIST)
    if (list !== '') return { text: list, at, isQuoted: false }
    const value = this.#token(end)
    if (value.isQuoted) return value
    if (value.text === '') throw new FilterError(`${quoted(after)} needs a value`, at)
    if (/[=<>]/.test(value.text)) {
      throw new FilterError(
        `the value ${quoted(value.text)} contains an operator; quote it if it is text`,
        at,
      )
    }
    return value
  }

  /** Parentheses belong to a token such as `time(s)`, unless they close a group. */
  #token(end: RegExp): Token {
    const at = this.#at
    if (this.#sees(/["']/y)) {
      const text = this.#take(QUOTED)
      if (text === '') throw new FilterError('the quote is not closed', at)
      return { text: text.slice(1, -1).replaceAll(/\\(["'\\])/g, '$1'), at, isQuoted: true }
    }
    for (let open = 0; !this.#sees(end); this.#at++) {
      if (this.#text[this.#at] === '(') open++
      else if (this.#text[this.#at] === ')' && --open < 0 && this.#groups > 0) break
    }
    return { text: this.#text.slice(at, this.#at), at, isQuoted: false }
  }

  #sees(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at
    return pattern.test(this.#text)
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const text = pattern.exec(this.#text)?.[0] ?? ''
    this.#at += text.length
    return text
  }
}

/** @throws FilterError */
export function expressionOf(filter: string): Expression {
  if (filter.length > FILTER_CHARS_MAX) {
    throw new FilterError(`a filter has at most ${FILTER_CHARS_MAX} characters`, FILTER_CHARS_MAX)
  }
  return new Parser(filter).filter()
}
