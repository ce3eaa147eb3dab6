import { seriesName } from '../backend/core-series.ts'
import type { StreamSystem } from '../backend/index.ts'
import { monotonicMs } from '../base/clock.ts'
import {
  MAP_COST_MAX, REBUILD_COST_MAX, SERIES_BUCKETS_MAX, SERIES_OF_RUN_MAX, UI_SLICE_MS,
} from './limits.ts'
import type { Ledger } from '../ledger/index.ts'
import { observed, upTo } from '../ledger/prefix.ts'
import { objectsOf } from '../query/core-table.ts'
import { openToRead } from '../query/index.ts'
import { readRows, type Read } from '../query/row-reader.ts'
import { readSystems } from '../query/system-reader.ts'
import { rowTables } from '../query/tables.ts'
import type { Row } from '../record/row.ts'
import { ClockReader } from './clock-reader.ts'
import type { StepClock } from './core-clock.ts'
import { Series, type Cut } from './core-series.ts'
import { within } from './within.ts'

/** Measured by the agents, at each second, and of no step. */
export const isOfSystem = (metric: string): boolean => metric.startsWith('sys/')

/**
 * The rows of one run for its charts: read once, then only what is new.
 *
 * It gives way to other requests after each slice, since a long run takes seconds.
 */
export class RunReader {
  readonly #clock: ClockReader
  readonly #ledger: Ledger
  readonly #rows: Generator<Read, never>
  readonly #series = new Map<string, Series>()
  /** The role of each series of rows. */
  readonly #roles = new Map<string, string>()
  /** Null: nobody has asked for system metrics. */
  #systems: ReturnType<typeof readSystems> | null = null
  /** When second 0 of the system metrics was, ms since the epoch. */
  #began = 0
  #reading: Promise<void> | null = null
  /** Points that came after their rows had closed; when these rows were read, and how long it took (ms). */
  #late = { points: 0, at: -Infinity, tookMs: 0 }
  /** The last entry that the rows were read from. */
  #pos = 0
  /** Series with replaced rows inside buckets of several steps, and when they may be rebuilt next (ms). */
  readonly #stale = new Set<string>()
  #rebuildAt = 0
  /** It has read all that there was, at least once. */
  isCaughtUp = false

  /** @throws RankzeroError LEDGER, DAMAGED. */
  constructor(dir: string) {
    this.#ledger = openToRead(dir)
    const followed = observed(this.#ledger, (pos) => { this.#pos = Math.max(this.#pos, pos) })
    this.#rows = readRows(followed, 0, false, (points) => this.#wantsLate(points), ({ series, step }) => {
      this.#series.get(series)?.dropAfter(step)
      this.#changed(series)
    })
    this.#clock = new ClockReader(this.#ledger)
  }

  get clock(): StepClock {
    return this.#clock.clock
  }

  /** Until it has all that there is now, but `ms` at most; whether it has. */
  async advance(ms: number, withSystem: boolean): Promise<boolean> {
    if (withSystem) this.#systems ??= readSystems(this.#ledger, 0, 1)
    this.#reading ??= this.#read().finally(() => {
      this.#reading = null
    })
    return await within(ms, this.#reading) && this.#stale.size === 0
  }

  /** As Series.cut; null: the run has no such metric, or not yet. */
  cut(metric: string, from: number, to: number, most: number, smoothing: number): Cut | null {
    const series = this.#series.get(metric)
    if (series === undefined) return null
    if (!isOfSystem(metric)) {
      const cut = series.cut(from, to, most, smoothing)
      const { step, time } = cut.columns
      // Until it is known when they were logged, rows have the time when they closed.
      const clock = this.#clock.clockOf(this.#roles.get(metric)!)
      if (clock.isSet) for (const at of step.keys()) time[at] = clock.timeAt(step[at]!)
      return cut
    }
    const { clock } = this
    const secondAt = (step: number): number => (clock.timeAt(step) - this.#began) / 1000
    const cut = series.cut(from > 0 ? secondAt(from) : 0, to < Infinity ? secondAt(to) : to, most, smoothing)
    const { step, time } = cut.columns
    for (const at of step.keys()) step[at] = clock.stepAt(time[at]!)
    return cut
  }

  /** At once, or as soon as nobody is reading. */
  close(): void {
    if (this.#reading === null) this.#end()
    else void this.#reading.finally(() => this.#end())
  }

  #end(): void {
    this.#rows.return(undefined as never)
    this.#systems?.return(undefined as never)
    this.#ledger.close()
  }

  /** These rows take a reading of the whole ledger: it may take a small part of the time. */
  #wantsLate(points: number): boolean {
    const now = monotonicMs()
    const { points: known, at, tookMs } = this.#late
    if (points === known || (now - at) * MAP_COST_MAX < tookMs) return false
    this.#late = { points, at: now, tookMs: 0 }
    return true
  }

  async #read(): Promise<void> {
    let begun = monotonicMs()
    const pause = async (): Promise<void> => {
      if (monotonicMs() - begun <= UI_SLICE_MS) return
      await new Promise(setImmediate)
      begun = monotonicMs()
    }
    for (;;) {
      const { value: next } = this.#rows.next()
      if (next === 'idle') break
      if (next === 'busy') await pause()
      else {
        this.#roles.set(seriesName(next), next.row.role)
        this.#of(seriesName(next)).add(next.row, next.at)
        if (next.amends) this.#changed(seriesName(next))
      }
    }
    if (this.#stale.size > 0 && monotonicMs() >= this.#rebuildAt) await this.#rebuild(pause)
    this.#late.tookMs ||= monotonicMs() - this.#late.at
    for (;;) {
      const next = this.#systems?.next().value
      if (next === undefined || next === 'idle') break
      if (next === 'busy') await pause()
      else this.#addSystem(next)
    }
    for (const read = this.#clock.read(); read.next().done !== true;) await pause()
    this.isCaughtUp = true
  }

  #changed(name: string): void {
    if ((this.#series.get(name)?.width ?? 1) > 1) this.#stale.add(name)
  }

  /** A bucket cannot give back one of its rows, so these series are read again from the ledger. */
  async #rebuild(pause: () => Promise<void>): Promise<void> {
    const begun = monotonicMs()
    const fresh = new Map([...this.#stale].map((name) => [name, this.#newSeries(name)]))
    for (const table of rowTables(upTo(this.#ledger, this.#pos), { series: [...fresh.keys()] })) {
      for (const row of objectsOf(table) as Iterable<Row>) {
        const series = fresh.get(`${row.metric}/role/${row.role}`) ?? fresh.get(row.metric)
        if (row.sealed) series?.add(row, this.#clock.clockOf(row.role).timeAt(row.step))
      }
      await pause()
    }
    for (const [name, series] of fresh) this.#series.set(name, series)
    this.#stale.clear()
    this.#rebuildAt = begun + (monotonicMs() - begun) / REBUILD_COST_MAX
  }

  #addSystem({ step, time, values }: StreamSystem): void {
    if (this.#began === 0) this.#began = time - 1000 * step
    for (const [metric, value] of values) {
      this.#of(metric).add(
        {
          step,
          value,
          min: value,
          max: value,
          minRank: null,
          maxRank: null,
          count: 1,
          expected: 1,
          nan: 0,
          inf: 0,
        },
        time,
      )
    }
  }

  #of(metric: string): Series {
    let series = this.#series.get(metric)
    if (series === undefined) this.#series.set(metric, (series = this.#newSeries(metric)))
    return series
  }

  #newSeries(metric: string): Series {
    // A run of very many metrics has less of each, so that all of them fit.
    const share = Math.floor(SERIES_OF_RUN_MAX / (this.#series.size + 1))
    return new Series(Math.min(SERIES_BUCKETS_MAX, Math.max(512, share)), isOfSystem(metric))
  }
}
