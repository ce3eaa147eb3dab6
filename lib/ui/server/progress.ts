/** The step and the launch of a log line, from the records of the process that printed it. */
import type { Ledger } from '../../ledger/index.ts'
import { ALL_STEPS } from '../../query/core-ranges.ts'
import { seriesOf } from '../../query/core-series-names.ts'
import type { History } from '../../query/history.ts'
import type { Member, Metric } from '../../state/model.ts'
import { ownFamilies } from '../../state/rows/rates.ts'
import { PROGRESS_RECORDS_MAX, PROGRESS_SAMPLES } from '../limits.ts'
import { Progress, type Reached } from '../model/core-progress.ts'
import { extentOf, readWindow } from './points.ts'
import { metricOf, View } from './views.ts'

/** Of a line that many ranks printed, only so many are asked for their step. */
const RANKS_ASKED_MAX = 16

/** The chart name of the metric that tells a role's step: the one with the highest. */
export function leadOf(history: History, role: string | null): string | null {
  const [lead] = ownFamilies(history.metrics)
    .filter((family) => family.role === role)
    .flatMap(({ metrics: [metric] }) => (metric ? { metric, ...extentOf(history, metric) } : []))
    .filter(({ records }) => records > 0)
    .sort((a, b) => b.last - a.last || b.records - a.records)
  return lead === undefined ? null : seriesOf(history.metrics, lead.metric)
}

/** Whether a `ProgressView` of this chart reads all records. */
export function isExact(history: History, name: string): boolean {
  const metric = metricOf(history, name)
  return metric !== undefined && extentOf(history, metric).records <= PROGRESS_RECORDS_MAX
}

export class ProgressView extends View {
  readonly #progress = new Progress<Member>()
  /** The first step that the last reading left for the next. */
  #next = 0

  constructor(name: string) {
    super(name, ALL_STEPS)
  }

  /** Reads one window. Beyond PROGRESS_RECORDS_MAX records, that is one of evenly spaced steps. */
  override *refresh(ledger: Ledger, history: History, metric: Metric): Generator<void, void> {
    const { first, last, records } = extentOf(history, metric)
    const from = Math.max(first, this.staleFrom)
    const isSampled = records > PROGRESS_RECORDS_MAX && last < Infinity
    // A metric may skip steps, so a sample is as wide as the usual gap.
    const gap = Math.ceil(((last - first + 1) * history.members.list.length) / records)
    const window = yield* readWindow(ledger, history, [metric], [from, isSampled ? from + gap : Infinity])
    if (from < this.#next) this.#progress.dropFrom(from)
    this.#progress.isSampled ||= isSampled
    for (const { member, n, steps, times } of window.recordsOf(metric)) {
      for (const [at, step] of steps.subarray(0, n).entries()) {
        this.#progress.add(member, step, (times[at] ?? NaN) + member.clock.offset)
      }
    }
    const sample = Math.min(last, from + Math.max(gap + 1, Math.ceil((last - first) / PROGRESS_SAMPLES)))
    this.staleFrom = isSampled && from + gap < last ? sample : window.next
    this.#next = this.staleFrom === Infinity ? last + 1 : this.staleFrom
  }

  /**
   * The step that the first of these ranks had reached. A rank that logs nothing gets that of the lowest
   * rank of its role, as an estimate.
   */
  reachedBy({ members }: History, role: string, ranks: readonly number[], time: number): Reached | null {
    const seats = members.roles.get(role)?.ranks
    const processOf = (rank: number): Member | [] => {
      const lives = (seats?.get(rank)?.lives ?? []).filter(({ isChild }) => !isChild)
      return lives.findLast(({ started }) => started <= time) ?? lives[0] ?? []
    }
    // A line has the time of the rank that printed it first, when the others may not have restarted yet.
    const ofRanks = (some: readonly number[]): Reached[] => {
      const processes = some.flatMap(processOf)
      const newest = processes.toSorted((a, b) => b.started - a.started)[0]?.launch
      return processes.flatMap((one) => (one.launch === newest && this.#progress.reachedBy(one, time)) || [])
    }
    const own = ofRanks(ranks.slice(0, RANKS_ASKED_MAX))
    const isBefore = ({ stepIs }: Reached): number => Number(stepIs === 'before')
    const [furthest] = own.sort((a, b) => b.step - a.step || isBefore(a) - isBefore(b))
    return furthest ?? ofRanks([0]).map((one): Reached => ({ stepIs: 'about', ...one }))[0] ?? null
  }
}
