/** The data of a saved page, as its server gave them. */
import type { ArtifactAnswers, ArtifactsAsked, Problem } from '../artifacts/types.ts'
import { exactXOf, singleSteps, xInBuckets } from '../model/core-exact-x.ts'
import { decodeMap, decodeSeries, type Sent } from '../model/core-frame.ts'
import { ConsoleLines } from '../model/core-lines.ts'
import {
  mediaAnswer, MediaCatalog, type MediaAnswers, type MediaAsked,
} from '../model/core-media.ts'
import {
  artifactsKey, countsKey, FACTS, filePart, mapPart, partId, SERIES, seriesKey, type SavedFacts,
} from '../model/core-saved.ts'
import { firstWhere } from '../model/core-progress.ts'
import { cutOf } from '../model/core-series.ts'
import { MEDIA_RUNS_SHOWN } from '../limits.ts'
import type { LinesAnswer, LinesAsked } from '../types.ts'
import type { Client } from './client.ts'

export const isSaved = (): boolean => document.getElementById(partId(FACTS)) !== null

export function saved(): Client {
  const facts = once(async () => JSON.parse(new TextDecoder().decode(await partOf(FACTS))) as SavedFacts)
  const series = once(async () => {
    const all = decodeSeries(await partOf(SERIES)).series
    return new Map(all.map((one) => [seriesKey(one), one]))
  })
  const known = <Value>(value: Value | undefined): Value => {
    if (value === undefined) throw new Error('This report does not include the run.')
    return value
  }
  let artifacts: SavedFacts['artifacts'] = {}
  return {
    isSaved: true,
    ...savedMedia(facts),
    async artifacts<Show extends keyof ArtifactAnswers>(asked: ArtifactsAsked<Show>) {
      artifacts = (await facts()).artifacts
      const found = artifacts[artifactsKey(asked)] as ArtifactAnswers[Show] | Problem | undefined
      return found ?? { problem: 'This report includes only the newest versions that its runs used.' }
    },
    hasArtifact: (of) => artifactsKey({ show: 'version', of }) in artifacts,
    runs: async () => (await facts()).runs,
    status: async (run) => known((await facts()).status[run]),
    async series(runs, { metrics, x, from, to, most }) {
      const all = await series()
      return {
        isPart: false,
        series: runs.flatMap((run) =>
          metrics.flatMap((metric): Sent[] => {
            const kept = all.get(seriesKey({ run, metric }))
            if (kept === undefined) return []
            const cut = cutOf(kept, from, to, most)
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

function answer({ lines, total }: SavedFacts['lines'][string], asked: LinesAsked): LinesAnswer {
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
