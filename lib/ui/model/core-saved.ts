/**
 * A page that holds its own data: what is written into it, and read out of it again. Pure.
 *
 * Each part is an element that no browser runs or shows, with its bytes as base64 of gzip. The part of a
 * media file holds a data URL instead.
 */
import type { ArtifactAnswers, ArtifactsAsked, Problem } from '../artifacts/types.ts'
import type { Sent } from './core-frame.ts'
import type { MediaFile } from './core-media.ts'
import type { Basis } from './core-rank-map.ts'
import type { CountsAnswer, CountsAsked, FullStatus, LinesAnswer, RunsAnswer } from '../types.ts'

export interface SavedFacts {
  runs: RunsAnswer
  status: Record<string, FullStatus>
  /** The last lines of each run, and how many there were. */
  lines: Record<string, Pick<LinesAnswer, 'lines' | 'total' | 'progress'>>
  /** Histograms and confusion matrices, by run and countsKey(). */
  counts: Record<string, Record<string, CountsAnswer>>
  /** By artifactsKey(). */
  artifacts: Record<string, ArtifactAnswers[keyof ArtifactAnswers] | Problem>
  /** The embedded files by run, and a phrase about those that are not embedded ('': all are). */
  media: { files: Record<string, MediaFile[]>; omitted: string }
  /** The maps of ranks that are there, as `map N` … */
  maps: { run: string; metric: string; basis: Basis }[]
}

/** … and the other parts: `facts`, the series of all runs, and their finer first steps. */
export const [FACTS, SERIES, EARLY_SERIES] = ['facts', 'series', 'early-series'] as const
export const ABANDONED_SERIES = 'abandoned-series'
export const mapPart = (at: number): string => `map ${at}`
export const filePart = (sha256: string): string => `file ${sha256}`
export const partId = (part: string): string => `saved-${part.replace(' ', '-')}`

export const artifactsKey = ({ show, of }: Pick<ArtifactsAsked, 'show' | 'of'>): string => `${show} ${of}`
export const countsKey = ({ type, name }: Pick<CountsAsked, 'type' | 'name'>): string => `${type} ${name}`
export const seriesKey = ({ run, metric }: Pick<Sent, 'run' | 'metric'>): string =>
  JSON.stringify([run, metric])
