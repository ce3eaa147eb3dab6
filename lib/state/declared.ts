/**
 * What ranks declare of metrics, each by a name or a pattern. Pure.
 *
 * Invariant: of two words for one pattern the lowest rank's holds, then its newest life's, then its latest,
 * whatever the order of arrival. Of several patterns that fit, the name itself decides, then the longest.
 */
import { globToRegExp } from '../record/index.ts'
import { isOlder, type Member } from './model.ts'

interface Said<Word> {
  glob: string
  pattern: RegExp | null
  word: Word
  member: Member
  seq: number
}

export class Declared<Word> {
  private readonly said = new Map<string, Said<Word>>()

  /** False: another word holds. */
  declare(member: Member, seq: number, glob: string, word: Word): boolean {
    const known = this.said.get(glob)
    if (known !== undefined && !outranks(member, seq, known)) return false
    const pattern = glob.includes('*') ? globToRegExp(glob) : null
    this.said.set(glob, { glob, pattern, word, member, seq })
    return true
  }

  /** Null: nobody said anything of this metric. */
  of(name: string): Word | null {
    let best: Said<Word> | null = null
    for (const one of this.said.values()) {
      if (one.pattern === null ? one.glob !== name : !one.pattern.test(name)) continue
      if (best === null || isMoreExact(one, best)) best = one
    }
    return best?.word ?? null
  }
}

function outranks(member: Member, seq: number, known: Said<unknown>): boolean {
  const rank = member.rank?.rank ?? Infinity
  const other = known.member.rank?.rank ?? Infinity
  if (rank !== other) return rank < other
  return member === known.member ? seq > known.seq : isOlder(known.member, member)
}

type Pattern = Pick<Said<unknown>, 'glob' | 'pattern'>

export function isMoreExact(a: Pattern, b: Pattern): boolean {
  if (a.pattern === null || b.pattern === null) return a.pattern === null
  return a.glob.length > b.glob.length || (a.glob.length === b.glob.length && a.glob < b.glob)
}
