/** The data of a saved page, as its server gave them. */
import type { ArtifactAnswers, ArtifactsAsked, Problem } from '../artifacts/types.ts'
import { exactXOf, singleSteps, xInBuckets } from '../model/core-exact-x.ts'
import { decodeMap, decodeSeries, type Sent } from '../model/core-frame.ts'
import { ConsoleLines, matching } from '../model/core-lines.ts'
import { coarsened, stepExtents, withEarlyPart } from '../model/core-log-x.ts'
import { mediaAnswer, MediaCatalog, type MediaAnswers, type MediaAsked } from '../model/core-media.ts'
import {
  ABANDONED_SERIES,
  artifactsKey,
  countsKey,
  EARLY_SERIES,
  FACTS,
  filePart,
  mapPart,
  partId,
  SERIES,
  seriesKey,
  type SavedFacts,
} from '../model/core-saved.ts'
import { firstWhere } from '../model/core-progress.ts'
import { cutOf, type Cut } from '../model/core-series.ts'
import { MEDIA_RUNS_SHOWN } from '../limits.ts'
import type { LinesAnswer, LinesAsked, SeriesAsked } from '../types.ts'
import type { Client } from './client.ts'

export const isSaved = (): boolean => document.getElementById(partId(FACTS)) !== null

export function saved(): Client {
  const facts = once(async () => JSON.parse(new TextDecoder().decode(await partOf(FACTS))) as SavedFacts)
  const series = once(() => seriesIn(SERIES))
  const logSeries = once(async () => {
    const all = new Map(await series())
    for (const [key, early] of await seriesIn(EARLY_SERIES)) {
      const kept = all.get(key) ?? early
      const columns = withEarlyPart(kept.columns, early.columns)
      all.set(key, { ...kept, columns, length: columns.step.length })
    }
    return all
  })
  const known = <Value>(value: Value | undefined): Value => {
    if (value === undefined) throw new Error('This report does not include the run.')
    return value
  }
  let artifacts: SavedFacts['artifacts'] = {}
  return {
    isSaved: true,
    ...savedMedia(facts),
    ...savedAbandoned(),
    async artifacts<Show extends keyof ArtifactAnswers>(asked: ArtifactsAsked<Show>) {
      artifacts = (await facts()).artifacts
      const found = artifacts[artifactsKey(asked)] as ArtifactAnswers[Show] | Problem | undefined
      return found ?? { problem: 'This report includes only the newest versions that its runs used.' }
    },
    hasArtifact: (of) =>
      (['overview', 'name', 'version'] as const).some((show) => artifactsKey({ show, of }) in artifacts),
    runs: async () => (await facts()).runs,
    status: async (run) => known((await facts()).status[run]),
    async series(runs, asked) {
      const { metrics, x, logX, from, to, most } = asked
      const all = await (logX === undefined ? series() : logSeries())
      return {
        isPart: false,
        series: runs.flatMap((run) =>
          metrics.flatMap((metric): Sent[] => {
            const kept = all.get(seriesKey({ run, metric }))
            if (kept === undefined) return []
            const cut = logX === undefined ? cutOf(kept, from, to, most) : logCutOf(kept, asked)
            const axis = x === undefined ? undefined : all.get(seriesKey({ run, metric: x }))
            const exactX = axis && exactXOf(singleSteps(cut.columns), (step) =>
              axis.exactX?.get(step) ?? xInBuckets(axis.columns, step))
            return [{ run, metric, length: cut.columns.step.length, ...cut, exactX }]
          }),
        ),
      }
    },
    async map(run, metric, basis) {
      const at = (await facts()).maps.findIndex(
        (one) => one.run === run && one.metric === metric && one.basis === basis,
      )
      return at < 0 ? null : decodeMap(await partOf(mapPart(at)))
    },
    rankValues: () => Promise.resolve(null),
    counts: async (run, asked) => known((await facts()).counts[run]?.[countsKey(asked)]),
    lines: async (run, asked) => answer(known((await facts()).lines[run]), asked),
  }
}

async function seriesIn(part: string): Promise<Map<string, Sent>> {
  return new Map(decodeSeries(await partOf(part)).series.map((one) => [seriesKey(one), one]))
}

function logCutOf(kept: Sent, { x, logX, from, to, most }: SeriesAsked): Cut {
  // The buckets have different widths, and the one that contains `from` may begin before it.
  const first = kept.columns.step[kept.columns.lastStep.findIndex((last) => last >= from)] ?? from
  const cut = cutOf({ ...kept, width: 1 }, Math.min(first, from), to, Infinity)
  if (x !== undefined || logX !== 'step' || kept.width === 1) return cut
  return coarsened(cut.columns, { extentsOf: stepExtents, xMin: 0, most }, Infinity)
}

function savedAbandoned(): Pick<Client, 'hasAbandoned' | 'abandoned'> {
  const hasAbandoned = textOf(ABANDONED_SERIES) !== ''
  const all = once(async () => (hasAbandoned ? decodeSeries(await partOf(ABANDONED_SERIES)).series : []))
  return {
    hasAbandoned,
    async abandoned(run, { metrics, from, to, most }) {
      const own = (await all()).filter((one) => one.run === run && metrics.includes(one.metric))
      const cuts = own.map((kept) => ({ ...kept, ...cutOf(kept, from, to, most) }))
      return { series: cuts.map((one) => ({ ...one, length: one.columns.step.length })), isPart: false }
    },
  }
}

function savedMedia(facts: () => Promise<SavedFacts>): Pick<Client, 'media' | 'assetUrl' | 'assetBytes'> {
  const catalogs = once(async () => {
    const runs = Object.entries((await facts()).media.files).filter(([, files]) => files.length > 0)
    return new Map(runs.map(([run, files]) => [run, new MediaCatalog(files)]))
  })
  // A data URL has an origin of its own, so an SVG that is opened by itself cannot reach the report.
  const assetUrl = (_: string, sha256: string): string => textOf(filePart(sha256))
  return {
    assetUrl,
    assetBytes: async (run, sha256, most) => bytesOf(assetUrl(run, sha256).split(',')[1]!).subarray(0, most),
    async media<Show extends keyof MediaAnswers>(
      runs: readonly string[],
      asked: MediaAsked & { show: Show },
    ) {
      const all = await catalogs()
      const found = runs.filter((run) => all.get(run)?.hasAny(asked))
      const shown = new Map(found.slice(0, MEDIA_RUNS_SHOWN).map((run) => [run, all.get(run)!]))
      const notes = { hasMoreRuns: found.length > shown.size, omitted: (await facts()).media.omitted }
      return { ...(mediaAnswer(shown, asked, notes) as MediaAnswers[Show]), isPart: false }
    },
  }
}

const textOf = (part: string): string => document.getElementById(partId(part))?.textContent ?? ''
const bytesOf = (base64: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(atob(base64), (one) => one.charCodeAt(0))

function answer({ lines, total, progress }: SavedFacts['lines'][string], asked: LinesAsked): LinesAnswer {
  const all = new ConsoleLines()
  for (const line of lines) all.add(line)
  const places = all.find(asked)
  const { around = null, step, most } = asked
  const from =
    around !== null ? firstWhere(places.length, (at) => all.timeOf(places[at]!) >= around) - (most >> 1)
    : step === null ? places.length - most
    : places.findIndex((place) => lines[place]!.step >= step)
  const first = Math.max(0, asked.first ?? from)
  return {
    first,
    found: places.length,
    total,
    progress: matching(progress ?? [], asked),
    isPart: false,
    isCut: total > lines.length,
    lines: places.slice(first, first + asked.most).map((place) => lines[place]!),
  }
}

async function partOf(name: string): Promise<ArrayBuffer> {
  const zipped = bytesOf(textOf(name))
  const stream = new Blob([zipped]).stream().pipeThrough(new DecompressionStream('gzip'))
  return new Response(stream).arrayBuffer()
}

function once<Value>(make: () => Promise<Value>): () => Promise<Value> {
  let value: Promise<Value> | undefined
  return () => (value ??= make())
}
