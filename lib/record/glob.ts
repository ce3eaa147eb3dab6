/** Patterns of names, in which `*` matches any characters. */

/**
 * Tests whole names against a glob.
 *
 * The earliest place of each literal part is always the best one, so it passes over a name once. A regular
 * expression would backtrack through every combination of places.
 */
export function globMatcher(glob: string): (name: string) => boolean {
  const [first = '', ...middle] = glob.split(/\*+/)
  const last = middle.pop()
  if (last === undefined) return (name) => name === glob
  return (name) => {
    if (!name.startsWith(first) || !name.endsWith(last)) return false
    let end = first.length
    for (const part of middle) {
      const at = name.indexOf(part, end)
      if (at < 0) return false
      end = at + part.length
    }
    return end <= name.length - last.length
  }
}
