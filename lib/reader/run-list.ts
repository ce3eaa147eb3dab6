/**
 * The runs of a directory, each in a few facts.
 *
 * In: a parent of run directories. Out: a summary per run, oldest first.
 * Invariants: what is there for each run is read once, and its ledger only when status.json is unreadable or
 * lacks metrics that are asked for; a run that is damaged or closed to this user is in the list, and says so.
 */
import { wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { durationAt } from '../record/duration.ts'
import { uniqueNames } from '../record/role-names.ts'
import type { BooksStatus, MetricStatus, RoleStatus, RunStatus } from '../record/run-status.ts'
import { lookAt } from './live-status.ts'
import { mustBeReadable } from './permissions.ts'
import { listRuns, type FoundRun } from './find-run.ts'
import { Viewer } from './status-watcher.ts'

export interface RunSummary {
  run: string
  dir: string
  /** As `status` shows it; `unreadable`: see `why`. */
  state: string
  /** How it ended. */
  status: string | null
  project: string
  /** '': nobody gave it one. */
  name: string
  group: string | null
  notes: string | null
  tags: string[]
  /** Set by `rankzero archive`; otherwise absent. */
  archived?: true
  /** ms since the epoch; null: not known. */
  startedAt: number | null
  endedAt: number | null
  /** Up to its end, to now, or to the last sign of it; without the time between its jobs. */
  durationMs: number | null
  ranks: number
  /** Absent when the run has only the default role. */
  roles?: RoleStatus[]
  books: BooksStatus | null
  /** Values by name; where ranks disagree, that of most. */
  params: Record<string, unknown>
  /** Values that were assigned to `run.summary`. */
  summary: Record<string, unknown>
  /** Values of `run.other()`. Absent when there are none. */
  others?: Record<string, unknown>
  /** All that match the glob; without one, those in status.json. */
  metrics: LastValue[]
  /** How many metrics match; without a glob, how many the run has. */
  metricCount: number
  why?: string
}

/** `metric` is `<name>/role/<role>` where an earlier role has the same name. */
export type LastValue =
  Pick<MetricStatus, 'metric' | 'role' | 'step' | 'value' | 'best' | 'goal' | 'stepMetric'>

/** `glob`: which metrics. Null: those in status.json, for which no ledger is replayed. */
export async function* summaries(dir: string, glob: string | null = '*'): AsyncGenerator<RunSummary> {
  for (const found of listRuns(dir)) yield await summaryOf(found, new Viewer(found, glob ?? undefined))
}

export async function summaryOf(found: FoundRun, viewer: Viewer): Promise<RunSummary> {
  try {
    mustBeReadable(found.dir)
    return asSummary(found, await viewer.picture())
  } catch (error) {
    return unreadable(found, error)
  }
}

/** Like `summaryOf`, for a caller that reads the status synchronously. */
export function summaryFrom(found: FoundRun, read: () => RunStatus): RunSummary {
  try {
    mustBeReadable(found.dir)
    return asSummary(found, read())
  } catch (error) {
    return unreadable(found, error)
  }
}

const unreadable = (found: FoundRun, error: unknown): RunSummary =>
  ({ ...NOTHING, ...found, state: 'unreadable', why: messageOf(error) })

const NOTHING = {
  status: null, project: '', name: '', group: null, notes: null, tags: [], startedAt: null, endedAt: null,
  durationMs: null, ranks: 0,
  books: null, params: {}, summary: {}, metrics: [], metricCount: 0,
} satisfies Partial<RunSummary>

function asSummary(found: FoundRun, picture: RunStatus | null): RunSummary {
  const {
    state, status, project, name, group = null, notes = null, tags = [], startedAt, endedAt, updatedAt, ranks,
    books, params, summary = [], metrics, metricCount, roles, others, archived, queuedMs,
  } = lookAt(found, picture)
  const names = uniqueNames(metrics)
  const isOver = state === 'interrupted' || state === 'silent'
  const until = endedAt ?? (isOver ? updatedAt : wallMs())
  return {
    ...found, state, status, project, name: name === found.run ? '' : name,
    group, notes, tags, startedAt: startedAt || null, endedAt,
    durationMs: startedAt === 0 ? null : durationAt({ startedAt, queuedMs }, until), ranks, books,
    ...roles !== undefined && { roles },
    ...archived && { archived },
    params: Object.fromEntries(params.map(({ key, value }) => [key, value])),
    summary: Object.fromEntries(summary.map(({ key, value }) => [key, value])),
    ...others && { others: Object.fromEntries(others.map(({ key, value }) => [key, value])) },
    metrics: metrics.map(({ role, step, value, best, goal, stepMetric }, at) => ({
      metric: names[at]!, ...roles !== undefined && { role }, step, value, ...best && { best },
      ...goal && { goal }, ...stepMetric && { stepMetric },
    })),
    metricCount,
  }
}
