/**
 * Two promises for every backend: a configuration that cannot work is reported at the start while training
 * continues, and what a backend rejects is named at exit, by `sync` and by `status`.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import { BACKENDS } from '../../lib/backend/index.ts'
import type { Omission } from '../../lib/record/omissions.ts'
import { freePort } from '../backend/servers.ts'
import { startStandIn } from '../comet/index.ts'
import { API_KEY, NO_PROXIES } from '../comet/kit.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until, type Ended } from '../scenario/harness.ts'

type Env = NodeJS.ProcessEnv
const SECRET = 'canaryKey0000000000000000000000000000042'
const [port, closed] = [await freePort(), await freePort()]
const [DENIES, REJECTS, ACCEPTS] = ['denies', 'rejects', 'accepts'].map(
  (how) => `http://127.0.0.1:${port}/${how}`,
)
const comet = await startStandIn()
const COMET = { COMET_URL_OVERRIDE: comet.url, COMET_API_KEY: API_KEY }
const AWS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: SECRET, AWS_REGION: 'us-east-1' }

interface Row {
  /** An invalid value, and a valid one where this file has a destination for the backend. */
  invalid: [variable: string, value: string, fixed?: string]
  /** Valid settings with a login, server or directory that does not work. */
  unusable: [Env, RegExp]
  /** Absent: it rejects nothing, or only with the real server of its own test file. */
  omits?: [Env, Partial<Omission>]
}

const rejected = (more: Partial<Omission>): Partial<Omission> => ({
  cause: 'rejected',
  reason: expect.stringContaining('400') as string,
  ...more,
})
const METRICS = rejected({
  unit: 'point',
  count: 7,
  names: expect.arrayContaining(['loss', 'acc']) as string[],
})

const TABLE: Record<string, Row> = {
  jsonl: {
    invalid: ['RANKZERO_JSONL_DIR', 's3://bucket/rows', 'rows'],
    unusable: [{ RANKZERO_JSONL_DIR: '/dev/null/rows' }, /\.jsonl: ENOTDIR/],
  },
  tensorboard: {
    invalid: ['RANKZERO_TENSORBOARD_DIR', 'gs://bucket/logs', 'logs'],
    unusable: [{ RANKZERO_TENSORBOARD_DIR: '/dev/null/logs' }, /ENOTDIR/],
  },
  comet: {
    invalid: ['RANKZERO_COMET_CALLS', 'many', '100/1'],
    unusable: [{ ...COMET, COMET_API_KEY: SECRET }, /API key|HTTP 40[013]/],
    omits: [COMET, METRICS],
  },
  mlflow: {
    invalid: ['MLFLOW_TRACKING_URI', 'http://127.0.0.1/?query'],
    unusable: [{ MLFLOW_TRACKING_URI: DENIES, MLFLOW_TRACKING_TOKEN: SECRET }, /401/],
    omits: [{ MLFLOW_TRACKING_URI: REJECTS, MLFLOW_TRACKING_TOKEN: SECRET }, METRICS],
  },
  wandb: {
    invalid: ['RANKZERO_WANDB_DIR', 'az://bucket/wandb', 'wandb'],
    unusable: [
      { WANDB_BASE_URL: DENIES, WANDB_API_KEY: SECRET },
      /rejected the API key|wandb command is not/,
    ],
    omits: [{ WANDB_MODE: 'offline' }, { cause: 'rejected', unit: 'asset', count: 1 }],
  },
  otlp: {
    invalid: ['RANKZERO_OTLP_URL', 'collector', ACCEPTS!],
    unusable: [{ RANKZERO_OTLP_URL: DENIES, OTEL_EXPORTER_OTLP_HEADERS: `authorization=${SECRET}` }, /401/],
    omits: [{ RANKZERO_OTLP_URL: REJECTS, OTEL_EXPORTER_OTLP_HEADERS: `authorization=${SECRET}` }, METRICS],
  },
  kafka: {
    invalid: ['RANKZERO_KAFKA_MECHANISM', 'none'],
    unusable: [{ RANKZERO_KAFKA_BROKERS: `127.0.0.1:${closed}` }, /127\.0\.0\.1|connect/i],
  },
  s3: {
    invalid: ['RANKZERO_S3_URL', 'bucket/prefix'],
    unusable: [{ ...AWS, RANKZERO_S3_URL: 's3://bucket/prefix', AWS_ENDPOINT_URL_S3: DENIES }, /401/],
  },
  webhook: {
    invalid: ['RANKZERO_WEBHOOK_URL', '', ACCEPTS!],
    unusable: [{ RANKZERO_WEBHOOK_URL: DENIES }, /401/],
    omits: [{ RANKZERO_WEBHOOK_URL: REJECTS }, rejected({ unit: 'event' })],
  },
}
const ROWS = Object.entries(TABLE)

const MLFLOW_ANSWER = {
  experiment: { experiment_id: '1', lifecycle_stage: 'active' },
  run: { info: { run_id: 'r', lifecycle_stage: 'active', artifact_uri: 'mlflow-artifacts:/1/r/artifacts' } },
}

let server: Server
let place: Place
beforeAll(async () => {
  // Its errors repeat the login, as those of some gateways do.
  server = createServer((request, response) => {
    let body = ''
    request
      .on('data', (chunk) => (body += String(chunk)))
      .on('end', () => {
        const [, how, api = ''] = request.url!.split('/')
        const isSetup = api.endsWith('api') && !body.includes('"metrics":[{')
        const status =
          how === 'accepts' || (how === 'rejects' && isSetup) ? 200 : how === 'rejects' ? 400 : 401
        const error = { message: `not for ${request.headers.authorization}` }
        response.writeHead(status, { 'content-type': 'application/json' })
        response.end(JSON.stringify(status === 200 ? MLFLOW_ANSWER : error))
      })
  }).listen(port, '127.0.0.1')
  await new Promise((listening) => server.once('listening', listening))
})
afterAll(async () => {
  server.close()
  await comet.close()
})
beforeEach(() => {
  place = new Place({ ...NO_PROXIES, RANKZERO_SYSTEM_METRICS: 'no', WANDB_API_KEY: '' })
})
afterEach(() => place.dispose())

const LIBRARY = new URL('../../dist/index.js', import.meta.url).href
const NODE = `import { existsSync } from 'node:fs'
import { init } from '${LIBRARY}'
const run = init()
for (let step = 1; step < 4; step++) run.log({ loss: step, acc: step }, { step })
while (!existsSync('stop')) await new Promise((done) => setTimeout(done, 50))
console.log('trained')`
const PYTHON_JOB = `import os, time, rankzero
run = rankzero.init()
for step in range(1, 4): run.log({"loss": step, "acc": step}, step=step)
while not os.path.exists("stop"): time.sleep(0.05)
print("trained")`

const STARTS: Record<string, (more?: string) => string[]> = {
  'rankzero run': (more = '') => ['run', '--', PYTHON, script(place, `${PYTHON_JOB}\n${more}`)],
  'Python init()': (more = '') => [PYTHON, script(place, `${PYTHON_JOB}\n${more}`)],
  'Node init()': () => [process.execPath, script(place, NODE, 'train.mjs')],
}

const linesOf = (text: string, start: string): string[] =>
  text.split('\n').filter((line) => line.startsWith(`rankzero: ${start}`))

/** Trains until stderr has reported every backend. */
async function trainReported(command: string[], env: Env): Promise<Ended> {
  const all = { RANKZERO_BACKEND: Object.keys(TABLE).join(','), RANKZERO_EXIT_TIMEOUT: '3' }
  const job = place.start(command, { ...envOf(place), ...all, ...env })
  const silent = (): string[] =>
    Object.keys(TABLE).filter((name) => !job.stderr().includes(`backend ${name} cannot deliver`))
  await until('all reports', 90_000, () => silent().length === 0).catch(() => {})
  expect(silent(), job.stderr()).toEqual([])
  script(place, '', 'stop')
  const done = await job.ended
  expect([done.code, done.stdout], done.stderr).toEqual([0, 'trained\n'])
  expect(done.stderr).not.toContain(SECRET)
  await until('the end', 90_000, () => place.picture()?.state === 'ended')
  expect(place.rows()).toHaveLength(6)
  return done
}

it('covers every backend', () => {
  expect(Object.keys(TABLE).toSorted()).toEqual(BACKENDS.filter((name) => name !== 'local').toSorted())
})

it.each(Object.keys(STARTS))(
  '%s reports invalid settings once, and sync delivers after the fix',
  async (how) => {
    const invalid = Object.fromEntries(
      ROWS.map(
        ([
          ,
          {
            invalid: [variable, value],
          },
        ]) => [variable, value],
      ),
    )
    const { stderr } = await trainReported(STARTS[how]!(), { ...invalid, ...COMET, WANDB_MODE: 'offline' })
    for (const [
      name,
      {
        invalid: [variable],
      },
    ] of ROWS) {
      expect(linesOf(stderr, `backend ${name} `)).toEqual([expect.stringContaining(variable)])
    }
    expect(readdirSync(place.root).filter((name) => name.endsWith(':'))).toEqual([])

    const fixed = Object.fromEntries(
      ROWS.map(
        ([
          ,
          {
            invalid: [variable, value, good],
          },
        ]) => [variable, good ?? value],
      ),
    )
    // The Comet server is remembered from the run.
    const synced = await place.run(['sync'], { ...fixed, COMET_API_KEY: API_KEY, WANDB_MODE: 'offline' })
    expect(synced.code, synced.stdout + synced.stderr).toBe(4)
    const states = Object.fromEntries(place.status().backends.map(({ name, state }) => [name, state]))
    for (const [
      name,
      {
        invalid: [variable, , good],
      },
    ] of ROWS) {
      if (good === undefined) expect(synced.stdout).toContain(variable)
      else expect(states[name], `${name}: ${synced.stdout}`).toBe('ended')
    }
    const rows = readFileSync(join(place.root, 'rows', `${place.runs()[0]}.jsonl`), 'utf8')
    expect(rows.trim().split('\n')).toHaveLength(6)
  },
)

it.each(['rankzero run', 'Python init()'])(
  '%s reports a rejected login or wrong server once',
  async (how) => {
    const env = Object.fromEntries(ROWS.flatMap(([, { unusable }]) => Object.entries(unusable[0])))
    const { stderr } = await trainReported(STARTS[how]!(), env)
    for (const [name, { unusable }] of ROWS) {
      expect(linesOf(stderr, `backend ${name} `)).toEqual([expect.stringMatching(unusable[1])])
    }
  },
)

it('sync delivers to the corrected address of a server that has received nothing', async () => {
  script(place, '', 'stop')
  const env = { ...COMET, RANKZERO_BACKEND: 'comet', RANKZERO_EXIT_TIMEOUT: '3' }
  const done = await place.run(STARTS['rankzero run']!(), {
    ...env,
    COMET_URL_OVERRIDE: `http://127.0.0.1:${closed}`,
  })
  await until('the end', 90_000, () => place.picture()?.state === 'ended')
  expect(done.stderr).toMatch(/backend comet cannot deliver: .*ECONNREFUSED/)
  const synced = await place.run(['sync'], env)
  expect([synced.code, synced.stdout]).toEqual([0, expect.stringContaining(' 6 points delivered, 0 pending')])
})

it.each(['rankzero run', 'Python init()'])('%s, sync and status name what was rejected', async (how) => {
  await comet.desk.set({ faults: [{ match: 'experiment/metric', kind: 'answer', status: 400 }] })
  const rows = ROWS.flatMap(([name, { omits }]) => (omits === undefined ? [] : [[name, ...omits] as const]))
  const env = {
    ...envOf(place),
    ...Object.fromEntries(rows.flatMap(([, own]) => Object.entries(own))),
    RANKZERO_BACKEND: rows.map(([name]) => name).join(','),
    RANKZERO_EXIT_TIMEOUT: '120',
  }
  const job = place.start(
    STARTS[how]!('run.log({"loss": 0}, step=0)\nrun.asset(b"x", name="long" * 100)'),
    env,
  )
  await until('the first rejection', 90_000, () => job.stderr().includes('backend otlp is rejecting data'))
  script(place, '', 'stop')
  const done = await job.ended
  expect(done.code, done.stderr).toBe(0)
  const [synced, json, status] = [
    await place.run(['sync'], env),
    await place.run(['sync', '--json'], env),
    await place.run(['status']),
  ]
  const { omissions } = JSON.parse(json.stdout) as { omissions: (Omission & { backend: string })[] }
  for (const [name, , expected] of rows) {
    expect(omissions).toContainEqual(expect.objectContaining({ backend: name, ...expected }))
    const lines = linesOf(done.stderr, `backend ${name}: `)
    expect(lines.join(), done.stderr).toMatch(/(rejected|dropped) \d+ /)
    expect(linesOf(synced.stderr, `backend ${name}: `)).toEqual(lines)
    expect(status.stdout).toContain(lines[0]!.replace(`rankzero: backend ${name}: `, ''))
  }
  expect(synced.stdout).toMatch(/0 pending, 0 lost, .*7 points rejected by comet/)
  expect([done, synced, json, status].map(({ stdout, stderr }) => stdout + stderr).join()).not.toContain(
    SECRET,
  )
})
