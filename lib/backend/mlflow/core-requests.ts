/**
 * The calls of MLflow's REST API that a run needs (mlflow.org/docs/latest/rest-api.html). Pure.
 *
 * Invariant: a metric that is told again is the same row there, since key, value, step and timestamp are its
 * identity.
 */
import type { HttpRequest } from '../../http/index.ts'
import { MLFLOW_RUN_BYTES_MAX } from './limits.ts'

const ROOT = '/api/2.0/mlflow/'

export const isRestCall = ({ path }: HttpRequest): boolean => path.startsWith(ROOT)

export interface Fact { key: string; value: string }

export const get = (call: string, query: Record<string, string>): HttpRequest =>
  ({ method: 'GET', path: `${ROOT}${call}?${new URLSearchParams(query).toString()}` })

export const post = (call: string, body: object): HttpRequest =>
  ({ method: 'POST', path: `${ROOT}${call}`, body: JSON.stringify(body) })

/** The tag that tells whose run it is. */
export const OWNER = 'rankzero.run'

export const findExperiment = (name: string): HttpRequest => ({
  method: 'GET', path: `${ROOT}experiments/get-by-name?experiment_name=${encodeURIComponent(name)}`,
})

export const createExperiment = (name: string): HttpRequest => post('experiments/create', { name })

/** Run ids have no quotes. Who heeds no filter answers with the newest runs, ours among them. */
export const findRun = (experiment: string, run: string): HttpRequest => ({
  ...post('runs/search', {
    experiment_ids: [experiment], filter: `tags.\`${OWNER}\` = '${run}'`, run_view_type: 'ALL',
    max_results: 200,
  }),
  bytesMax: MLFLOW_RUN_BYTES_MAX,
})

export const createRun = (
  experiment: string, name: string, startedAt: number, tags: readonly Fact[],
): HttpRequest =>
  post('runs/create', { experiment_id: experiment, run_name: name, start_time: startedAt, tags })

export const updateRun = (
  run: string, fields: { status?: string; end_time?: number; run_name?: string },
): HttpRequest => post('runs/update', { run_id: run, ...fields })

export const logFacts = (run: string, params: readonly Fact[], tags: readonly Fact[]): HttpRequest =>
  post('runs/log-batch', { run_id: run, params, tags })

/** `run`: known when it is sent; the metrics are as they were decided. */
export const logMetrics = (run: string, metrics: string): HttpRequest => ({
  method: 'POST', path: `${ROOT}runs/log-batch`, isBatch: true,
  body: `{"run_id":${JSON.stringify(run)},"metrics":[${metrics}]}`,
})
