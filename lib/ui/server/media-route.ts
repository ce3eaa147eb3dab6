/** `GET api/media`: one page of the media of one or several runs. */
import { monotonicMs } from '../../base/clock.ts'
import { isUnavailable } from '../../base/errors.ts'
import { NotFetched } from '../../ledger/fetcher.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { mediaAnswer, type MediaAnswer, type MediaAnswers, type MediaAsked } from '../model/core-media.ts'
import type { MediaCatalog } from '../model/core-media.ts'
import { MEDIA_RUNS_SHOWN, UI_READ_MS } from '../limits.ts'
import type { RunData } from './run-data.ts'

/** The status of a run that has not ended may be behind its ledger. */
export function mayHaveMedia(dir: string): boolean {
  const status = readStatus(dir)
  return status !== null && (status.state !== 'ended' || status.assets !== undefined)
}

function mediaAsked(query: URLSearchParams): MediaAsked {
  const number = (name: string): number | null => {
    const value = Number(query.get(name) || NaN)
    return Number.isFinite(value) ? value : null
  }
  const shows = ['section', 'plots', 'cells', 'history'] as const
  return {
    show: shows.find((one) => one === query.get('show')) ?? 'sections',
    filter: query.get('filter') ?? '',
    section: query.get('section') ?? '',
    name: query.get('name') ?? '',
    cell: query.getAll('cell'),
    page: number('page') ?? 0,
    rank: number('rank') ?? 0,
    step: number('step'),
  }
}

/** Unknown runs and runs without media are skipped. */
export async function mediaRoute(
  data: RunData,
  query: URLSearchParams,
): Promise<MediaAnswer<keyof MediaAnswers>> {
  const catalogs = new Map<string, MediaCatalog>()
  const asked = mediaAsked(query)
  const deadline = monotonicMs() + UI_READ_MS
  let [isPart, hasMoreRuns] = [false, false]
  const [runs, unreadable] = [data.findAll(query.getAll('run')), [] as string[]]
  for (const run of runs) {
    // Every page of charts asks for plots, so it waits for a live run's status rather than read its ledger.
    if (asked.show === 'plots' ? readStatus(run.dir)?.assets === undefined : !mayHaveMedia(run.dir)) continue
    const read = await data.media(run, Math.max(0, deadline - monotonicMs())).catch((error: unknown) => {
      // One damaged run must not hide the media of the others.
      if (runs.length === 1 || error instanceof NotFetched || isUnavailable(error)) throw error
      unreadable.push(run.id)
    })
    if (read === undefined) continue
    const { media } = read
    isPart ||= read.isPart
    if (!media.catalog.hasAny(asked)) continue
    hasMoreRuns = catalogs.size === MEDIA_RUNS_SHOWN
    if (hasMoreRuns) break
    catalogs.set(run.id, media.catalog)
  }
  return { ...mediaAnswer(catalogs, asked, { hasMoreRuns, omitted: '' }), isPart, unreadable }
}
