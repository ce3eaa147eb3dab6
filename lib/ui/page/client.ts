/** Where the page has its data from: a server, or the file that it was saved in. */
import type { ArtifactAnswers, ArtifactsAsked, Problem } from '../artifacts/types.ts'
import { decodeMap, decodeSeries, type RankMap, type Sent } from '../model/core-frame.ts'
import type { MediaAnswer, MediaAnswers, MediaAsked } from '../model/core-media.ts'
import type { Basis } from '../model/core-rank-map.ts'
import { seriesKey } from '../model/core-saved.ts'
import type {
  AbandonedAsked, CountsAnswer, CountsAsked, FirstProject, FullStatus, LinesAnswer, LinesAsked, MetricNames,
  RankValue, RunMetrics, RunPage, RunPageAsked, RunsAnswer, SeriesAsked,
} from '../types.ts'

/** All throw an Error that says what is wrong. */
export interface Client {
  /** It has no more than what was saved: nothing changes, and no rank can be looked at alone. */
  isSaved: boolean
  /** One page. `metrics`: null for all. `isNext`: it continues a list, so the server skips its checks. */
  runs(since: number, metrics: readonly string[] | null, isNext: boolean): Promise<RunsAnswer>
  /** `isBrief`: a run with many metrics may list only the first. */
  status(run: string, isBrief: boolean): Promise<FullStatus>
  /** In the order of the runs, and of each in that of the metrics. `fields`: those that are needed. */
  series(
    runs: readonly string[],
    asked: SeriesAsked,
    fields: readonly string[],
  ): Promise<{ series: Sent[]; isPart: boolean }>
  /** A report has abandoned values only if its view shows them. */
  hasAbandoned: boolean
  abandoned(run: string, asked: AbandonedAsked): Promise<{ series: Sent[]; isPart: boolean }>
  /** Null: not saved. */
  map(run: string, metric: string, basis: Basis): Promise<RankMap | null>
  lines(run: string, asked: LinesAsked): Promise<LinesAnswer>
  /** Null: not saved. */
  rankValues(run: string, metric: string, step: number, since: number): Promise<RankValue[] | null>
  counts(run: string, asked: CountsAsked): Promise<CountsAnswer>
  artifacts<Show extends keyof ArtifactAnswers>(
    asked: ArtifactsAsked<Show>,
  ): Promise<ArtifactAnswers[Show] | Problem>
  media<Show extends keyof MediaAnswers>(
    runs: readonly string[],
    asked: MediaAsked & { show: Show },
  ): Promise<MediaAnswer<Show>>
  assetUrl(run: string, sha256: string): string
  /** The first `most` bytes of an asset. */
  assetBytes(run: string, sha256: string, most: number): Promise<Uint8Array>
  /** Whether a link to this name or version leads to a page. */
  hasArtifact(reference: string): boolean
}

/** The server that the page came from, whatever the address that a proxy gives it. */
export const served: Client = {
  isSaved: false,
  runs: (since, metric, isNext) =>
    json('run-changes', { since, metric, columns: metric && 1, next: isNext ? 1 : null }),
  status: (run, isBrief) => json('status', { run, brief: isBrief ? 1 : null }),
  lines: (run, asked) => json('console', { run, ...asked }),
  rankValues: (run, metric, step, since) => json('step', { run, metric, step, since }),
  counts: (run, asked) => json('counts', { run, ...asked }),
  artifacts: (asked) => json('artifacts', { ...asked, all: String(asked.all) }),
  hasArtifact: () => true,
  media: (run, asked) => json('media', { run, ...asked }),
  assetUrl: (run, sha256) => `api/asset?${new URLSearchParams({ run, sha256 })}`,
  async assetBytes(run, sha256, most) {
    const response = await ask('asset', { run, sha256 }, { range: `bytes=0-${most - 1}` })
    return new Uint8Array(await response.arrayBuffer())
  },
  async series(runs, { metrics, from, to, x, logX, xMin = 0, ...asked }, field) {
    const more = {
      ...(x !== undefined && { x }),
      ...(logX !== undefined && { logX, xMin }),
      ...(from > 0 && { from }),
      ...(to < Infinity && { to }),
    }
    const parts = shortLists(runs).flatMap((run) =>
      shortLists(metrics).map(async (metric) =>
        decodeSeries(await binary('series', { run, metric, field, ...more, ...asked })),
      ),
    )
    const answers = await Promise.all(parts)
    const found = new Map(answers.flatMap(({ series }) => series).map((one) => [seriesKey(one), one]))
    return {
      series: runs.flatMap((run) => metrics.flatMap((metric) => found.get(seriesKey({ run, metric })) ?? [])),
      isPart: answers.some(({ isPart }) => isPart),
    }
  },
  hasAbandoned: true,
  async abandoned(run, { metrics, ...asked }) {
    const parts = shortLists(metrics).map(async (metric) =>
      decodeSeries(await binary('abandoned', { run, metric, ...asked })))
    const answers = await Promise.all(parts)
    return { series: answers.flatMap(({ series }) => series), isPart: answers.some(({ isPart }) => isPart) }
  },
  map: async (run, metric, basis) => decodeMap(await binary('ranks', { run, metric, basis })),
}

/** Only for a server: a saved report has all metrics of its runs. */
export const runQueries = {
  page: (asked: Omit<RunPageAsked, 'offset' | 'limit'>) => {
    const { archived, metrics: metric, ...rest } = asked
    return json<RunPage>('run-page', { ...rest, metric, archived: +archived, next: 1 })
  },
  firstProject: (run = '') => json<FirstProject>('first-project', { run }),
  metrics: (run: readonly string[]) => json<RunMetrics>('run-metrics', { run }),
  names: (search: string, limit: number) => json<MetricNames>('metric-names', { search, limit }),
}

/** Node's server takes 16 KB of headers, and proxies less: so long (characters) may the names in one be. */
const NAMES_MAX = 4000

export function shortLists(names: readonly string[]): string[][] {
  const lists: string[][] = []
  let length = Infinity
  for (const name of names) {
    length += encodeURIComponent(name).length
    if (length > NAMES_MAX) {
      lists.push([])
      length = 0
    }
    lists.at(-1)!.push(name)
  }
  return lists
}

type Asked = Record<string, string | number | null | readonly string[]>

async function ask(what: string, asked: Asked, headers: HeadersInit = {}): Promise<Response> {
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(asked)) {
    if (value !== null) for (const one of [value].flat()) query.append(name, String(one))
  }
  const response = await fetch(`api/${what}?${query}`, { headers })
  if (!response.ok) throw new Error((await response.text()).trim())
  return response
}

const json = async <Answer>(what: string, asked: Asked): Promise<Answer> =>
  (await (await ask(what, asked)).json()) as Answer
const binary = async (what: string, asked: Asked): Promise<ArrayBuffer> =>
  (await ask(what, asked)).arrayBuffer()
