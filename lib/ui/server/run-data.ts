/** What the page may ask of runs: behind the server, and behind a saved page. */
import { endsWithin, monotonicMs } from '../../base/clock.ts'
import {
  COUNTS_ZOOMS_KEPT, SERIES_ASKED_MAX, UI_READ_MS, UI_RUNS_OPEN_MAX, UI_RUN_UNSEEN_MS,
} from '../limits.ts'
import { redactDocument } from '../../record/redaction.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { assetFile, type AssetFile } from './asset.ts'
import { RunConsole, tailOf } from './console.ts'
import { exactXOf, singleSteps, type ExactX } from '../model/core-exact-x.ts'
import type { RankMap, Sent } from '../model/core-frame.ts'
import { momentsOf } from '../model/core-moments.ts'
import type { Basis } from '../model/core-rank-map.ts'
import { statusWithChartNames } from '../model/core-roles.ts'
import { RunCounts } from './counts.ts'
import { RunFollower, type Subscriber } from './run-follower.ts'
import { RunIndex, type RunSource } from './run-index.ts'
import { RunMedia } from './run-media.ts'
import { RunReader } from './run-reader.ts'
import type {
  AbandonedAsked,
  CountsAnswer,
  CountsAsked,
  FullStatus,
  LinesAnswer,
  LinesAsked,
  RankValue,
  RunsAnswer,
  SeriesAsked,
} from '../types.ts'
import { isOfSystem } from './views.ts'

type Run = ReturnType<RunSource['list']>[number]

/** A run's follower and its subscribers, which end together. */
interface Open {
  /** When somebody asked for it (ms). */
  at: number
  follower: RunFollower
  reader: RunReader
  /** By the size of their tail, so that no request moves the lines of another viewer. */
  consoles?: Record<number, RunConsole>
  counts?: RunCounts
  /** By their steps, in the order of their last use. */
  zoomedCounts?: Map<string, RunCounts>
  media?: RunMedia
}

export class RunData {
  readonly index: RunIndex
  readonly #source: RunSource
  /** In the order of their last use. */
  readonly #open = new Map<string, Open>()

  constructor(source: RunSource) {
    this.#source = source
    this.index = new RunIndex(source, (id) => this.release(id))
  }

  runs(since: number): Promise<RunsAnswer> {
    return this.index.changes(since)
  }

  /** Undefined: there is none of this id. */
  find(id: string): Run | undefined {
    return this.#source.list({ only: [id] }).find((one) => one.id === id)
  }

  /** In the order of `ids`, without those that do not exist. */
  findAll(ids: readonly string[]): Run[] {
    const runs = new Map(this.#source.list({ only: ids }).map((run) => [run.id, run]))
    return ids.flatMap((id) => runs.get(id) ?? [])
  }

  /** `ms`: what takes longer is said the next time. */
  async status({ id, dir }: Run, ms = UI_READ_MS, isBrief = false): Promise<FullStatus> {
    const stored = (await this.#source.status(id, isBrief)) as FullStatus
    if (stored.updatedAt === 0) return { ...stored, moments: [], isPart: false }
    const status = statusWithChartNames(stored)
    const { reader } = this.#of({ id, dir })
    const isPart = !reader.isCaughtUp
    const moments = momentsOf(status, await reader.starts(ms))
    // Runs that earlier versions stored were not redacted, and the overview shows these fields in full.
    const { params, others, summary, provenance } = status
    return { ...status, ...redactDocument({ params, others, summary, provenance }), moments, isPart }
  }

  /** After `ms` it returns what has been read so far, with `isPart`. */
  async series(run: Run, asked: SeriesAsked, ms = UI_READ_MS): Promise<{ series: Sent[]; isPart: boolean }> {
    const metrics = asked.metrics.slice(0, SERIES_ASKED_MAX)
    const { reader } = this.#of(run)
    const { cuts, isPart } = asked.logX === undefined
      ? await reader.cuts({ ...asked, metrics }, ms)
      : await reader.logCuts({ ...asked, metrics }, this.index.entry(run.id)?.facts.startedAt ?? null, ms)
    const series = cuts.map((cut, at) =>
      ({ run: run.id, metric: metrics[at]!, length: cut.columns.step.length, ...cut }))
    const { x } = asked
    // The steps of system metrics are estimates, so they have no exact x.
    if (x === undefined || isOfSystem(x)) return { series, isPart }
    const steps = series.map(({ metric, columns }) => (isOfSystem(metric) ? [] : singleSteps(columns)))
    const wanted = new Map([[x, [...new Set(steps.flat())]]])
    const exact = await this.#of(run).reader.axisValues(wanted, asked, isPart ? 0 : ms)
    const xAt = (step: number): number | undefined => exact.values.get(x)?.get(step)
    return {
      series: series.map((one, at) => ({ ...one, exactX: exactXOf(steps[at] ?? [], xAt) })),
      isPart: isPart || exact.isPart,
    }
  }

  async abandoned(
    run: Run,
    asked: AbandonedAsked,
    ms = UI_READ_MS,
  ): Promise<{ series: Sent[]; isPart: boolean }> {
    const metrics = asked.metrics.slice(0, SERIES_ASKED_MAX)
    const { cuts, isPart } = await this.#of(run).reader.abandoned({ ...asked, metrics }, ms)
    return { series: cuts.map((cut) => ({ run: run.id, length: cut.columns.step.length, ...cut })), isPart }
  }

  /** See `RunReader.axisValues`. It waits for all of them. */
  async axisValues(
    run: Run, wanted: ReadonlyMap<string, readonly number[]>, asked: SeriesAsked,
  ): Promise<Map<string, ExactX>> {
    return (await this.#of(run).reader.axisValues(wanted, asked, Infinity)).values
  }

  async asset({ id, dir }: Run, sha256: string): Promise<AssetFile | null> {
    let found = this.#open.get(id)?.media?.find(sha256)
    if (found === undefined) {
      const { assets } = (await this.#source.status(id, true)) as RunStatus
      found = assets?.newest.find((one) => one.sha256 === sha256)
      // A status lists only the newest assets.
      if (found === undefined && assets !== undefined) {
        const { media } = await this.media({ id, dir }, Infinity)
        found = media.find(sha256)
      }
    }
    return found === undefined ? null : assetFile(dir, found, sha256)
  }

  /** After `ms` it returns what has been read so far, with `isPart`. */
  async media(run: Run, ms: number): Promise<{ media: RunMedia; isPart: boolean }> {
    const open = this.#of(run)
    const media = (open.media ??= new RunMedia())
    return { media, isPart: await isPartAfter(ms, open, media) }
  }

  map(run: Run, metric: string, basis: Basis): Promise<RankMap> {
    return this.#of(run).reader.map(metric, basis)
  }

  rankValues(run: Run, metric: string, step: number, since = step): Promise<RankValue[]> {
    return this.#of(run).reader.rankValues(metric, [Math.min(since, step), step])
  }

  async counts(run: Run, asked: CountsAsked): Promise<CountsAnswer> {
    const open = this.#of(run)
    const counts = (open.counts ??= new RunCounts())
    const whole = counts.answer(asked, await isPartAfter(UI_READ_MS, open, counts))
    const { from = 0, to = Infinity } = asked
    if (whole.width === 1 || (from === 0 && to === Infinity)) return whole
    const [zooms, key] = [(open.zoomedCounts ??= new Map<string, RunCounts>()), `${from} ${to}`]
    const zoomed = zooms.get(key) ?? new RunCounts([from, to])
    zooms.delete(key)
    zooms.set(key, zoomed)
    for (const old of [...zooms.keys()].slice(0, -COUNTS_ZOOMS_KEPT)) zooms.delete(old)
    return zoomed.answer(asked, await isPartAfter(UI_READ_MS, open, zoomed))
  }

  async lines(run: Run, asked: LinesAsked): Promise<LinesAnswer> {
    const status = (await this.#source.status(run.id, true)) as RunStatus
    const open = this.#of(run)
    const tail = tailOf(asked)
    const console = ((open.consoles ??= {})[tail] ??= new RunConsole(run.dir, status, tail))
    console.status = status
    const hasGoneBack = status.launches !== undefined || (status.rewinds ?? []).some(({ step }) => step > 0)
    const [{ clock, ...timed }, { reachedBy, ...placed }, isPart] = await Promise.all([
      open.reader.clock(UI_READ_MS), open.reader.progress(UI_READ_MS, hasGoneBack),
      isPartAfter(UI_READ_MS, open, console),
    ])
    // The step panel shows estimated steps rather than wait for the exact ones.
    const waitsForSteps = placed.isPart && (asked.around ?? null) === null
    return console.answer(asked, clock, reachedBy, isPart || timed.isPart || waitsForSteps)
  }

  /** Closes the run's files, which would keep its disk space in use after it is deleted. */
  release(id: string): void {
    this.#open.get(id)?.follower.close()
    this.#open.delete(id)
  }

  close(): void {
    for (const id of this.#open.keys()) this.release(id)
  }

  #of({ id, dir }: Run): Open {
    const now = monotonicMs()
    if (this.#open.get(id)?.follower.interruption !== undefined) this.release(id)
    let open = this.#open.get(id)
    if (open === undefined) {
      const follower = new RunFollower(dir)
      open = { at: now, follower, reader: new RunReader(follower) }
    }
    open.at = now
    // A trial that is shown as ended may have rows that wait for ranks without a logger.
    open.reader.includesOpenRows = ['interrupted', 'ended'].includes(this.index.entry(id)?.facts.state ?? '')
    this.#open.delete(id)
    this.#open.set(id, open)
    for (const [oldest, { at }] of this.#open) {
      if (this.#open.size <= UI_RUNS_OPEN_MAX || at > now - UI_RUN_UNSEEN_MS) break
      this.release(oldest)
    }
    return open
  }
}

/** Has `subscriber` catch up, and waits at most `ms` for it. */
const isPartAfter = async (ms: number, { follower }: Open, subscriber: Subscriber): Promise<boolean> =>
  !(await endsWithin(ms, follower.catchUp(subscriber)))
