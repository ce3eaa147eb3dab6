/**
 * A run in a few facts.
 *
 * Invariants: a ledger is read only when status.json is unreadable or lacks metrics that are asked for; a run
 * that is damaged or closed to this user has a summary too, which says so.
 */
import { wallMs } from '../base/clock.ts'
import { isUnavailable, messageOf } from '../base/errors.ts'
import { durationAt } from '../record/duration.ts'
import { givenKeyOf } from '../record/run-id.ts'
import { uniqueNames } from '../record/role-names.ts'
import type { LedgerStatus } from '../query/status/status-of-ledger.ts'
import type { BooksStatus, RoleStatus, RunStatus } from '../record/run-status.ts'
import type { LastValue } from './catalog/core-packed.ts'
import { fingerprintOf, type Fingerprint } from './catalog/fingerprint.ts'
import type { ListedRun } from './core-filter-fields.ts'
import { hasUnreadableEdits } from '../query/edits.ts'
import { lookAt, withTrialEnd, type ShownStatus } from './live-status.ts'
import { mustBeReadable } from './permissions.ts'
import type { FoundRun } from './find-run.ts'
import type { Viewer } from './status-watcher.ts'

export interface RunSummary extends ListedRun {
  dir: string
  endedAt: number | null
  /** As in `ShownStatus`. */
  keptOpen?: true
  /** Absent when the run has only the default role. */
  roles?: RoleStatus[]
  books: BooksStatus | null
  summary: Record<string, unknown>
  /** Values of `run.other()`. Absent when there are none. */
  others?: Record<string, unknown>
  /** Present if it has logged images, sounds, videos, pages or tables. */
  hasMedia?: true
  /** All that match the glob; without one, those in status.json. */
  metrics: LastValue[]
  /** How many metrics match; without a glob, how many the run has. */
  metricCount: number
  /** Why the state is `unreadable`. */
  why?: string
}

const MEDIA = new Set(['image', 'audio', 'video', 'html', 'table'])

export interface Reading {
  summary: RunSummary
  /** Null: the run is unreadable. */
  status: ShownStatus | null
  /** Null: the result can change although the run's files do not, or it comes with a warning. */
  fingerprint: Fingerprint | null
}

/** Reads a run from its directory. */
export async function readRun(found: FoundRun, viewer: Viewer): Promise<Reading> {
  try {
    const fingerprint = fingerprintOf(found.dir)
    mustBeReadable(found.dir)
    return readingOf(found, await viewer.picture(), viewer.isDegraded ? null : fingerprint)
  } catch (error) {
    return unreadable(found, error)
  }
}

export function readRunSync(found: FoundRun, viewer: Viewer, Reader: typeof LedgerStatus): Reading {
  try {
    const fingerprint = fingerprintOf(found.dir)
    mustBeReadable(found.dir)
    return readingOf(found, viewer.pictureSync(Reader), viewer.isDegraded ? null : fingerprint)
  } catch (error) {
    return unreadable(found, error)
  }
}

function readingOf(found: FoundRun, picture: RunStatus | null, fingerprint: Fingerprint | null): Reading {
  const status = withTrialEnd(lookAt(found, picture))
  const isFinal =
    status.state === 'ended' &&
    status.keptOpen === undefined &&
    typeof status.endedAt === 'number' &&
    status.incomplete === undefined &&
    !hasUnreadableEdits(found.dir)
  return { summary: asSummary(found, status), status, fingerprint: isFinal ? fingerprint : null }
}

function unreadable(found: FoundRun, error: unknown): Reading {
  if (isUnavailable(error)) throw error
  const summary: RunSummary = { ...NOTHING, ...found, state: 'unreadable', why: messageOf(error) }
  return { summary, status: null, fingerprint: null }
}

const NOTHING = {
  status: null,
  project: '',
  name: '',
  key: null,
  user: null,
  group: null,
  notes: null,
  tags: [],
  startedAt: null,
  endedAt: null,
  durationMs: null,
  ranks: 0,
  books: null,
  params: {},
  summary: {},
  metrics: [],
  metricCount: 0,
} satisfies Partial<RunSummary>

function asSummary(found: FoundRun, shown: ShownStatus): RunSummary {
  const {
    state,
    status,
    project,
    name,
    group = null,
    notes = null,
    tags = [],
    startedAt,
    endedAt,
    updatedAt,
    ranks,
    books,
    params,
    summary = [],
    metrics,
    metricCount,
    roles,
    others,
    archived,
    keptOpen,
    queuedMs,
  } = shown
  const names = uniqueNames(metrics)
  const isOver = state === 'interrupted' || state === 'silent'
  const until = endedAt ?? (isOver ? updatedAt : wallMs())
  return {
    ...found,
    state,
    status,
    project,
    name: name === found.run ? '' : name,
    key: givenKeyOf(shown),
    user: shown.user ?? null,
    group,
    notes,
    tags,
    startedAt: startedAt || null,
    endedAt,
    durationMs: startedAt === 0 ? null : durationAt({ startedAt, queuedMs }, until),
    ranks,
    books,
    ...(roles !== undefined && { roles }),
    ...(archived && { archived }),
    ...(keptOpen && { keptOpen }),
    params: Object.fromEntries(params.map(({ key, value }) => [key, value])),
    summary: Object.fromEntries(summary.map(({ key, value }) => [key, value])),
    ...(others && { others: Object.fromEntries(others.map(({ key, value }) => [key, value])) }),
    ...(shown.assets?.newest.some(({ type }) => MEDIA.has(type)) && { hasMedia: true }),
    metrics: metrics.map(({ role, step, value, overall, best, goal, stepMetric }, at) => ({
      metric: names[at]!,
      ...(roles !== undefined && { role }),
      step,
      value: overall ?? value,
      ...(overall !== undefined && { isOverall: true as const }),
      ...(best && { best }),
      ...(goal && { goal }),
      ...(stepMetric && { stepMetric }),
    })),
    metricCount,
  }
}
