import { expect, it } from 'vitest'
import { mlflowBackend } from '../../lib/backend/mlflow/index.ts'
import type { HttpClient, HttpRequest } from '../../lib/http/index.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { scratch } from '../journal/helpers.ts'

it('sends the final status and summary although the metadata changes while the run ends', async () => {
  const sent: string[] = []
  const body = { experiment: { experiment_id: '1' }, run: { info: { run_id: '7' } } }
  const call = async (request: HttpRequest): Promise<object> => {
    sent.push(String(request.body))
    return { status: 200, headers: {}, body, text: '' }
  }
  const [server, none, dir] = ['http://mlflow.invalid', { why: 'none' }, scratch()]
  const connect = () => ({ server, call }) as unknown as HttpClient
  const access = { token: none, password: none, databricks: none, user: null, connect }
  const backend = mlflowBackend({ server }, dir, access)
  const lists = { params: [], failed: [], backends: [], metrics: [], summary: [{ key: 'score', value: 2 }] }
  const picture = { run: 'r1', dir, project: 'p', status: null, ...lists } as unknown as RunStatus
  backend.status(picture)
  const writer = backend.rows!
  await writer.open(null)
  const ended = writer.end('finished', new AbortController().signal)
  backend.status(picture)
  await ended
  expect(sent.join()).toContain('{"key":"rankzero.status","value":"finished"}')
  expect(sent.join()).toContain('"key":"score","value":2')
})
