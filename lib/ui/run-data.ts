/** What the page may ask of runs: behind the server, and behind a saved page. */
import { monotonicMs } from '../base/clock.ts'
import { SERIES_ASKED_MAX, UI_READ_MS, UI_RUNS_OPEN_MAX, UI_RUN_UNSEEN_MS } from './limits.ts'
import type { RunStatus } from '../record/run-status.ts'
import { openToRead } from '../query/index.ts'
import { assetOf, type AssetFile } from './asset.ts'
import { RunConsole } from './console.ts'
import type { Sent } from './core-frame.ts'
import { momentsOf } from './core-moments.ts'
import type { Basis } from './core-rank-map.ts'
import { statusWithChartNames } from './core-roles.ts'
import { Series, type Cut } from './core-series.ts'
import { RunCounts } from './counts.ts'
import { Joins } from './joins.ts'
import { Points } from './points.ts'
import { RunIndex, type RunSource } from './run-index.ts'
import { isOfSystem, RunReader } from './run-reader.ts'
import { withSlowRank } from './slow-rank.ts'
import type {
  CountsAnswer,
  CountsAsked,
  FullStatus,
  LinesAnswer,
  LinesAsked,
  RunsAnswer,
  SeriesAsked,
} from './types.ts'

type Run = ReturnType<RunSource['list']>[number]

interface Open {
  /** When somebody asked for it (ms). */
  at: number
  reader: RunReader
  console: RunConsole | null
  joins: Joins
  counts: RunCounts | null
}

/** Of a metric that the run does not have, or not yet. */
const EMPTY = new Series(1)

export class RunData {
  readonly #source: RunSource
  readonly #index: RunIndex
  readonly #points = new Points()
  /** In the order of their last use. */
  readonly #open = new Map<string, Open>()

  constructor(source: RunSource) {
    this.#source = source
    this.#index = new RunIndex(source)
  }

  runs(since: number): Promise<RunsAnswer> {
    return this.#index.changes(since)
  }

  /** Undefined: there is none of this id. */
  find(id: string): Run | undefined {
    return this.#source.list().find((one) => one.id === id)
  }

  /** `ms`: what takes longer is said the next time. */
  async status({ id, dir }: Run, ms = UI_READ_MS): Promise<FullStatus> {
    const stored = (await this.#source.status(id)) as FullStatus
    if (stored.updatedAt === 0) return { ...stored, moments: [], isPart: false }
    const status = statusWithChartNames(stored)
    const { joins, reader } = this.#of({ id, dir })
    const ledger = openToRead(dir)
    try {
      joins.read(ledger)
    } finally {
      ledger.close()
    }
    // Charts come first.
    const verdict = reader.isCaughtUp
      ? await withSlowRank(status, (metric, basis) => this.#points.mapOf(dir, metric, basis), ms)
      : status.verdict
    return { ...status, verdict, moments: momentsOf(status, joins.of), isPart: !reader.isCaughtUp }
  }

  async series({ id, dir }: Run, asked: SeriesAsked): Promise<{ series: Sent[]; isPart: boolean }> {
    const { metrics, from, to, most, smoothing, rank } = asked
    const wanted = metrics.slice(0, SERIES_ASKED_MAX)
    const sentOf = (metric: string, cut: Cut): Sent => ({
      run: id,
      metric,
      length: cut.columns.step.length,
      ...cut,
    })
    if (rank !== null) {
      const its = await this.#points.seriesOf(dir, wanted, rank)
      const series = wanted.map((metric) => sentOf(metric, its.get(metric)!.cut(from, to, most, smoothing)))
      return { series, isPart: false }
    }
    const { reader } = this.#of({ id, dir })
    const isOver = await reader.advance(UI_READ_MS, wanted.some(isOfSystem))
    const series = wanted.map((metric) =>
      sentOf(metric, reader.cut(metric, from, to, most, smoothing) ?? EMPTY.cut(from, to, most)),
    )
    return { series, isPart: !isOver }
  }

  async asset({ id, dir }: Run, sha256: string): Promise<AssetFile | null> {
    return assetOf(dir, (await this.#source.status(id)) as RunStatus, sha256)
  }

  map({ dir }: Run, metric: string, basis: Basis): ReturnType<Points['mapOf']> {
    return this.#points.mapOf(dir, metric, basis)
  }

  async counts({ id, dir }: Run, asked: CountsAsked): Promise<CountsAnswer> {
    const counts = (this.#of({ id, dir }).counts ??= new RunCounts(dir))
    const isOver = await counts.advance(UI_READ_MS)
    return counts.answer(asked, !isOver)
  }

  async lines({ id, dir }: Run, asked: LinesAsked): Promise<LinesAnswer> {
    const status = (await this.#source.status(id)) as RunStatus
    const open = this.#of({ id, dir })
    const console = (open.console ??= new RunConsole(dir, status.state !== 'ended'))
    // It knows at which step a line was said.
    await open.reader.advance(UI_READ_MS, false)
    const isOver = await console.advance(status, UI_READ_MS)
    return console.answer(asked, open.reader.clock, !isOver)
  }

  close(): void {
    for (const { reader, counts } of this.#open.values()) {
      reader.close()
      counts?.close()
    }
    this.#open.clear()
  }

  #of({ id, dir }: Run): Open {
    const now = monotonicMs()
    const open: Open = this.#open.get(id) ?? {
      at: 0,
      reader: new RunReader(dir),
      console: null,
      joins: new Joins(),
      counts: null,
    }
    open.at = now
    this.#open.delete(id)
    this.#open.set(id, open)
    for (const [oldest, its] of this.#open) {
      if (this.#open.size <= UI_RUNS_OPEN_MAX || its.at > now - UI_RUN_UNSEEN_MS) break
      this.#open.delete(oldest)
      its.reader.close()
      its.counts?.close()
    }
    return open
  }
}
