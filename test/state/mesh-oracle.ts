/** The value of a row with `merge=` and `over=`, written from docs/reference/rows.md. It shares no code. */
export interface Call {
  rank: number
  step: number
  value: number
  weight: number | undefined
}

interface Job {
  mesh: [string, number][]
  /** Row-major position by rank. */
  positions: number[]
  reduce: string
  over: string[]
  merge: string
}

interface Entry {
  key: number
  value: number
  weight: number
}

const sum = (numbers: number[]): number => numbers.reduce((a, b) => a + b, 0)
const keysOf = (entries: Entry[]): number[] =>
  [...new Set(entries.map(({ key }) => key))].sort((a, b) => a - b)
const finiteOf = (entries: Entry[]): Entry[] => entries.filter(({ value }) => Number.isFinite(value))

function combine(how: string, entries: Entry[]): number {
  const values = entries.map(({ value }) => value)
  if (how === 'sum') return sum(values)
  if (how === 'min') return Math.min(...values)
  if (how === 'max') return Math.max(...values)
  if (how === 'last') return values.at(-1)!
  return sum(entries.map(({ value, weight }) => value * weight)) / sum(entries.map(({ weight }) => weight))
}

/** Without `Origin.propagatesNonfinite`, values that are not finite count only if there are no others. */
function acrossRanks(how: string, entries: Entry[]): number | null {
  if (how === 'rank0') return entries.find(({ key }) => key === 0)?.value ?? null
  const finite = finiteOf(entries)
  return finite.length > 0 ? combine(how, finite) : combine('sum', entries)
}

/** `calls` are those of one step, in the order of logging. */
export function expectedValue({ mesh, positions, reduce, over, merge }: Job, calls: Call[]): number | null {
  const logged = calls.map(({ rank, value, weight }) => ({ key: rank, value, weight: weight ?? 1 }))
  const ranks = keysOf(logged).map((key) => {
    const its = logged.filter((entry) => entry.key === key).slice(merge === 'last' ? -1 : 0)
    const isWeighted = calls.some(({ rank, weight }) => rank === key && weight !== undefined)
    return { key, value: combine(merge, its), weight: isWeighted ? sum(its.map(({ weight }) => weight)) : 1 }
  })
  if (over.length === 0) return acrossRanks(reduce, ranks)
  // The coordinates as decimal digits, by position; other dimensions contribute a zero.
  const digits = mesh.reduce(
    (outer, [name, size]) =>
      outer.flatMap((prefix) =>
        Array.from({ length: size }, (_, i) => 10 * prefix + (over.includes(name) ? i : 0)),
      ),
    [0],
  )
  const placed = ranks.map((entry) => ({ ...entry, key: digits[positions[entry.key]!]! }))
  const means = keysOf(placed).map((key) => {
    const copies = placed.filter((entry) => entry.key === key)
    const weights = finiteOf(copies).map(({ weight }) => weight)
    return { key, value: acrossRanks('mean', copies)!, weight: sum(weights) / weights.length }
  })
  return acrossRanks(reduce, means)
}
