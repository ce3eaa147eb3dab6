import { expect, it } from 'vitest'
import { mlflowBackend } from '../../lib/backend/mlflow/index.ts'
import type { HttpClient, HttpRequest } from '../../lib/http/index.ts'
import { HTTP_ANSWER_MS } from '../../lib/http/limits.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { scratch } from '../journal/helpers.ts'

/** A server whose time for each batch is given, so that the test need not wait for it. */
async function writerOf(serverMs: number[]) {
  const allowedMs: number[] = []
  const body = { experiment: { experiment_id: '1' }, run: { info: { run_id: '7' } } }
  const call = async ({ isBatch, patienceMs = 0 }: HttpRequest): Promise<object> => {
    if (isBatch === true) {
      allowedMs.push(HTTP_ANSWER_MS + patienceMs)
      if (serverMs.shift()! > allowedMs.at(-1)!)
        return { code: 'UND_ERR_HEADERS_TIMEOUT', message: 'timeout' }
    }
    return { status: 200, headers: {}, body, text: '' }
  }
  const [server, none, dir] = ['http://mlflow.invalid', { why: 'none' }, scratch()]
  const connect = () => ({ server, call }) as unknown as HttpClient
  const access = { token: none, password: none, databricks: none, user: null, connect }
  const backend = mlflowBackend({ server }, dir, access)
  backend.status({
    run: 'r1',
    dir,
    project: 'p',
    params: [],
    failed: [],
    backends: [],
  } as unknown as RunStatus)
  const writer = backend.rows!
  await writer.open(null)
  const write = async (): Promise<string> =>
    (await writer.write(Buffer.from('{}'), new AbortController().signal)).is
  return { write, allowedMs, sendMs: writer.can.sendMs }
}

it('waits longer for a repeated batch, which MLflow compares with what it has stored', async () => {
  const { write, allowedMs, sendMs } = await writerOf([Infinity, Infinity, 40_000, 100])
  expect([await write(), await write(), await write(), await write()]).toEqual([
    'unsure',
    'unsure',
    'done',
    'done',
  ])
  expect(allowedMs).toEqual([15_000, 60_000, 60_000, 15_000])
  expect(sendMs).toBeGreaterThan(60_000)
})
