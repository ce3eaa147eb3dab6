/** What the server of the page and the page itself say to each other, beside series (core-frame.ts). */
import type { RunOutline, Verdict } from '../reader/core-outline.ts'
import type { ListedRun } from '../reader/core-filter-fields.ts'
import type { CountsType } from '../record/index.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { ShownConfusion, ShownHistogram } from './model/core-counts.ts'
import type { Reached } from './model/core-progress.ts'

export type { Verdict }

export interface RunLine extends Omit<ListedRun, 'verdict'>, RunOutline {
  /** Name of the run directory: what links and the server call it. */
  id: string
  /** Logged by all ranks. */
  points: number
  metrics: {
    metric: string
    /** Absent when the run has only the default role. */
    role?: string
    step: number
    value: number | string | null
    /** `value` is the rate of the whole run. */
    isOverall?: true
    best?: number
    bestStep?: number
    /** The direction that `define(best=...)` declared. */
    goal?: 'min' | 'max'
    /** The chart name of its declared x axis. */
    stepMetric?: string
  }[]
}

/**
 * `GET api/run-changes?since=N`: one page of the changes, with all metrics or, after `columns=1`, each
 * `metric=…`.
 */
export interface RunsAnswer {
  /** What to ask since, the next time. */
  now: number
  /** Those that changed since, in no order. */
  runs: RunLine[]
  /** Differs after a restart of the server, when `since` must start again at 0. */
  server?: string
  /** Ids of runs whose directory is gone. */
  gone: string[]
  /** The directory, as the user would type it. */
  dir: string
  /** There are more: in the next page, or still being read. */
  isPart: boolean
  /** The runs' bucket is not answering, and this is the view that it last gave. */
  cached?: { why: string; ageMs: number | null }
  /** How many runs are still to be read from their directories. Absent if none is. */
  unread?: number
  /** In a page of a directory that is too large to send all metrics. It changes when names are added. */
  namesVersion?: number
}

/** `GET api/run-page`: filters, sorts and pages the runs. */
export interface RunPageAsked {
  filter: string
  /** A column, or a name as in a filter; with `-` in front, the highest is first. */
  sort: string
  archived: boolean
  /** Only this project's runs; '': all. */
  project?: string
  offset: number
  limit: number
  /** Wanted besides those of the filter, the sort order and the default columns. */
  metrics: readonly string[]
}

export interface RunPage {
  /** Fewer than `limit` if they would exceed 900 kB. */
  runs: RunLine[]
  /** How many runs match the filter, and how many there are. */
  matching: number
  total: number
  /** The metrics that `runs` are limited to. Null in a small directory: they have all. */
  metrics: string[] | null
  /** What is wrong with the filter, which then hides no run; '': it is valid. */
  error: string
  /** Runs are still being read. */
  isPart: boolean
  /** As in `RunsAnswer`. */
  namesVersion?: number
}

/** `GET api/first-project?run=…`: the project of that run, or else of the newest. '' without runs. */
export interface FirstProject {
  project: string
  isOnlyOne: boolean
}

/** `GET api/metric-names?search=…&limit=N`: those that match its words and globs, the most common first. */
export interface MetricNames {
  names: string[]
  /** How many match. */
  matching: number
  /** Why the search was refused. */
  error?: string
}

/** `GET api/run-metrics?run=…`: all metrics of those runs that exist. */
export type RunMetrics = Pick<RunLine, 'id' | 'metrics'>[]

/** A step as `log()` stored it, with what is needed to find its x. */
export interface LoggedStep {
  step: number
  /** Absent if unknown. */
  role?: string
  /** When the run was there, in ms since the epoch. Absent for data that rewinds already apply to. */
  at?: number
}

/** Something that happened to ranks. */
export interface Moment {
  /** ms since the epoch. */
  at: number
  is: 'begin' | 'again' | 'bad' | 'odd' | 'end' | 'rewind' | 'finding'
  text: string
  /** The step that `text` names, if that is a stored step. */
  logged?: LoggedStep
}

/**
 * `GET api/status?run=…`: what `rankzero status --json` says, and more. With `brief=1`, `metrics` has only
 * those in status.json, and `metricCount` counts all.
 */
export interface FullStatus extends RunStatus {
  verdict: Verdict
  moments: Moment[]
  /** The run is still being read: its verdict may say more later. */
  isPart: boolean
}

/**
 * `GET api/series?run=…`. An answer with `isPart` may lack later steps, and the client should ask again. That
 * happens during the replay of a run without derived files, and for a `rank` of any long run.
 */
export interface SeriesAsked {
  metrics: readonly string[]
  /** The metric on the x axis. Points that are one row then come with its exact value. */
  x?: string | undefined
  /** Asks for the buckets of a logarithmic axis: of `x` if that is set, or else of the step or the time. */
  logX?: 'step' | 'time' | undefined
  /** With `logX`: the lowest x in view. */
  xMin?: number | undefined
  /** Steps. */
  from: number
  to: number
  /** Buckets of one metric. With `logX`, there can be about twice as many. */
  most: number
  /** Null: merged over ranks. */
  rank: number | null
}

/** `GET api/abandoned?run=…`: one series for each metric and abandoned branch of one run. */
export type AbandonedAsked = Pick<SeriesAsked, 'metrics' | 'from' | 'to' | 'most'>

/** A line that ranks said; equal ones of several ranks are one. */
export interface Line {
  /** ms since the epoch, when the first of them said it. */
  time: number
  /** As in `0-3,7`. */
  ranks: string
  /** Null: by `run.text`. */
  stream: 'stdout' | 'stderr' | null
  line: string
  /** Absent for the default role. */
  role?: string
}

/** `launch`: from 1 within its role; absent while no role was started twice. */
export type PlacedLine = Line & Reached & { launch?: number }

/** `GET api/step?run=…&metric=…&step=N&since=M` lists one for each rank. */
export interface RankValue {
  rank: number
  host: string
  /** A string is `NaN`, `Infinity` or `-Infinity`. */
  value: number | string
  /** ms since the epoch. */
  time: number
  /** The median of its values from step `since` on, and of their changes. Absent without such values. */
  usual?: number
  noise?: number
}

export interface LinesWanted {
  /** A part of the line, in any letter case; '': every line. */
  text: string
  /** Null: any. */
  rank: number | null
  /** '' or absent: any. */
  role?: string
}

/** `GET api/console?run=…`: lines from this place, or from this step on; neither: the last ones. */
export interface LinesAsked extends LinesWanted {
  first: number | null
  step: number | null
  /** Instead, those before and after this time, in ms since the epoch. */
  around?: number | null
  /** Read only about this many lines from the end; places and counts then refer to those. Default: all. */
  tail?: number | null
  most: number
}

/** … and its answer: a part of the lines that fit. */
export interface LinesAnswer {
  /** Place of the first of `lines` among those that fit. */
  first: number
  lines: PlacedLine[]
  /** How many fit. */
  found: number
  /** How many there are. */
  total: number
  /** They are still being read, and there are more. */
  isPart: boolean
  /** There are more than the page keeps; `rankzero console` has all. */
  isCut: boolean
  /** A larger `tail` has earlier lines. */
  hasEarlier?: boolean
  /** The latest state of the progress bars that have not ended their line. */
  progress?: Line[]
}

/** `GET api/counts?run=…`: a histogram, or a confusion matrix, over steps. */
export interface CountsAsked {
  type: CountsType
  name: string
  /** Only what has changed since an earlier answer was made; 0: all. */
  since: number
  /** The steps in view. Default: all. */
  from?: number
  to?: number
}

/** … and its answer. */
export interface CountsAnswer {
  /** What to ask since, the next time. */
  now: number
  /** Those that are shown, ascending; of so many steps the first one, and the newest of all. */
  steps: number[]
  width: number
  /** Of them, those that have changed. */
  changed: (ShownHistogram | ShownConfusion)[]
  /** The run is still being read, and there may be more. */
  isPart: boolean
}
