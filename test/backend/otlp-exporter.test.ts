/** The otlp backend against a loopback server: the standard variables, both encodings, and responses. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders, type RequestListener, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { Message } from '../../lib/backend/core-proto-read.ts'
import { message, text, whole } from '../../lib/backend/core-proto.ts'
import { driver } from '../../lib/backend/otlp/driver.ts'
import type { Backend, BackendPlace } from '../../lib/backend/port.ts'
import {
  histogram,
  LINE,
  openOtlp,
  placeOf,
  ROWS,
  send,
  TIME,
  toolsOf,
  VALUES,
  type Env,
} from './otlp-kit.ts'

type Reply = readonly [status: number, type: string, body: string | Uint8Array]

const [PROTOBUF, JSON_TYPE] = ['application/x-protobuf', 'application/json']
const EMPTY: Reply = [200, '', '']
const dir = mkdtempSync(join(tmpdir(), 'rz-otlp-'))
const requests: { headers: IncomingHttpHeaders; body: Buffer }[] = []
const backends: Backend[] = []
let reply: Reply | ((headers: IncomingHttpHeaders) => Reply) = EMPTY
let url: string

const handle: RequestListener = (request, response) => {
  void buffer(request).then(
    (bytes) => {
      const { headers } = request
      requests.push({ headers, body: headers['content-encoding'] === 'gzip' ? gunzipSync(bytes) : bytes })
      const [status, type, body] = typeof reply === 'function' ? reply(headers) : reply
      response.writeHead(status, type === '' ? {} : { 'content-type': type }).end(body)
    },
    () => {},
  )
}
const server = createServer(handle)

async function listen(one: Pick<Server, 'listen' | 'address'>): Promise<string> {
  await new Promise<void>((done) => one.listen(0, '127.0.0.1', done))
  return `127.0.0.1:${(one.address() as AddressInfo).port}`
}

/** Takes the variables without their prefix. */
function variables(given: Env): Env {
  const all = Object.entries({ ENDPOINT: url, ...given })
  return Object.fromEntries(all.map(([name, value]) => [`OTEL_EXPORTER_OTLP_${name}`, value]))
}

async function open(given: Env = {}, place?: BackendPlace, flags = {}): Promise<Backend> {
  backends.push(await openOtlp(variables(given), place, flags))
  return backends.at(-1)!
}

async function findings(given: Env): Promise<string[]> {
  const check = await driver.check!({}, '', await toolsOf(variables(given)))
  return check.findings.map(({ level, what }) => `${level}: ${what}`)
}

const lastMetric = () =>
  JSON.parse(requests.at(-1)!.body.toString()).resourceMetrics[0].scopeMetrics[0].metrics[0]

beforeAll(async () => {
  url = `http://${await listen(server)}`
})
afterEach(() => {
  for (const backend of backends.splice(0)) backend.close!()
  requests.length = 0
  reply = EMPTY
})
afterAll(() => {
  server.close().closeAllConnections()
  rmSync(dir, { recursive: true })
})

describe('requests', () => {
  test('are gzipped protobuf by default', async () => {
    expect(await send((await open()).rows!, ROWS)).toEqual({ is: 'done' })
    const { headers, body } = requests[0]!
    expect(headers).toMatchObject({ 'content-type': PROTOBUF, 'content-encoding': 'gzip' })
    const metric = new Message(body).message(1).message(2).message(2)
    const points = [...metric.message(5).messages(1)]
    expect(metric.text(1)).toBe('loss')
    expect(points.map((point) => point.number(4))).toEqual(VALUES.map(Number))
    const steps = points.map((point) => point.message(5).message(7).message(2).number(3))
    expect(steps).toEqual(ROWS.map(({ row }) => row.step))
  })

  test("use a signal's own variables instead of the general ones", async () => {
    const { rows, texts } = await open({
      HEADERS: 'general=1',
      METRICS_HEADERS: 'X-Scope-OrgID=team%20a',
      PROTOCOL: 'HTTP/JSON',
      METRICS_PROTOCOL: 'http/protobuf',
      LOGS_COMPRESSION: 'none',
    })
    await send(rows!, ROWS)
    await send(texts!, [LINE])
    const names = ['general', 'x-scope-orgid', 'content-type', 'content-encoding']
    expect(requests.map(({ headers }) => names.map((name) => headers[name]))).toEqual([
      [undefined, 'team a', PROTOBUF, 'gzip'],
      ['1', undefined, JSON_TYPE, undefined],
    ])
  })

  test("keep the run's protocol in a later sync, unless a variable changes it", async () => {
    const place = placeOf(variables({ METRICS_PROTOCOL: 'http/json' }))
    await send((await open({}, place)).rows!, ROWS)
    await send((await open({ PROTOCOL: 'http/protobuf' }, place)).rows!, ROWS)
    expect(requests.map(({ headers }) => headers['content-type'])).toEqual([JSON_TYPE, PROTOBUF])
  })

  test('end at the configured timeout', async () => {
    const silent = createServer()
    const { rows } = await open({
      ENDPOINT: `http://${await listen(silent)}`,
      TIMEOUT: '60000',
      METRICS_TIMEOUT: '50',
    })
    const outcome = await send(rows!, ROWS)
    silent.close().closeAllConnections()
    expect(outcome).toEqual({
      is: 'unsure',
      message: 'otlp metrics: no response within 50 ms (OTEL_EXPORTER_OTLP_METRICS_TIMEOUT)',
    })
  })

  test('use the CA and the client certificate', async () => {
    const [cert, key] = [join(dir, 'cert.pem'), join(dir, 'key.pem')]
    const options = '-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test'.split(' ')
    const more = ['-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', key, '-out', cert]
    execFileSync('openssl', ['req', ...options, ...more], { stdio: 'pipe' })
    const pem = { cert: readFileSync(cert), key: readFileSync(key), ca: readFileSync(cert) }
    const secure = createTlsServer({ ...pem, requestCert: true }, handle)
    const trusted = { ENDPOINT: `https://${await listen(secure)}`, CERTIFICATE: cert }
    try {
      const { rows, texts } = await open({
        ...trusted,
        METRICS_CLIENT_CERTIFICATE: cert,
        METRICS_CLIENT_KEY: key,
      })
      expect(await send(rows!, ROWS)).toEqual({ is: 'done' })
      expect((await send(texts!, [LINE])).is).not.toBe('done')
      expect(requests).toHaveLength(1)
      expect(await findings({ ...trusted, CLIENT_CERTIFICATE: join(dir, 'missing.pem') })).toEqual([
        expect.stringMatching(/^error: .*missing\.pem/),
      ])
    } finally {
      secure.close().closeAllConnections()
    }
  })

  test('read the headers file again after a 401', async () => {
    const file = join(dir, 'headers')
    writeFileSync(file, 'authorization=Bearer expired', { mode: 0o600 })
    const { rows } = await open({}, undefined, { otlpHeaders: { file } })
    writeFileSync(file, 'authorization=Bearer renewed')
    reply = ({ authorization }) => (authorization === 'Bearer renewed' ? EMPTY : [401, '', ''])
    expect(await send(rows!, ROWS)).toEqual({ is: 'done' })
    expect(requests.map(({ headers }) => headers['content-type'])).toEqual([PROTOBUF, PROTOBUF])
  })
})

describe('histograms', () => {
  test.each([
    [undefined, 2],
    ['Delta', 1],
    ['lowmemory', 1],
  ])('with the temporality preference %s have the code %d', async (preference, code) => {
    const { counts } = await open({ PROTOCOL: 'http/json', METRICS_TEMPORALITY_PREFERENCE: preference })
    await send(counts!, [histogram(1, [1, 2])])
    expect(lastMetric().exponentialHistogram.aggregationTemporality).toBe(code)
  })

  test('of one millisecond get increasing timestamps, also across a restart', async () => {
    const offsets = (): number[] =>
      lastMetric().exponentialHistogram.dataPoints.map(
        ({ timeUnixNano }: { timeUnixNano: string }) => Number(BigInt(timeUnixNano) / 1_000_000n) - TIME,
      )
    const before = await open({ PROTOCOL: 'http/json' })
    const first = await send(before.counts!, [histogram(1, [1]), histogram(2, [1]), histogram(3, [1])])
    expect(offsets()).toEqual([0, 1, 2])
    const after = await open({ PROTOCOL: 'http/json' })
    const cursor = (first as { cursor: object }).cursor
    await send(after.counts!, [histogram(4, [1]), histogram(5, [1], TIME + 100)], cursor)
    expect(offsets()).toEqual([3, 100])
  })
})

describe('responses', () => {
  const partial = message(1, whole(1, 2), text(2, 'too old for t0ps3cret'))
  const json = '{"partialSuccess":{"rejectedDataPoints":"2","errorMessage":"too old for t0ps3cret"}}'
  const login = { METRICS_HEADERS: 'authorization=Bearer t0ps3cret' }

  test.each<Reply>([
    [200, PROTOBUF, partial],
    [200, JSON_TYPE, json],
  ])('a partial success (%d, %s) counts as rejected', async (...given) => {
    reply = given
    expect(await send((await open(login)).rows!, ROWS)).toEqual({
      is: 'done',
      rejected: { part: 2 / 7, message: 'otlp: 2 of 7 rejected: too old for (header authorization)' },
    })
  })

  test('a message without rejected points is a warning', async () => {
    reply = [200, PROTOBUF, message(1, text(2, 'near the quota'))]
    const backend = await open()
    expect(await send(backend.rows!, ROWS)).toEqual({ is: 'done' })
    expect(backend.use!().warning).toBe('the OTLP server warns: near the quota')
  })

  test('a protobuf error is shown as text, without secrets', async () => {
    reply = [400, PROTOBUF, Buffer.concat([whole(1, 3), text(2, 'bad label from t0ps3cret')])]
    expect(await send((await open(login)).rows!, ROWS)).toEqual({
      is: 'refused',
      message: 'otlp metrics: HTTP 400: bad label from (header authorization)',
    })
  })

  test.each<Reply>([
    EMPTY,
    [204, '', ''],
    [200, PROTOBUF, ''],
    [200, JSON_TYPE, '{}'],
    [202, 'text/plain', 'OK'],
  ])('%d %s %j is a success, also for doctor', async (...given) => {
    reply = given
    expect(await send((await open()).rows!, ROWS)).toEqual({ is: 'done' })
    expect(await findings({})).toEqual([])
  })

  test.each<[Reply, string, string]>([
    [[415, '', ''], 'http/protobuf', 'METRICS_PROTOCOL=http/json'],
    [[400, '', "json encoding isn't supported for opentelemetry format"], 'http/json', '=http/protobuf'],
    [[415, '', ''], 'grpc', 'OTEL_EXPORTER_OTLP_PROTOCOL is grpc'],
    [[200, 'text/html', '<!DOCTYPE html><title>Sign in</title>'], '', 'a web page came'],
  ])('%j to %s leaves the points pending', async (given, PROTOCOL, words) => {
    reply = given
    const outcome = await send((await open({ PROTOCOL })).rows!, ROWS)
    expect(outcome).toMatchObject({ is: 'later', message: expect.stringContaining(words) })
    expect(await findings({ PROTOCOL })).toEqual([expect.stringMatching(/^error/)])
  })
})

test('grpc and invalid values are reported at the start, and the defaults apply', async () => {
  const given = { PROTOCOL: 'grpc', COMPRESSION: 'zstd', LOGS_TIMEOUT: '10s' }
  const backend = await open(given)
  expect(backend.use!()).toMatchObject({
    notice: expect.stringMatching(/PROTOCOL is grpc.*COMPRESSION=zstd and using gzip.*LOGS_TIMEOUT=10s/),
  })
  expect(await send(backend.rows!, ROWS)).toEqual({ is: 'done' })
  expect(await findings(given)).toEqual([
    'warning: otlp: ignoring OTEL_EXPORTER_OTLP_COMPRESSION=zstd and using gzip',
    'warning: otlp: OTEL_EXPORTER_OTLP_PROTOCOL is grpc, which rankzero does not support; using OTLP/HTTP',
    'warning: otlp: ignoring OTEL_EXPORTER_OTLP_LOGS_TIMEOUT=10s',
  ])
})
