/**
 * What speaks MLflow's API and is no server of MLflow, and where each differs by its own documents. Pure.
 *
 * Databricks (docs.databricks.com, "Track ML training runs"): an experiment is a path of the workspace.
 * GitLab (docs.gitlab.com, "MLflow client compatibility"; lib/api/ml/mlflow in its source): a search heeds no
 * filter and names no tags, values are finite numbers, files have no directories and are packages.
 */
import type { Answer } from '../../http/core-answer.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { Json } from '../core-json.ts'
import { OWNER } from './core-requests.ts'
import { AZURE_BATCH_METRICS, MLFLOW_BATCH_METRICS } from './limits.ts'

export interface Dialect {
  /** The experiment that a project is. */
  experimentOf: (project: string) => string
  /** Where people see a run. */
  pageOf: (experiment: string, run: string) => string | null
  /** It takes NaN and infinities. */
  takesAll: boolean
  /** Files may be in directories. */
  hasFolders: boolean
  /** It has MLflow's model registry. GitLab's and Unity Catalog have other rules for names and versions. */
  hasRegistry: boolean
  /** It takes the datasets that a run has read. */
  hasInputs: boolean
  /** Names may have colons, as far as is known. */
  takesColons: boolean
  /** It has variables of its own for host and token. */
  isDatabricks: boolean
  /** The metrics of one call. */
  batchMetrics: number
  /** Whether a refusal is a fault of the server, which may pass. */
  isTransient: (answer: Answer) => boolean
}

/** How SQLAlchemy's drivers name what is wrong with a value. */
const BAD_DATA = /DataError|IntegrityError|Truncation|Violation|OutOfRange|too long|NUL\b|Incorrect string/

/** MLflow reports invalid data as INVALID_PARAMETER_VALUE, and most errors of its database as BAD_REQUEST. */
const isOfDatabase = ({ status, body, text }: Answer): boolean =>
  status === 400 && body?.['error_code'] === 'BAD_REQUEST' && !BAD_DATA.test(text)

const DATABRICKS = /(^|\.)(databricks\.(com|azure\.cn)|azuredatabricks\.net)$/
const GITLAB = /^(.*)\/api\/v4\/projects\/([^/]+)\/ml\/mlflow$/

const hasDatabricksName = (server: string): boolean =>
  /^databricks(:|$)/.test(server) || (URL.canParse(server) && DATABRICKS.test(new URL(server).hostname))

/** `server`: its root, without a slash at its end, or the tracking URI of a managed service. */
export function dialectOf(server: string, isDatabricks = hasDatabricksName(server)): Dialect {
  const plain: Dialect = {
    // `Default` is MLflow's own, for what belongs to none.
    experimentOf: (project) => project === 'default' ? 'Default' : project,
    pageOf: (experiment, run) => `${server}/#/experiments/${experiment}/runs/${run}`,
    takesAll: true, hasFolders: true, hasRegistry: true, hasInputs: true, isDatabricks: false,
    batchMetrics: MLFLOW_BATCH_METRICS, isTransient: isOfDatabase,
    takesColons: /^(https?|arn):/i.test(server) && !GITLAB.test(server),
  }
  const [, host = '', project = ''] = GITLAB.exec(server) ?? []
  if (host !== '') {
    const path = decodeURIComponent(project)
    // A number leads to the project; only its path leads to the run.
    const pageOf: Dialect['pageOf'] = (_, run) =>
      /^\d+$/.test(path) ? `${host}/projects/${path}` : `${host}/${path}/-/ml/candidates/${run}`
    return { ...plain, pageOf, takesAll: false, hasFolders: false, hasRegistry: false, hasInputs: false }
  }
  // Their dashboards are at other addresses. Azure ML's registry has no aliases and no search by tag.
  if (server.startsWith('arn:')) return { ...plain, pageOf: () => null }
  if (server.startsWith('azureml:')) {
    const limits = { batchMetrics: AZURE_BATCH_METRICS, isTransient: () => false }
    return { ...plain, ...limits, pageOf: () => null, hasRegistry: false }
  }
  if (isDatabricks) {
    return {
      ...plain,
      experimentOf: (project) => project.startsWith('/') ? project : `/Shared/${project}`,
      pageOf: (experiment, run) => `${server}/ml/experiments/${experiment}/runs/${run}`,
      hasRegistry: false, isDatabricks: true, takesColons: false,
    }
  }
  return plain
}

/** Whether a run that was found is ours. Where no tags are told, the ms of its start has to do. */
export function isOurs({ info, data }: Json, { run, startedAt }: RunStatus): boolean {
  const { tags } = (data ?? {}) as { tags?: { key: string; value: string }[] }
  const { start_time: start } = (info ?? {}) as { start_time?: unknown }
  if (!Array.isArray(tags)) return Number(start) === startedAt
  return tags.some(({ key, value }) => key === OWNER && value === run)
}
