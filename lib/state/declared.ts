/**
 * What ranks declare of metrics, each by a name or a pattern. Pure.
 *
 * Invariant: of two words for one pattern the lowest rank's holds, then its newest life's, then its latest,
 * whatever the order of arrival. Of several patterns that fit, the name itself decides, then the longest.
 */
import { GlobMap } from '../record/glob.ts'
import { isOlder, type Member } from './model.ts'

interface Said<Word> {
  word: Word
  member: Member
  seq: number
}

export class Declared<Word> {
  private readonly said = new GlobMap<Said<Word>>()

  /** False: another word holds. */
  declare(member: Member, seq: number, glob: string, word: Word): boolean {
    const known = this.said.get(glob)
    if (known !== undefined && !outranks(member, seq, known)) return false
    this.said.set(glob, { word, member, seq })
    return true
  }

  /** Null: nobody said anything of this metric. */
  of(name: string): Word | null {
    return this.said.find(name)?.word ?? null
  }
}

function outranks(member: Member, seq: number, known: Said<unknown>): boolean {
  const rank = member.rank?.rank ?? Infinity
  const other = known.member.rank?.rank ?? Infinity
  if (rank !== other) return rank < other
  return member === known.member ? seq > known.seq : isOlder(known.member, member)
}
