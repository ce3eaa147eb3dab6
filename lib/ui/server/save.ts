/** One file that holds the page and what it shows of some runs: it needs no server. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { gzipSync } from 'node:zlib'
import {
  SAVED_AXIS_VALUES_MAX, SAVED_BUCKETS_MAX, SAVED_COUNTS_MAX, SAVED_LINES_MAX, SERIES_ASKED_MAX,
} from '../limits.ts'
import { wallMs } from '../../base/clock.ts'
import { ownFile } from '../../base/package.ts'
import { redactDocument } from '../../record/redaction.ts'
import { savedArtifacts } from '../artifacts/save.ts'
import { metricOfAxis } from '../model/core-axis.ts'
import { encodeMap, encodeSeries, type Sent } from '../model/core-frame.ts'
import { thinned } from '../model/core-counts.ts'
import { USUAL, viewOf, type View } from '../model/core-link.ts'
import { earlyPart } from '../model/core-log-x.ts'
import { shownBy } from '../model/core-rank-map.ts'
import { withoutPaths } from '../model/core-report-paths.ts'
import { NO_REPORT } from '../model/core-report.ts'
import {
  ABANDONED_SERIES, countsKey, EARLY_SERIES, FACTS, mapPart, partId, SERIES, type SavedFacts,
} from '../model/core-saved.ts'
import { linkWithLayout } from '../model/core-views.ts'
import { RunData } from './run-data.ts'
import type { RunSource } from './run-index.ts'
import { withAxisValues } from './save-axes.ts'
import { savedMedia } from './save-media.ts'
import type { CountsAnswer, FullStatus, LinesAnswer, SeriesAsked } from '../types.ts'
import { isOfSystem } from './views.ts'

/** Buckets of one chart: as many as its columns on a wide screen, and some when there are many charts. */
const [BUCKETS_MIN, BUCKETS_MAX] = [16, 800]

/**
 * `source` has the runs that are saved, and no others; of several, those in `opened` are seen at first.
 * `omitted` names the media that did not fit into `mediaMb`, or is empty. `link` is that of a saved view.
 */
export async function savedPage(
  source: RunSource,
  opened: readonly string[],
  mediaMb: number,
  link?: string,
): Promise<{ page: string; omitted: string }> {
  const data = new RunData(source)
  try {
    const [only, other] = source.list()
    const isOne = only !== undefined && other === undefined
    const { media, elements } = await savedMedia(data, source.list(), mediaMb)
    const report = { ...NO_REPORT, savedAt: wallMs() }
    const view = link ?? linkWithLayout({ ...USUAL, runs: isOne ? [only.id] : [...opened] }, { report })
    const page = pageWith(await partsOf(source, data, media, viewOf(view)), elements, view)
    return { page, omitted: media.omitted }
  } finally {
    data.close()
  }
}

async function partsOf(
  source: RunSource,
  data: RunData,
  media: SavedFacts['media'],
  view: View,
): Promise<Map<string, Uint8Array>> {
  let runs = await data.runs(0)
  while (runs.isPart) runs = await data.runs(0)
  const facts: SavedFacts = {
    runs: { ...runs, dir: '' }, status: {}, lines: {}, counts: {}, artifacts: {}, maps: [], media,
  }
  const parts = new Map<string, Uint8Array>()
  const all = source.list()
  for (const run of all) {
    // The first status of a run leaves out the slow rank.
    await data.status(run, Infinity)
    const status = (facts.status[run.id] = await data.status(run, Infinity))
    if (status.updatedAt === 0) continue
    facts.lines[run.id] = await lastLines(data, run)
    const names = status.metrics.map(({ metric }) => metric)
    const { metric, basis } = shownBy('', names)
    if (metric === '') continue
    parts.set(mapPart(facts.maps.length), encodeMap(await data.map(run, metric, basis)))
    facts.maps.push({ run: run.id, metric, basis })
  }
  const namesOf = new Map(all.map(({ id }) => [id, chartsOf(facts.status[id]!)]))
  const charts = [...namesOf.values()].reduce((sum, { length }) => sum + length, 0)
  const most = Math.max(
    BUCKETS_MIN,
    Math.min(BUCKETS_MAX, Math.floor(SAVED_BUCKETS_MAX / Math.max(1, charts))),
  )
  const counted = all.reduce((sum, { id }) => sum + (facts.status[id]!.counts?.length ?? 0), 0)
  for (const run of all) {
    const its = await countsOf(data, run, facts.status[run.id]!, Math.floor(SAVED_COUNTS_MAX / counted))
    facts.counts[run.id] = Object.fromEntries(its)
  }
  const withArtifacts = all.map(({ id }) => id).filter((id) => facts.status[id]!.artifacts !== undefined)
  facts.artifacts = await savedArtifacts(source, withArtifacts, view)
  const series: Sent[] = []
  const early: Sent[] = []
  for (const run of all) {
    const saved = { ...(await savedSeries(data, run, namesOf.get(run.id)!, most)), most }
    for (const one of saved.early) early.push(one)
    const declared = facts.status[run.id]!.metrics.map(({ stepMetric }) => stepMetric)
    const axes = new Set([metricOfAxis(view.x) ?? undefined, ...declared])
    const valuesMax = SAVED_AXIS_VALUES_MAX / all.length
    for (const one of await withAxisValues(data, run, saved, axes, valuesMax)) series.push(one)
  }
  parts.set(SERIES, encodeSeries(series, false))
  parts.set(EARLY_SERIES, encodeSeries(early, false))
  if (view.showsAbandoned)
    parts.set(ABANDONED_SERIES, encodeSeries(await abandonedOf(data, all, namesOf, most), false))
  // A run may have been written to another directory than the one that it is read from.
  const dirs = [...all, ...Object.values(facts.status)].map(({ dir }) => dirname(dir))
  const buckets = Object.values(facts.status).flatMap(({ bucket }) => bucket?.url ?? [])
  // Runs that earlier versions stored were not redacted, and a report is made to be passed on.
  const shown = withoutPaths(redactDocument(facts), [resolve(source.dir), ...dirs, ...buckets])
  return parts.set(FACTS, Buffer.from(JSON.stringify(shown)))
}

async function abandonedOf(
  data: RunData,
  runs: readonly Run[],
  namesOf: ReadonlyMap<string, readonly string[]>,
  most: number,
): Promise<Sent[]> {
  const found: Sent[] = []
  for (const run of runs) {
    const names = namesOf.get(run.id) ?? []
    for (let from = 0; from < names.length; from += SERIES_ASKED_MAX) {
      const asked = { metrics: names.slice(from, from + SERIES_ASKED_MAX), from: 0, to: Infinity, most }
      found.push(...(await data.abandoned(run, asked, Infinity)).series)
    }
  }
  return found
}

type Run = Parameters<RunData['status']>[0]

const chartsOf = ({ metrics, nodes = [] }: FullStatus): string[] => [
  ...metrics.map(({ metric }) => metric),
  ...new Set(nodes.flatMap(({ values }) => Object.keys(values)).map((name) => `sys/${name}`)),
]

/** `early` has finer first steps than `series`, since the reader can give any chart a logarithmic x axis. */
export async function savedSeries(
  data: RunData,
  run: Run,
  metrics: readonly string[],
  most: number,
): Promise<{ series: Sent[]; early: Sent[] }> {
  const series = await seriesOf(data, run, metrics, most)
  const coarse = new Map(series.filter(({ width }) => width > 1).map((one) => [one.metric, one.columns]))
  const names = [...coarse.keys()]
  const fine = [
    ...(await seriesOf(data, run, names.filter((name) => !isOfSystem(name)), most, 'step')),
    ...(await seriesOf(data, run, names.filter(isOfSystem), most, 'time')),
  ]
  const early = fine.map((one) => {
    const columns = earlyPart(one.columns, coarse.get(one.metric) ?? one.columns)
    return { ...one, columns, length: columns.step.length }
  })
  return { series, early }
}

async function seriesOf(
  data: RunData,
  run: Run,
  metrics: readonly string[],
  most: number,
  logX?: SeriesAsked['logX'],
): Promise<Sent[]> {
  const found: Sent[] = []
  for (let from = 0; from < metrics.length; from += SERIES_ASKED_MAX) {
    const names = metrics.slice(from, from + SERIES_ASKED_MAX)
    const asked = { metrics: names, from: 0, to: Infinity, most, rank: null, logX }
    const { series } = await data.series(run, asked, Infinity)
    for (const one of series) if (one.length > 0) found.push(one)
  }
  return found
}

async function countsOf(
  data: RunData,
  run: Run,
  { counts = [] }: FullStatus,
  most: number,
): Promise<[string, CountsAnswer][]> {
  const found: [string, CountsAnswer][] = []
  for (const { type, name } of counts) {
    let answer: CountsAnswer
    do answer = await data.counts(run, { type, name, since: 0 })
    while (answer.isPart)
    const { steps, width } = thinned(answer.steps, most, answer.width)
    const changed = answer.changed.filter(({ step }) => steps.includes(step))
    found.push([countsKey({ type, name }), { ...answer, steps, width, changed }])
  }
  return found
}

async function lastLines(
  data: RunData,
  run: Run,
): Promise<Pick<LinesAnswer, 'lines' | 'total' | 'progress'>> {
  for (;;) {
    const asked = { text: '', rank: null, first: null, step: null, most: SAVED_LINES_MAX }
    const { lines, total, progress, isPart } = await data.lines(run, asked)
    if (!isPart) return { lines, total, progress }
  }
}

function pageWith(
  parts: ReadonlyMap<string, Uint8Array>,
  files: readonly string[],
  view: string,
): string {
  const own = (file: string): string => readFileSync(ownFile(`dist/ui/${file}`), 'utf8')
  // Within markup, these would end the script, or hide its end.
  const script = own('page.js')
    .replaceAll('</script', String.raw`<\/script`)
    .replaceAll('<!--', String.raw`<\!--`)
  const style = own('page.css')
  const hash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`
  const policy = "default-src 'none'; img-src data: blob:; media-src data:; "
    + `script-src ${hash(script)}; style-src ${hash(style)}`
  const data = [...parts].map(
    ([name, bytes]) =>
      `<script type="application/octet-stream" id="${partId(name)}">`
      + `${gzipSync(bytes, { level: 9 }).toString('base64')}</script>`,
  )
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="content-security-policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>rankzero</title>
<link rel="icon" href="data:,">
<style>${style}</style>
</head>
<body data-view="${view.replaceAll('&', '&amp;').replaceAll('"', '&quot;')}">
${[...data, ...files].join('\n')}
<script type="module">${script}</script>
</body>
</html>
`
}
