/** Which credentials the HTTP backends send, and that they read them again when they are refused. */
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import type { Tools } from '../../lib/backend/driver.ts'
import { backendSettings, keysOf, loadDrivers } from '../../lib/backend/index.ts'
import { storedLoginOf } from '../../lib/backend/mlflow/core-credentials.ts'
import type { BackendPlace, StreamRow } from '../../lib/backend/port.ts'
import type { Env, Layer } from '../../lib/config/find.ts'
import { resolveKeys } from '../../lib/config/keys.ts'
import { HttpClient } from '../../lib/http/index.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'

let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-logins-'))
  vi.stubEnv('HOME', dir)
})
afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(dir, { recursive: true })
})

interface Seen {
  url: string
  headers: IncomingHttpHeaders
  body: string
}

const ANSWER = { experiment: { experiment_id: '1' }, run: { info: { run_id: 'a' } } }

/** `answer` returns a status, or a status with a body. */
async function serve(answer: (seen: Seen) => number | [number, object]) {
  const seen: Seen[] = []
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      seen.push({ url: request.url!, headers: request.headers, body })
      const [status, json = ANSWER] = [answer(seen.at(-1)!)].flat() as [number, object?]
      return response.writeHead(status).end(JSON.stringify(json))
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, seen }
}

const PICTURE = {
  run: 'r',
  key: 'k',
  name: 'n',
  project: 'p',
  params: [],
  failed: [],
  backends: [],
  status: null,
}

/** The backend as the aggregator opens it. `references`: secret references, as in a configuration file. */
async function opened(name: string, variables: Env, references: object = {}, earlier?: BackendPlace) {
  const values = new Map(Object.entries(references).map(([key, value]) => [key, { value, place: key }]))
  const layers = [{ from: 'file', values }] as unknown as Layer[]
  const env = { RANKZERO_BACKEND: name, ...variables }
  const settings = backendSettings(env, layers)
  const keys = await resolveKeys({ env, layers }, keysOf([name]))
  const tools: Tools = { settings, keys, connect: (options) => new HttpClient({ ...options, env: {} }) }
  const driver = (await loadDrivers([name])).get(name)!
  const backend = driver.open(earlier ?? driver.place({ run: 'r', dir, settings }), tools, dir)
  onTestFinished(() => backend.close?.())
  backend.status({ ...PICTURE, dir } as unknown as RunStatus)
  return backend
}

function save(name: string, content: string | Buffer): string {
  mkdirSync(join(dir, '.mlflow'), { recursive: true })
  writeFileSync(join(dir, name), content)
  return join(dir, name)
}

const basic = (login: string) => `Basic ${Buffer.from(login).toString('base64')}`
const stored = (password: string) =>
  `[mlflow]\r\nmlflow_tracking_username = file\r\nmlflow_tracking_password = ${password}\r\n`
const { signal } = new AbortController()
const METRIC = Buffer.from('{"key":"val:acc","value":1,"timestamp":1,"step":0}')

it.each<[Env, string | Buffer, string | undefined]>([
  [{}, '', undefined],
  [{ MLFLOW_TRACKING_TOKEN: 't', MLFLOW_TRACKING_USERNAME: 'u' }, '', 'Bearer t'],
  [{ MLFLOW_TRACKING_TOKEN: 't', MLFLOW_TRACKING_USERNAME: 'u', MLFLOW_TRACKING_PASSWORD: 'p' }, '', 'u:p'],
  [{ MLFLOW_TRACKING_TOKEN: 't' }, stored('s'), 'file:s'],
  [{ MLFLOW_TRACKING_USERNAME: 'u' }, stored('s'), 'u:s'],
  [{}, Buffer.from(`\ufeff${stored('s')}`, 'utf16le'), 'file:s'],
])('MLflow logs in as its client does: %j, %#', async (env, file, expected) => {
  const { url, seen } = await serve(() => 200)
  save('.mlflow/credentials', file)
  await (await opened('mlflow', { MLFLOW_TRACKING_URI: url, ...env })).rows!.open(null)
  expect(seen[0]!.headers.authorization).toBe(expected?.includes(':') ? basic(expected) : expected)
})

it('parses the credentials file as configparser does', () => {
  const file = '[DEFAULT]\nMLFLOW_TRACKING_USERNAME: a\n[mlflow]\n# no\nmlflow_tracking_password= "x" #=%%\n'
  expect(storedLoginOf(`${file}[other]\nmlflow_tracking_password = no`)).toEqual({
    user: 'a',
    password: '"x" #=%',
  })
})

it.each(['file', 'command', 'credentials'])('MLflow continues with a renewed %s', async (kind) => {
  let valid = 'first-secret'
  const isStored = kind === 'credentials'
  const renew = () => (isStored ? save('.mlflow/credentials', stored(valid)) : save('token', valid))
  const file = renew()
  const { url } = await serve(({ headers: { authorization } }) =>
    authorization === (isStored ? basic(`file:${valid}`) : `Bearer ${valid}`)
      ? 200
      : [401, { authorization }],
  )
  const references = isStored ? {} : { mlflowToken: kind === 'file' ? { file } : { command: ['cat', file] } }
  const { rows } = await opened('mlflow', { MLFLOW_TRACKING_URI: url }, references)
  expect(await rows!.open(null)).toEqual({ is: 'done' })
  valid = 'second-secret'
  expect(await rows!.write(METRIC, signal)).toMatchObject({ is: 'later', afterMs: 5000 })
  renew()
  expect(await rows!.write(METRIC, signal)).toEqual({ is: 'done' })
  valid = 'third-secret'
  expect(await rows!.write(METRIC, signal)).toMatchObject({ message: expect.stringMatching(/\(the \w+\)/) })
})

it('Comet repeats a refused call with the renewed key', async () => {
  const { url, seen } = await serve(() => 401)
  const backend = await opened(
    'comet',
    { RANKZERO_COMET_URL: url },
    { cometApiKey: { file: save('k', 'old') } },
  )
  save('k', 'new')
  await backend.rows!.open(null)
  await backend.rows!.open(null)
  expect(seen.map(({ headers }) => headers.authorization)).toEqual(['old', 'new', 'new'])
  expect(seen.at(-1)!.body).toContain('"apiKey":"new"')
})

it('a webhook is signed again with the renewed secret', async () => {
  const { url } = await serve(({ headers, body }) => {
    const signed = createHmac('sha256', 'new').update(`${String(headers['rankzero-timestamp'])}.${body}`)
    return headers['rankzero-signature'] === `v1=${signed.digest('hex')}` ? 200 : 401
  })
  const references = { webhookSecret: { file: save('secret', 'old') } }
  const { events } = await opened('webhook', { RANKZERO_WEBHOOK_URL: url }, references)
  expect(await events!.write(Buffer.from('{"id":"1"}'), signal)).toMatchObject({ is: 'later' })
  save('secret', 'new')
  expect(await events!.write(Buffer.from('{"id":"1"}'), signal)).toEqual({ is: 'done' })
})

it('an MLflow server that is too old for workspaces gets no run', async () => {
  const { url, seen } = await serve((request) => (request.url.startsWith('/api/3.0') ? 404 : 200))
  const { rows } = await opened('mlflow', { MLFLOW_TRACKING_URI: url, MLFLOW_WORKSPACE: 'team' })
  expect(await rows!.open(null)).toMatchObject({
    stuck: true,
    message: expect.stringContaining('does not support workspaces'),
  })
  expect(seen.filter((request) => request.url.startsWith('/api/2.0'))).toEqual([])
})

it('an MLflow server that refuses colons gets names without them', async () => {
  const message = 'Names may only contain alphanumerics, underscores (_), dashes (-), periods (.)'
  const { url, seen } = await serve(({ body }) => (body.includes('val:acc') ? [400, { message }] : 200))
  const { rows } = await opened('mlflow', { MLFLOW_TRACKING_URI: url })
  await rows!.open(null)
  expect(await rows!.write(METRIC, signal)).toEqual({ is: 'done' })
  expect(await rows!.write(METRIC, signal)).toEqual({ is: 'done' })
  const names = seen.flatMap(({ body }) => /"(val.acc[^"]*)"/.exec(body)?.[1] ?? [])
  expect(names).toEqual(['val:acc', expect.stringMatching(/^val_acc-\w{8}$/), names[1]])
})

it('an MLflow run of an earlier release keeps its names, workspace and experiment', async () => {
  const { url, seen } = await serve(() => 200)
  const { rows } = await opened('mlflow', { MLFLOW_WORKSPACE: 'team' }, {}, { server: url })
  expect(await rows!.open(null)).toEqual({ is: 'done' })
  expect(seen.filter(({ headers }) => 'x-mlflow-workspace' in headers)).toEqual([])
  const keys = ['val:acc', 'mAP@0.5'].map((metric) => {
    const row = { row: { metric, step: 0, value: 1 }, at: 1, has: () => false } as unknown as StreamRow
    return (JSON.parse(Buffer.from(rows!.encode(row).data).toString()) as { key: string }).key
  })
  expect(keys).toEqual([expect.stringMatching(/^val_acc-\w{8}$/), 'mAP_0.5'])
})
