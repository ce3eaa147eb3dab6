/** Looks for rows that mix batches or hide values, and passes the warnings to the job's stderr. */
import type { Notice } from '../../journal/notices.ts'
import { contestedFamilies, findChildOverwrites } from '../../query/child-overwrites.ts'
import { rowWarningText } from '../../record/row-warnings.ts'
import type { State } from '../../state/index.ts'
import type { Family, Member, Metric } from '../../state/model.ts'
import type { RowReport } from '../../state/types.ts'
import { REPLACEMENT_NOTICE_AFTER_MS, ROW_CHECK_INTERVAL_MS } from '../limits.ts'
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
    return rowWarnings?.has({ kind: 'concurrent-children', role }, name, this.#firstMember) === true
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
 * One line for each warning of the present job. A list of metrics waits for more names, and is repeated at
 * the end if it has grown since. Unequal numbers of calls are printed only at the end.
 *
 * @param run The ID or directory by which `rankzero export` finds the run.
 */
export function rowWarningNotices(state: State, run: string): Part {
  const firstMember = firstMemberOf(state)
  const seenAt = new Map<string, number>()
  const notices = new Map<string, Notice>()
  return {
    get notices() {
      return [...notices.values()]
    },
    statusWritten({ updatedAt, endedAt }) {
      for (const warning of state.rowWarnings?.list(firstMember) ?? []) {
        const key = `${warning.kind}:${warning.role}:${firstMember}`
        const since = seenAt.get(key) ?? updatedAt
        seenAt.set(key, since)
        const isComplete =
          warning.kind !== 'unequal-calls' && updatedAt - since >= REPLACEMENT_NOTICE_AFTER_MS
        if (endedAt === null && (!isComplete || notices.has(key))) continue
        notices.set(key, { id: `${key}:${warning.metricCount}`, line: rowWarningText(warning, run) })
      }
    },
  }
}
