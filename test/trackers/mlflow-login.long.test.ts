/** MLflow's own server with users, workspaces and mutual TLS. Its own client gives the expected values. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { isAnswer } from '../../lib/http/core-answer.ts'
import { HttpClient } from '../../lib/http/index.ts'
import { expectWhole } from '../backend/mlflow-server.ts'
import { freePort, Server } from '../backend/servers.ts'
import { makeCertificates } from '../http/certificates.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { Place, TRAINER, until } from '../scenario/harness.ts'

type Env = Record<string, string | undefined>

const PASSWORD = 'a:long/password@of%admin'
const dir = mkdtempSync(join(tmpdir(), 'rz-mlflow-login-'))
const tls = makeCertificates(dir)

/** Without the cache, every request costs a password hash. */
const AUTH_CONFIG = `[mlflow]
default_permission = READ
database_uri = sqlite:///auth.db
admin_username = admin
auth_cache_ttl_seconds = 600
`

class SecuredServer extends Server {
  constructor(port: number) {
    const { cert, key } = tls.server
    const options = `--ssl-certfile ${cert} --ssl-keyfile ${key} --ssl-ca-certs ${tls.ca} --ssl-cert-reqs 2`
    const argv = `-m mlflow server --host 127.0.0.1 --port ${port} --workers 1 --app-name basic-auth
      --enable-workspaces --backend-store-uri sqlite:///mlflow.db --artifacts-destination files`
    super(port, dir, '/health', [...argv.split(/\s+/), '--uvicorn-opts', options])
    this.url = `https://127.0.0.1:${port}`
    writeFileSync(join(dir, 'auth.ini'), AUTH_CONFIG)
    this.env = {
      MLFLOW_AUTH_ADMIN_PASSWORD: PASSWORD,
      MLFLOW_AUTH_CONFIG_PATH: join(dir, 'auth.ini'),
      MLFLOW_FLASK_SERVER_SECRET_KEY: 'for-tests',
    }
  }

  protected override async isReady(): Promise<boolean> {
    return isAnswer(await this.call('GET', '/health'))
  }

  async call(method: 'GET' | 'POST' | 'PATCH', path: string, body?: object, workspace = 'default') {
    const headers = {
      authorization: `Basic ${btoa(`admin:${PASSWORD}`)}`,
      'content-type': 'application/json',
      'x-mlflow-workspace': workspace,
    }
    const client = new HttpClient({ server: this.url, headers, tls: { ca: tls.ca, ...tls.client }, env: {} })
    const got = await client.call({ method, path, body: body ? JSON.stringify(body) : null })
    client.close()
    return got
  }
}

let server: SecuredServer
let place: Place

async function administer(...request: Parameters<SecuredServer['call']>) {
  const got = await server.call(...request)
  expect(got).toMatchObject({ status: expect.toBeOneOf([200, 201]) })
}

beforeAll(async () => {
  server = await new SecuredServer(await freePort()).start()
  await administer('POST', '/api/3.0/mlflow/workspaces', { name: 'vision' })
  // IDs count up from 1 across workspaces.
  for (const [name, workspace] of [
    ['first', 'default'],
    ['second', 'vision'],
    ['later', 'vision'],
  ] as const) {
    await administer('POST', '/api/2.0/mlflow/experiments/create', { name }, workspace)
  }
})
afterAll(() => {
  server?.kill()
  rmSync(dir, { recursive: true, force: true })
})
afterEach(() => place?.dispose())

const TLS = { MLFLOW_TRACKING_SERVER_CERT_PATH: tls.ca, MLFLOW_TRACKING_CLIENT_CERT_PATH: tls.clientPair }
const LOGIN = { ...TLS, MLFLOW_TRACKING_USERNAME: 'admin', MLFLOW_TRACKING_PASSWORD: PASSWORD }
const WRONG = { ...LOGIN, MLFLOW_TRACKING_PASSWORD: 'wrong-password' }
const VISION = { ...LOGIN, MLFLOW_WORKSPACE: 'vision' }

const train = (...flags: string[]) => [
  'run',
  '--backend',
  'mlflow',
  ...flags,
  '--',
  process.execPath,
  TRAINER,
]
const placeWith = (env: Env = {}) =>
  new Place({ MLFLOW_TRACKING_URI: server.url, RANKZERO_EXIT_TIMEOUT: '120', ...env })
const backend = () => place.picture()?.backends.find(({ name }) => name === 'mlflow')

function homeWithCredentials(): string {
  const folder = join(dir, 'home', '.mlflow')
  mkdirSync(folder, { recursive: true })
  const login = `mlflow_tracking_username = admin\nmlflow_tracking_password = ${PASSWORD.replace('%', '%%')}`
  writeFileSync(join(folder, 'credentials'), `[mlflow]\n${login}\n`)
  return join(dir, 'home')
}

/** For each environment, in a process of its own: the experiment ID of a new run, or null on an error. */
const START_RUNS = `
import json, os, sys, mlflow
for variables in json.load(sys.stdin):
    if os.fork() == 0:
        os.environ.update(variables)
        try:
            with mlflow.start_run() as run:
                print(json.dumps(run.info.experiment_id), flush=True)
        except Exception:
            print("null", flush=True)
        os._exit(0)
    os.wait()`

it("reaches the experiment that MLflow's client reaches, and says why where that fails", async () => {
  const HOME = homeWithCredentials()
  const inUri = server.url.replace('//', `//admin:${encodeURIComponent(PASSWORD)}@`)
  const cases: [Env, string | RegExp][] = [
    [LOGIN, '0'],
    [{ ...LOGIN, MLFLOW_TRACKING_TOKEN: 'wrong-token', MLFLOW_EXPERIMENT_ID: '1' }, '1'],
    [{ ...WRONG, MLFLOW_TRACKING_URI: inUri }, '0'],
    [{ ...TLS, HOME, MLFLOW_TRACKING_TOKEN: 'wrong-token' }, '0'],
    [{ ...WRONG, HOME }, /HTTP 401.*MLFLOW_TRACKING_PASSWORD/],
    [{ ...LOGIN, MLFLOW_TRACKING_SERVER_CERT_PATH: undefined, MLFLOW_TRACKING_INSECURE_TLS: 'true' }, '0'],
    [{ ...LOGIN, MLFLOW_TRACKING_INSECURE_TLS: 'true' }, /INSECURE_TLS and .* are both set/],
    [{ ...VISION, MLFLOW_EXPERIMENT_ID: '2' }, '2'],
    [{ ...VISION, MLFLOW_EXPERIMENT_ID: '2', MLFLOW_EXPERIMENT_NAME: 'second' }, '2'],
    [{ ...VISION, MLFLOW_EXPERIMENT_ID: '3', MLFLOW_EXPERIMENT_NAME: 'second' }, /second has the ID 2/],
    [{ ...VISION, MLFLOW_EXPERIMENT_ID: '1' }, /no experiment with the ID 1 in workspace vision/],
    [{ ...LOGIN, MLFLOW_WORKSPACE: 'visoin' }, /cannot use workspace visoin/],
  ]
  place = placeWith({ MLFLOW_DISABLE_TELEMETRY: 'true', T_STEPS: '5' })
  const input = JSON.stringify(cases.map(([env]) => env))
  const env = { ...place.env, MLFLOW_HTTP_REQUEST_MAX_RETRIES: '0' }
  const printed = execFileSync(VENV_PYTHON, ['-c', START_RUNS], { input, env, stdio: 'pipe' }).toString()
  const real = printed.match(/^(null|"\d+")$/gm)!.map((line) => JSON.parse(line) as string | null)
  expect(real).toEqual(cases.map(([, expected]) => (typeof expected === 'string' ? expected : null)))
  for (const [variables, expected] of cases) {
    const { code, stderr } = await place.run(train(), variables)
    expect(code, stderr).toBe(0)
    expect(stderr).not.toContain(PASSWORD)
    if (typeof expected === 'string') {
      expect(backend(), stderr).toMatchObject({
        pending: 0,
        link: expect.stringContaining(`/${expected}/runs`),
      })
    } else {
      expect(stderr).toMatch(expected)
      expect(place.rows()).toHaveLength(10)
    }
  }
})

it('sync reaches the workspace and experiment of the run, whatever its own variables say', async () => {
  place = placeWith()
  await place.run(train(), { ...WRONG, MLFLOW_WORKSPACE: 'vision', MLFLOW_EXPERIMENT_ID: '3' })
  expect(backend()!.pending).toBeGreaterThan(0)
  const synced = await place.run(['sync'], {
    ...LOGIN,
    MLFLOW_WORKSPACE: 'default',
    MLFLOW_EXPERIMENT_ID: '1',
  })
  expect(synced.code, synced.stdout + synced.stderr).toBe(0)
  expectWhole(server, place, 'later', VISION)
  expect(backend()!.link).toMatch(/\?workspace=vision$/)
})

it('sync corrects a workspace that does not exist', async () => {
  place = placeWith()
  await place.run(train('--project', 'typo'), { ...LOGIN, MLFLOW_WORKSPACE: 'visoin' })
  const synced = await place.run(['sync'], VISION)
  expect(synced.code, synced.stdout + synced.stderr).toBe(0)
  expectWhole(server, place, 'typo', VISION)
})

it('keeps delivering when the password changes during the run', async () => {
  const [username, file] = ['trainer', join(dir, 'password')]
  writeFileSync(file, 'the-first-password')
  await administer('POST', '/api/2.0/mlflow/users/create', { username, password: readFileSync(file, 'utf8') })
  await administer('PATCH', '/api/2.0/mlflow/users/update-admin', { username, is_admin: true })
  place = placeWith({ ...TLS, MLFLOW_TRACKING_USERNAME: username })
  const folder = join(place.env['HOME']!, '.rankzero')
  mkdirSync(folder)
  writeFileSync(join(folder, 'config.json'), JSON.stringify({ mlflowPassword: { command: ['cat', file] } }))
  const started = place.start(train('--project', 'rotated'), { ...place.endless, T_RATE: '20' })
  await until('an open run', 120_000, () => backend()?.link)
  const password = 'the-second-password'
  await administer('PATCH', '/api/2.0/mlflow/users/update-password', { username, password })
  await until('a refusal', 120_000, () => backend()?.fault?.includes('401'))
  writeFileSync(file, password)
  await until('the recovery', 120_000, () => backend()!.fault === undefined)
  place.stop()
  const { code, stderr } = await started.ended
  expect(code, stderr).toBe(0)
  expectWhole(server, place, 'rotated', LOGIN)
})
