/** The routes that list runs and metric names. types.ts describes their answers. */
import { ALL_METRICS } from '../../reader/catalog/core-packed.ts'
import { lineOf, metricNames, runPage } from '../model/core-run-page.ts'
import { METRIC_NAMES_SENT_MAX, RUN_PAGE_RUNS, TABLE_NAMES_SHOWN } from '../limits.ts'
import { newestFirst } from '../model/core-workspace.ts'
import { numberOf } from '../model/parameters.ts'
import type { RunIndex } from './run-index.ts'
import type { FirstProject, MetricNames, RunMetrics, RunPage, RunsAnswer } from '../types.ts'

/** Null if the path is another route's. `server` identifies this start of the server. */
export async function listRoute(
  index: RunIndex,
  path: string,
  asked: URLSearchParams,
  server: string,
): Promise<RunsAnswer | RunPage | RunMetrics | MetricNames | FirstProject | null> {
  const whole = (name: string, otherwise: number): number =>
    Math.max(0, Math.floor(numberOf(asked, name, otherwise)))
  const isOn = (name: string): boolean => asked.get(name) === '1'
  const metrics = asked.getAll('metric')
  switch (path) {
    case '/api/run-changes': {
      const [check, columns] = [isOn('next') ? 'none' : 'due', isOn('columns') ? metrics : null] as const
      return { ...(await index.changes(whole('since', 0), check, columns, true)), server }
    }
    case '/api/run-page': {
      const isPart = !(await index.refresh(isOn('next') ? 'none' : 'all'))
      const query = { filter: asked.get('filter') ?? '', sort: asked.get('sort') || '-startedAt', metrics }
      const range = { offset: whole('offset', 0), limit: whole('limit', RUN_PAGE_RUNS) }
      const { entries, namesVersion } = index
      const wanted = { ...query, ...range, archived: isOn('archived'), project: asked.get('project') ?? '' }
      return { ...runPage(entries, wanted, namesVersion !== undefined), isPart, namesVersion }
    }
    case '/api/first-project': {
      await index.refresh('all')
      const runs = newestFirst(index.entries.map(({ facts }) => facts))
      const first = index.entry(asked.get('run') ?? '')?.facts ?? runs.find(({ archived }) => !archived)
      const project = first?.project ?? ''
      return { project, isOnlyOne: runs.every((run) => run.project === project) }
    }
    case '/api/run-metrics':
      await index.refresh('none')
      return [...new Set(asked.getAll('run'))].flatMap((id) => {
        const entry = index.entry(id)
        return entry === undefined ? [] : { id, metrics: lineOf(entry, ALL_METRICS).metrics }
      })
    case '/api/metric-names': {
      await index.refresh('none')
      const limit = Math.min(METRIC_NAMES_SENT_MAX, whole('limit', TABLE_NAMES_SHOWN))
      return metricNames(index.entries, asked.get('search') ?? '', limit)
    }
    default:
      return null
  }
}
