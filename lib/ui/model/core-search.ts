/** Searches metric names by words and globs. Pure. */
import { globMatcher } from '../../record/glob.ts'
import { SEARCH_CHARS_MAX, SEARCH_WORDS_MAX } from '../limits.ts'

export interface Search {
  matches: (name: string) => boolean
  /** Why the search is refused, in which case nothing matches; '' if it is valid. */
  error: string
}

export const hasGlob = (search: string): boolean => search.includes('*')

/** A name must contain every plain word and match every glob, in any letter case. */
export function parseSearch(text: string): Search {
  const words = text.trim().toLowerCase().split(/\s+/)
  if (text.length > SEARCH_CHARS_MAX || words.length > SEARCH_WORDS_MAX) {
    const error = `A search can have at most ${SEARCH_CHARS_MAX} characters and ${SEARCH_WORDS_MAX} words.`
    return { matches: () => false, error }
  }
  const tests = words.map((word) => globMatcher(hasGlob(word) ? word : `*${word}*`))
  const matches = (name: string): boolean => {
    const lower = name.toLowerCase()
    return tests.every((test) => test(lower))
  }
  return { matches, error: '' }
}

/** Sorts as text in the order of the numbers in `name`: each number is prefixed by its length. */
const naturalKey = (name: string): string =>
  name.replace(/\d+/g, (digits) => `0${String.fromCodePoint(digits.length)}${digits}`)

/** By descending `rank`, then with `layers/2` before `layers/10`. */
export const sortNaturally = (names: Iterable<string>, rank: (name: string) => number = () => 0): string[] =>
  Array.from(names, (name) => ({ name, rank: rank(name), key: naturalKey(name) }))
    .sort((a, b) => b.rank - a.rank || (a.key < b.key ? -1 : 1))
    .map(({ name }) => name)
