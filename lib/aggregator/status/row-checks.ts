/** Looks for rows that mix batches or hide values, and passes the warnings to the job's stderr. */
import type { Notice } from '../../journal/notices.ts'
import { contestedFamilies, findChildOverwrites } from '../../query/child-overwrites.ts'
import {
  rowWarningsOf,
  rowWarningText,
  unmatchedText,
  type AnyRowWarning,
} from '../../record/row-warnings.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { State } from '../../state/index.ts'
import { firstOf, type Family, type Member, type Metric } from '../../state/model.ts'
import type { RowReport } from '../../state/types.ts'
import { ROW_CHECK_INTERVAL_MS, ROW_WARNING_AFTER_MS } from '../limits.ts'
import type { Part } from '../part.ts'
import { asNote, LedgerTask, type TaskOptions } from '../storage/ledger-tasks.ts'

/** The index of the first process of the present job. */
const firstMemberOf = ({ roster }: State): number => roster.ends.at(-1)?.members ?? 0

/** Stores what it finds in `row-reports` notes, so that the status keeps it. */
export class RowChecks implements Part {
  readonly #options: TaskOptions
  readonly #firstMember: number
  readonly #task: LedgerTask
  readonly #finalReports: (firstMember: number) => RowReport[]
  #checkedAt: number
  /** How many records each contested family had when its values were last read. */
  readonly #readRecords = new Map<Family, number>()
  /** What the task has yet to store, and to read. */
  #reports: RowReport[] = []
  #unread: Metric[] = []

  /** @param finalReports What else is known at the end, of the processes from this index on. */
  constructor(options: TaskOptions, finalReports: (firstMember: number) => RowReport[] = () => []) {
    this.#finalReports = finalReports
    this.#options = options
    this.#firstMember = firstMemberOf(options.state)
    this.#checkedAt = options.clock()
    this.#task = new LedgerTask(options, {
      what: 'check the rows',
      due: () => Math.min(1, this.#reports.length + this.#unread.length),
      isUrgent: () => false,
      read: () => asNote(options, 'row-reports', this.#read()),
    })
  }

  tick(isEnding: boolean): void {
    if (Math.abs(this.#options.clock() - this.#checkedAt) >= ROW_CHECK_INTERVAL_MS) this.#check(false)
    this.#task.tick(isEnding)
  }

  async finish(): Promise<void> {
    await this.#task.finish()
    this.#check(true)
    await this.#task.finish()
  }

  close(): void {
    this.#task.close()
  }

  #check(isFinal: boolean): void {
    const { state, clock } = this.#options
    const members = state.roster.recent.filter(({ index }) => index >= this.#firstMember)
    this.#checkedAt = clock()
    this.#checkChildren(members, isFinal)
    if (isFinal) this.#reports = this.#finalReports(this.#firstMember)
  }

  /** Values that were equal so far are read again when their number has doubled, and at the end. */
  #checkChildren(members: readonly Member[], isFinal: boolean): void {
    const unread = new Set(this.#unread)
    for (const family of contestedFamilies(members)) {
      const records = family.shapes.reduce((sum, shape) => sum + shape.records, 0)
      if (records <= (isFinal ? 1 : 2) * (this.#readRecords.get(family) ?? 0)) continue
      this.#readRecords.set(family, records)
      for (const metric of family.metrics) if (!this.#isReported(metric)) unread.add(metric)
    }
    this.#unread = [...unread]
  }

  #isReported({ role, name }: Metric): boolean {
    const { rowWarnings } = this.#options.state
    return rowWarnings.has({ kind: 'concurrent-children', role }, name, this.#firstMember)
  }

  *#read(): Generator<void, RowReport[]> {
    const { state, committer } = this.#options
    const wanted = new Set(this.#unread)
    const found = yield* findChildOverwrites(committer.ledger, state, [...wanted], this.#firstMember)
    this.#unread = this.#unread.filter((metric) => !wanted.has(metric))
    return [...this.#reports.splice(0), ...found]
  }
}

/**
 * One line for each warning of the present job. It waits, because its list of metrics may grow and another
 * rank may still declare a rewind, and is repeated at the end if the list has grown since. Unequal numbers of
 * calls are printed only at the end.
 *
 * @param run The ID or directory by which `rankzero export` finds the run.
 */
export function rowWarningNotices(state: State, run: string): Part {
  const firstMember = firstMemberOf(state)
  const overwrittenBefore = state.overwrites.found?.points ?? 0
  let known = new Map<string, { since: number; notice?: Notice | undefined }>()

  function ofThisJob({ overwritten, replacements = [] }: RunStatus): AnyRowWarning[] {
    return rowWarningsOf({
      overwritten: (overwritten?.points ?? 0) > overwrittenBefore ? overwritten : undefined,
      replacements: replacements.filter(({ role, launch: number }) => {
        const launch = state.timeline.launches.of({ name: role })[number - 1]
        return launch !== undefined && firstOf(launch).index >= firstMember
      }),
      rowWarnings: state.rowWarnings.list(firstMember),
    })
  }

  return {
    get notices() {
      return [...known.values()].flatMap(({ notice }) => notice ?? [])
    },
    statusWritten(status) {
      const { updatedAt, endedAt } = status
      const before = known
      known = new Map()
      for (const warning of ofThisJob(status)) {
        const key = [warning.kind, warning.role, 'launch' in warning ? warning.launch : firstMember].join(':')
        const { since, notice } = before.get(key) ?? { since: updatedAt }
        const hasWaited = warning.kind !== 'unequal-calls' && updatedAt - since >= ROW_WARNING_AFTER_MS
        const isDue = endedAt !== null || (hasWaited && notice === undefined)
        const id = `${key}:${warning.metricCount}`
        known.set(key, { since, notice: isDue ? { id, line: rowWarningText(warning, run) } : notice })
      }
    },
  }
}

/** One line at the end, if calls of the present job are in no row. */
export function unmatchedNotice(state: State, run: string): Part {
  const [firstMember, countsBefore] = [firstMemberOf(state), state.runMetadata.unmatchedCounts]
  let notices: Notice[] = []
  return {
    get notices() {
      return notices
    },
    statusWritten({ endedAt, unmatchedCounts = 0 }) {
      if (endedAt === null) return
      const points = state.roster.list
        .slice(firstMember)
        .reduce((sum, one) => sum + (one.unpack().unmatched ?? 0), 0)
      const line = unmatchedText(points, unmatchedCounts - countsBefore, run)
      notices = line === null ? [] : [{ id: `unmatched:${firstMember}`, line }]
    },
  }
}
