/** What differs where MLflow's API is spoken by others. */
import { describe, expect, it } from 'vitest'
import { dialectOf, isOurs } from '../../lib/backend/mlflow/core-dialect.ts'
import { mlflowServerOf } from '../../lib/backend/mlflow/index.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'

const RUN = { run: 'r-1', startedAt: 1_700_000_000_123 } as RunStatus
const GITLAB = 'https://git.example.org/api/v4/projects'

describe('mlflow', () => {
  it.each([
    ['http://mlflow:5000', 'digits', 'http://mlflow:5000/#/experiments/7/runs/abc'],
    ['https://dbc-1.cloud.databricks.com', '/Shared/digits',
      'https://dbc-1.cloud.databricks.com/ml/experiments/7/runs/abc'],
    [`${GITLAB}/42/ml/mlflow`, 'digits', 'https://git.example.org/projects/42'],
    [`${GITLAB}/ada%2Fnet/ml/mlflow`, 'digits', 'https://git.example.org/ada/net/-/ml/candidates/abc'],
    ['https://notdatabricks.com', 'digits', 'https://notdatabricks.com/#/experiments/7/runs/abc'],
  ])('%s names an experiment and a page as people find them there', (server, experiment, page) => {
    const dialect = dialectOf(server)
    expect([dialect.experimentOf('digits'), dialect.pageOf('7', 'abc')]).toEqual([experiment, page])
  })

  it('knows its run by the tag, and by its start where no tags are told, among those of others', () => {
    const tagged = (value: string): object => ({ data: { tags: [{ key: 'rankzero.run', value }] } })
    const begun = (at: number | string): object => ({ info: { start_time: at }, data: { metrics: [] } })
    const runs = [tagged('r-2'), tagged('r-1'), { data: { tags: [] } }, begun(1), begun('1700000000123')]
    expect(runs.map((run) => isOurs({ ...run }, RUN))).toEqual([false, true, false, false, true])
  })

  it('takes the host of Databricks where MLFLOW_TRACKING_URI names no server', () => {
    const of = (mlflowUrl: string | null, databricksHost: string | null): string =>
      mlflowServerOf({ mlflowUrl, databricksHost })
    expect(of('', 'dbc-1.cloud.databricks.com')).toBe('https://dbc-1.cloud.databricks.com')
    expect([of('http://a:5000', 'https://b'), of(null, 'https://b'), of('', null), of(null, null)])
      .toEqual(['http://a:5000', 'https://b', '', ''])
  })
})
