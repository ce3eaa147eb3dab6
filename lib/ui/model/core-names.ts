/** Short forms of long run names that keep what tells them apart. Pure. */

/** Names of up to this many characters fit everywhere, and stay whole. */
const WHOLE_CHARS_MAX = 22
/** Replacing fewer characters with an ellipsis saves too little to be worth it. */
const OMITTED_CHARS_MIN = 6
/** A word with the separators before it. The dot of a decimal number separates nothing. */
const WORD = /[-_/\s,:|.]*(?:\d\.\d|[^-_/\s,:|.])+|[-_/\s,:|.]+$/g
const SEPARATORS = /^[-_/\s,:|.]+/

/** A node of the tree of all names, word by word. The end of a name is the word ''. */
interface Branch {
  names: number
  next: Map<string, Branch>
}

/**
 * Replaces the words that long names share with `…`, so that `gpt2-medium-lion-seed1` beside
 * `gpt2-medium-adam-seed2` becomes `…lion-seed1`. Different names stay different.
 *
 * @returns The short form of each name that has one.
 */
export function shortNames(names: Iterable<string>): Map<string, string> {
  const distinct = [...new Set(names)]
  if (distinct.every(({ length }) => length <= WHOLE_CHARS_MAX)) return new Map()
  const all = distinct.map((name) => ({ name, words: [...(name.match(WORD) ?? []), ''] }))
  const root: Branch = { names: 0, next: new Map() }
  /** How many names have a word, among those with the same first word. */
  const uses = new Map<string, number>()
  const keyOf = (words: readonly string[], word: string): string => `${words[0]}\n${word}`
  for (const { words } of all) {
    let branch = root
    for (const word of words) {
      if (!branch.next.has(word)) branch.next.set(word, { names: 0, next: new Map() })
      branch = branch.next.get(word)!
      branch.names++
    }
    for (const word of new Set(words)) uses.set(keyOf(words, word), (uses.get(keyOf(words, word)) ?? 0) + 1)
  }
  const short = new Map<string, string>()
  const taken = new Set(distinct)
  for (const { name, words } of all.filter((one) => one.name.length > WHOLE_CHARS_MAX)) {
    const relatives = root.next.get(words[0]!)!.names
    let branch = root
    const isShared = words.map((word) => {
      const isFork = branch.next.size > 1
      branch = branch.next.get(word)!
      if (isFork || word === '' || relatives === 1) return false
      // A word with a digit is usually a hyperparameter, which is worth reading unless all runs have it.
      return uses.get(keyOf(words, word)) === relatives || (branch.names > 1 && !/\d/.test(word))
    })
    const text = joined(words, isShared)
    if (!taken.has(text)) short.set(name, text)
    taken.add(text)
  }
  return short
}

function joined(words: readonly string[], isShared: readonly boolean[]): string {
  let [text, omitted] = ['', '']
  for (const [at, word] of words.entries()) {
    if (isShared[at] === true) omitted += word
    else {
      text += omitted.length < OMITTED_CHARS_MIN ? omitted + word : `…${word.replace(SEPARATORS, '')}`
      omitted = ''
    }
  }
  return text
}
