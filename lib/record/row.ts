/** One merged row (docs/reference/rows.md). Non-finite results are strings, as JSON cannot carry them. */
export interface Row {
  metric: string
  step: number
  value: number | string | null
  count: number
  expected: number
  mean: number | string | null
  min: number | string | null
  max: number | string | null
  minRank: number | null
  maxRank: number | null
  std: number | string | null
  sum: number | string | null
  median: number | string | null
  p95: number | string | null
  last: number | string | null
  nan: number
  inf: number
  sealed: boolean
  amended: boolean
  role: string
}

/** A row as the readers return it. */
export interface TimedRow extends Row {
  /** When its lowest rank logged it, in ms since the epoch by the clock of that rank's node. */
  time: number
}

/** From here on whole numbers have an exponent. Below, they are written as they always were. */
export const EXPONENT_FROM = 1e17

/**
 * JSON of a flat object in which each number is read as the double that it is. JSON.stringify loses -0, and
 * writes 2^60 with digits of a whole number that is another one, which is what Python then takes.
 */
export function jsonLine(object: object): string {
  const parts: string[] = []
  for (const [name, value] of Object.entries(object)) {
    if (value === undefined) continue
    parts.push(`${JSON.stringify(name)}:${jsonText(value)}`)
  }
  return `{${parts.join(',')}}\n`
}

export function jsonText(value: unknown): string {
  if (Object.is(value, -0)) return '-0'
  const isLarge = typeof value === 'number' && Math.abs(value) >= EXPONENT_FROM && Math.abs(value) < Infinity
  return isLarge ? value.toExponential() : JSON.stringify(value)
}
