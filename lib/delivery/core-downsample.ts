/**
 * What is sent of rows when a backend cannot take all: first their values alone, without how ranks differ;
 * then only some rows: of each stretch the first, last, lowest and highest of a metric, and where values that
 * are not finite begin and end. Pure.
 *
 * In: rows in order, and how many values may be sent. Out: those to keep. Invariants: what a stretch has of
 * these, its parts have too, so that it may be thinned again when it has grown; when the least there is to
 * keep is still too much, it is kept all the same.
 */
import type { Lead } from '../backend/port.ts'
import { OUTBOX_THIN_MS, SERIES_FREE, SERIES_LAG, SERIES_STRETCHES } from './limits.ts'

export interface Figures {
  metric: string
  /** NaN: not finite, or none. */
  value: number
  /** Lowest and highest of the ranks. */
  min: number
  max: number
  /** Some rank's value is not finite. */
  odd: boolean
  /** Which row of its metric it is, and how long (ms) after the first. */
  nth: number
  sinceMs: number
  /** rankzero has logged it by itself, so it is thinned before any series of the script. */
  isAutomatic?: boolean
}

interface Downsampled {
  values: number
  figures: Figures
  lead?: Lead
}

/** Rows of one metric in the first stretches that are tried. */
const STRETCH_MIN = 8

/** What is sent of rows: of those that are `short`, only the lead. */
export interface Fit<Part> {
  kept: readonly Part[]
  short: ReadonlySet<Part>
}

/** As much as `values` allows. Automatic series get what the script's series have left. */
export function fit<Part extends Downsampled>(parts: readonly Part[], values: number): Fit<Part> {
  const automatic = parts.filter(({ figures }) => figures.isAutomatic === true)
  if (automatic.length === 0 || valuesOf(parts) <= values) return fitEvenly(parts, values)
  const own = parts.filter(({ figures }) => figures.isAutomatic !== true)
  const rest = fitEvenly(automatic, values - valuesOf(own))
  const main = fitEvenly(own, valuesOf(own) <= values ? values : values - leadsOf(rest.kept))
  const kept = new Set([...main.kept, ...rest.kept])
  return { kept: parts.filter((part) => kept.has(part)), short: new Set([...main.short, ...rest.short]) }
}

/** How the ranks of a row differ is left out before any row is, and last of the rows that show most. */
function fitEvenly<Part extends Downsampled>(parts: readonly Part[], values: number): Fit<Part> {
  if (valuesOf(parts) <= Math.max(0, values)) return { kept: parts, short: new Set() }
  const kept = thin(parts, values)
  const left = values - leadsOf(kept)
  const some = stretches(kept, (each) => valuesOf(each) - leadsOf(each) <= left)
  const whole = new Set(valuesOf(some) - leadsOf(some) <= left ? some : [])
  return { kept, short: new Set(kept.filter((part) => part.lead !== undefined && !whole.has(part))) }
}

/** Rows that fit, if each is as short as it may be. */
export const thin = <Part extends Downsampled>(parts: readonly Part[], values: number): readonly Part[] =>
  leadsOf(parts) <= values ? parts : stretches(parts, (kept) => leadsOf(kept) <= values)

/** What is essential of stretches, which grow until it is little enough, or there is one for all. */
function stretches<Part extends Downsampled>(
  parts: readonly Part[], isEnough: (kept: readonly Part[]) => boolean,
): readonly Part[] {
  const metrics = new Set(parts.map(({ figures }) => figures.metric)).size
  for (let size = STRETCH_MIN * metrics; ; size *= 2) {
    const kept: Part[] = []
    for (let at = 0; at < parts.length; at += size) {
      for (const part of essential(parts.slice(at, at + size))) kept.push(part)
    }
    if (size >= parts.length || isEnough(kept)) return kept
  }
}

/** Of a series that keeps so many points, the rows up to here are sent whole. */
export const freeOf = (pointsMax: number): number => Math.floor(pointsMax * SERIES_FREE)

/**
 * Rows of a metric beyond those that are free: of each stretch lowest, highest, last and the first that is
 * odd. Stretches grow with the series, so that a thousand times the rows are some points more: the sum stays
 * below `pointsMax` for a billion rows in 90 days, if it is not asked more often than `capMs` says.
 */
export function cap<Part extends Downsampled>(parts: readonly Part[], pointsMax: number): readonly Part[] {
  const free = freeOf(pointsMax)
  if (parts.every(({ figures }) => figures.nth <= free)) return parts
  const tracks = new Map<string, Track<Part>>()
  const kept = new Set<Part>()
  for (const part of parts) {
    const { metric, nth, odd } = part.figures
    if (nth <= free) {
      kept.add(part)
      continue
    }
    const key = `${Math.floor(Math.log(nth / free) * pointsMax * SERIES_STRETCHES)} ${metric}`
    const track = tracks.get(key)
    if (track === undefined) tracks.set(key, begin(part))
    else {
      follow(track, part)
      if (odd) track.odd ??= part
    }
  }
  for (const { lowest, highest, min, max, last, odd } of tracks.values()) {
    for (const part of [lowest, highest, min, max, last]) kept.add(part)
    if (odd !== null) kept.add(odd)
  }
  return parts.filter((part) => kept.has(part))
}

/** How long (ms) rows wait that `cap` leaves some of out. */
export const capMs = (sinceMs: number, pointsMax: number): number =>
  Math.max(OUTBOX_THIN_MS, sinceMs * SERIES_LAG / pointsMax)

export const valuesOf = (parts: readonly Pick<Downsampled, 'values'>[]): number =>
  parts.reduce((sum, { values }) => sum + values, 0)

/** … when each is as short as it may be. */
export const leadsOf = (parts: readonly Pick<Downsampled, 'values' | 'lead'>[]): number =>
  parts.reduce((sum, { values, lead }) => sum + (lead?.values ?? values), 0)

interface Track<Part> {
  first: Part
  last: Part
  lowest: Part
  highest: Part
  min: Part
  max: Part
  /** Last of the odd ones, while they last. */
  odd: Part | null
}

function essential<Part extends Downsampled>(parts: readonly Part[]): Part[] {
  const tracks = new Map<string, Track<Part>>()
  const kept = new Set<Part>()
  for (const part of parts) {
    const { metric, odd } = part.figures
    let track = tracks.get(metric)
    if (track === undefined) tracks.set(metric, track = { ...begin(part), odd: null })
    else follow(track, part)
    if (odd !== (track.odd !== null)) kept.add(odd ? part : track.odd!)
    track.odd = odd ? part : null
  }
  for (const { first, last, lowest, highest, min, max, odd } of tracks.values()) {
    for (const part of [first, last, lowest, highest, min, max]) kept.add(part)
    if (odd !== null) kept.add(odd)
  }
  return parts.filter((part) => kept.has(part))
}

const begin = <Part extends Downsampled>(part: Part): Track<Part> => ({
  first: part, last: part, lowest: part, highest: part, min: part, max: part,
  odd: part.figures.odd ? part : null,
})

/** A comparison with NaN is false: what is not finite takes no place, and keeps none. */
function follow<Part extends Downsampled>(track: Track<Part>, part: Part): void {
  track.last = part
  const { value, min, max } = part.figures
  if (!(track.lowest.figures.value <= value) && !Number.isNaN(value)) track.lowest = part
  if (!(track.highest.figures.value >= value) && !Number.isNaN(value)) track.highest = part
  if (!(track.min.figures.min <= min) && !Number.isNaN(min)) track.min = part
  if (!(track.max.figures.max >= max) && !Number.isNaN(max)) track.max = part
}

/** A row as it waits: encoded. */
export interface Part {
  n: number
  data: Uint8Array
  /** As the backend's limits count (port.ts). */
  values: number
  points: number
  /** The backend has no use for it. */
  isSkipped: boolean
  /** When it was made, ms since the epoch. */
  at: number
  /** Null: it is never thinned. */
  figures: Figures | null
  lead?: Lead
  /** Of a file or histogram; a row has its name in `figures`. */
  name?: string | undefined
}

/** Only what it says first. */
export function shortened(part: Part): Part {
  const { lead, ...rest } = part
  return lead === undefined ? part : { ...rest, data: rest.data.subarray(0, lead.bytes), values: lead.values }
}

export type Row = Part & { figures: Figures }
export const isRow = (part: Part): part is Row => !part.isSkipped && part.figures !== null
