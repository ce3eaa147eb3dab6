/** Numbers, times and runs as people read them. */
import type { RunLine } from '../types.ts'

export { formatDuration as duration, formatDuration, formatValue } from '../model/core-units.ts'

export function brief(value: number | string | null | undefined): string {
  if (value === null || value === undefined) return '–'
  if (typeof value === 'string') return value
  if (Number.isNaN(value)) return '–'
  if (Number.isInteger(value) && Math.abs(value) < 1e7) return value.toLocaleString('en-US')
  const size = Math.abs(value)
  return size !== 0 && (size < 1e-3 || size >= 1e7)
    ? value.toExponential(3)
    : String(Number(value.toPrecision(4)))
}

export const count = (value: number): string => value.toLocaleString('en-US')

export function since(ms: number | null, now = Date.now()): string {
  if (ms === null) return '–'
  const min = (now - ms) / 60_000
  if (min < 1) return 'just now'
  if (min < 60) return `${Math.floor(min)} min ago`
  return min < 48 * 60 ? `${Math.floor(min / 60)} h ago` : `${Math.floor(min / 60 / 24)} d ago`
}

export const titleOf = ({ project, name, id }: Pick<RunLine, 'project' | 'name' | 'id'>): string =>
  [project, name].filter((part) => part !== '').join(' · ') || id

/** A shape besides the colour, for those who do not see it. */
export function sign(state: string, status: string | null): { text: string; kind: string } {
  if (state === 'ended')
    return status === 'finished' ? { text: '○', kind: 'good' } : { text: '✕', kind: 'bad' }
  if (state === 'interrupted' || state === 'silent' || state === 'unreadable')
    return { text: '⚠', kind: 'bad' }
  return { text: '●', kind: 'live' }
}

/**
 * From Petroff's palette for color-blind readers (arXiv 2107.02270), with green in place of its second gray.
 * Neighbors differ in hue, since consecutive runs are compared most often.
 */
export const COLOURS = [
  '#3f90da',
  '#ffa90e',
  '#bd1f01',
  '#009e73',
  '#832db6',
  '#e76300',
  '#92dadd',
  '#a96b59',
  '#717581',
  '#b9ac70',
]
/** The same where they are too dark for a dark page. */
const LIGHTER: Readonly<Record<string, string>> = {
  '#bd1f01': '#ff6347',
  '#832db6': '#b97fe0',
  '#a96b59': '#c98f7d',
  '#717581': '#9da2af',
}

/** Of the n-th of several runs. */
export function colourOf(at: number): string {
  const colour = COLOURS[at % COLOURS.length]!
  return matchMedia('(prefers-color-scheme: dark)').matches ? (LIGHTER[colour] ?? colour) : colour
}

/** Time of day, by the clock of who looks. */
export const clock = (ms: number): string => new Date(ms).toLocaleTimeString('en-GB')

/** As in `2026-12-24 18:30`, by the same clock. Swedish is the locale that writes dates in this order. */
export const dateTime = (ms: number): string => new Date(ms).toLocaleString('sv-SE').slice(0, -':00'.length)

/** Bytes in the units of `rankzero artifacts`. */
export function size(bytes: number): string {
  let [value, unit] = [bytes, 'B']
  for (const larger of ['KiB', 'MiB', 'GiB', 'TiB']) if (value >= 1024) [value, unit] = [value / 1024, larger]
  return `${unit === 'B' ? value : value.toFixed(1)} ${unit}`
}
