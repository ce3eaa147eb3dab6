/** Patterns of names, in which `*` matches any characters. */

/** Up to this many patterns, testing each is faster than looking up the parts of a name. */
const SCANNED_MAX = 16

/**
 * The earliest place of each literal part is always the best one, so this passes over a name once. A regular
 * expression would backtrack through every combination of places.
 */
function fits(parts: readonly string[], name: string): boolean {
  const [first = '', last = ''] = [parts[0], parts.at(-1)]
  if (parts.length === 1) return name === first
  if (!name.startsWith(first) || !name.endsWith(last)) return false
  let end = first.length
  for (const part of parts.slice(1, -1)) {
    const at = name.indexOf(part, end)
    if (at < 0) return false
    end = at + part.length
  }
  return end <= name.length - last.length
}

const partsOf = (glob: string): string[] => glob.split(/\*+/)

/** Tests whether a whole name matches any of the globs. */
export function globMatcher(globs: string | readonly string[]): (name: string) => boolean {
  const all = [globs].flat().map(partsOf)
  return (name) => all.some((parts) => fits(parts, name))
}

/** Of two globs that match a name: the name itself decides, then the longer one. */
export function isMoreExact(a: string, b: string): boolean {
  if (!a.includes('*') || !b.includes('*')) return !a.includes('*')
  return a.length > b.length || (a.length === b.length && a < b)
}

/**
 * Values by name or pattern. A lookup takes no longer with thousands of patterns than with a few.
 * Python's counterpart is _base/globs.py.
 */
export class GlobMap<Value> {
  private readonly values = new Map<string, Value>()
  private readonly patterns = new Map<string, string[]>()
  /** Each pattern under one of its literal parts, which every matching name contains. */
  private readonly byPart = new Map<string, string[]>()
  /** The lengths of those parts, by their first character. */
  private readonly partLengths = new Map<string, Set<number>>()

  get size(): number {
    return this.values.size
  }

  /** The value that was set for this very glob. */
  get(glob: string): Value | undefined {
    return this.values.get(glob)
  }

  set(glob: string, value: Value): this {
    if (glob.includes('*') && !this.values.has(glob)) this.index(glob)
    this.values.set(glob, value)
    return this
  }

  /** The values of all globs that match the name, the most exact first. */
  matching(name: string): Value[] {
    const own = name.includes('*') ? [] : [name]
    const candidates = this.patterns.size <= SCANNED_MAX ? this.patterns.keys() : this.candidates(name)
    const globs = [...candidates].filter((glob) => fits(this.patterns.get(glob) ?? [], name))
    return [...own, ...globs.sort((a, b) => (isMoreExact(a, b) ? -1 : 1))]
      .map((glob) => this.values.get(glob))
      .filter((value) => value !== undefined)
  }

  /** The value of the most exact glob that matches the name. */
  find(name: string): Value | undefined {
    return this.patterns.size === 0 ? this.values.get(name) : this.matching(name)[0]
  }

  private index(glob: string): void {
    const parts = partsOf(glob)
    const sharers = (part: string): number => (part === '' ? Infinity : (this.byPart.get(part)?.length ?? 0))
    const part = parts.reduce((a, b) => (sharers(b) < sharers(a) ? b : a))
    this.patterns.set(glob, parts)
    if (this.byPart.get(part)?.push(glob) === undefined) this.byPart.set(part, [glob])
    this.partLengths.set(part.charAt(0), (this.partLengths.get(part.charAt(0)) ?? new Set()).add(part.length))
  }

  private candidates(name: string): Set<string> {
    const found = new Set(this.byPart.get(''))
    for (let at = 0; at < name.length; at++) {
      for (const length of this.partLengths.get(name.charAt(at)) ?? []) {
        for (const glob of this.byPart.get(name.slice(at, at + length)) ?? []) found.add(glob)
      }
    }
    return found
  }
}
