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

export const titleOf = ({ project, name, key, id }: RunLine): string =>
  [project, name || key].filter(Boolean).join(' · ') || id

/** A shape besides the colour, for those who do not see it. */
export function sign(state: string, status: string | null): { text: string; kind: string } {
  if (state === 'ended')
    return status === 'finished' ? { text: '○', kind: 'good' } : { text: '✕', kind: 'bad' }
  if (state === 'interrupted' || state === 'silent' || state === 'unreadable')
    return { text: '⚠', kind: 'bad' }
  return { text: '●', kind: 'live' }
}

/**
 * Chosen for the largest least distance in Oklab with normal vision, protanopia and deuteranopia
 * (test/ui/first-screen.test.ts). Neighbors differ in hue, since consecutive runs are compared most often.
 */
export const COLOURS = [
  '#4078fb', '#f7a70c', '#9e3908', '#009b6a', '#6d0ece',
  '#fa4500', '#00bdff', '#ff65b4', '#442f2d', '#002f89',
]
/** Their counterparts on a dark page. */
export const DARK_COLOURS = [
  '#00aeff', '#e0cc00', '#ce031a', '#00a77b', '#9a4dff',
  '#f66f19', '#7de0ff', '#ff72ba', '#f6f6db', '#4561b2',
]

/** Of the n-th of several runs. */
export function colourOf(at: number): string {
  return (matchMedia('(prefers-color-scheme: dark)').matches ? DARK_COLOURS : COLOURS)[at % COLOURS.length]!
}

/** A run's color of either theme, for a white background. */
export const onWhite = (colour: string): string | undefined =>
  COLOURS.includes(colour) ? colour : COLOURS[DARK_COLOURS.indexOf(colour)]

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
