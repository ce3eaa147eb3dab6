/**
 * Databricks, SageMaker, Azure ML and authentication plug-ins, with their real clients. Each service is a
 * real MLflow server behind a front that checks the service's login.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { expectWhole, MlflowServer, read } from '../backend/mlflow-server.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { kill, Place, until } from '../scenario/harness.ts'
import {
  createExperiment,
  FILES,
  forward,
  Front,
  isSigned,
  job,
  managedPython,
  offline,
  type Request,
  type Verdict,
} from './mlflow-front.ts'

const DENIED = { status: 401, json: { error_code: 'UNAUTHENTICATED', message: 'denied' } }
const AWS = {
  AWS_ACCESS_KEY_ID: 'AKIDLAB',
  AWS_SECRET_ACCESS_KEY: 'aws-secret-7d1e',
  AWS_DEFAULT_REGION: 'eu-west-1',
}
const ARN = 'arn:aws:sagemaker:eu-west-1:123456789012:mlflow-tracking-server/lab'
const NO_FILES = { NO_FILES: '1' }
const trap = new Front(() => ({ status: 502 }))
let python: string
let server: MlflowServer
let place: Place

beforeAll(async () => {
  vi.stubEnv('MLFLOW_DISABLE_TELEMETRY', 'true')
  ;[python, server] = await Promise.all([managedPython(), MlflowServer.begin(), trap.start()])
})
afterAll(() => {
  server?.remove()
  trap.close()
})
beforeEach(() => {
  place = new Place(offline(trap))
})
afterEach(() => {
  place.dispose()
  expect(trap.requests).toEqual([])
})

async function front(...options: ConstructorParameters<typeof Front>): Promise<Front> {
  const started = await new Front(...options).start()
  onTestFinished(() => started.close())
  return started
}

async function deliver(args: string[], env: NodeJS.ProcessEnv): Promise<void> {
  const { code, stdout, stderr } = await place.run(args, env)
  expect(code, stdout + stderr).toBe(0)
  const { state, fault } = place.picture()!.backends[1]!
  expect({ state, fault }, stderr).toEqual({ state: 'ended' })
  expect(stderr).not.toContain('cannot deliver')
}

function bridges(): number[] {
  return place.processes().filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('bridge.py')
    } catch {
      return false
    }
  })
}

const hold = (): void => writeFileSync(join(place.root, 'hold'), '')
const release = (): void => rmSync(join(place.root, 'hold'))
const batches = ({ requests }: Front): number =>
  requests.filter(({ url }) => url.endsWith('log-batch')).length

/** A workspace with OAuth for the client `lab`, personal access tokens and the Files API. */
async function workspace(lifeSeconds = 3600) {
  const tokens = new Map([['dapi-personal', Infinity]])
  const files: Record<string, string> = {}
  const self: Front = await front(({ method, url, headers, body }): Verdict => {
    if (url === '/.well-known/databricks-config') {
      return { status: 200, json: { oidc_endpoint: `${self.url}/oidc`, workspace_id: '1' } }
    }
    if (url.startsWith('/oidc/.well-known')) {
      const json = { authorization_endpoint: `${self.url}/oidc/a`, token_endpoint: `${self.url}/oidc/token` }
      return { status: 200, json }
    }
    if (url === '/oidc/token') {
      if (headers.authorization !== `Basic ${btoa('lab:oauth-secret-91')}`) {
        return { status: 401, json: { error: 'invalid_client', error_description: 'wrong secret' } }
      }
      const token = `oauth-token-${tokens.size}`
      tokens.set(token, Date.now() + lifeSeconds * 1000)
      return { status: 200, json: { access_token: token, token_type: 'Bearer', expires_in: lifeSeconds } }
    }
    if ((tokens.get(headers.authorization?.slice('Bearer '.length) ?? '') ?? 0) < Date.now()) return DENIED
    const [, path] = /^\/api\/2.0\/fs\/files\/.*\/Runs\/\w+\/artifacts\/([^?]*)/.exec(url) ?? []
    if (method !== 'PUT' || path === undefined) return server.url + url
    files[decodeURIComponent(path)] = body.toString()
    return { status: 204 }
  })
  return Object.assign(self, { tokens, files })
}

const oauth = ({ url }: Front, secret = 'oauth-secret-91'): NodeJS.ProcessEnv => ({
  MLFLOW_TRACKING_URI: 'databricks',
  DATABRICKS_HOST: url,
  DATABRICKS_CLIENT_ID: 'lab',
  DATABRICKS_CLIENT_SECRET: secret,
})

it('delivers to Databricks across expired and revoked tokens and killed processes', async () => {
  await createExperiment(server.url, '/Shared/oauth', 'dbfs:/databricks/mlflow-tracking/7')
  const databricks = await workspace(5)
  const goesOn = (): Promise<unknown> => {
    const before = batches(databricks)
    return until('more batches', 120_000, () => batches(databricks) > before + 2)
  }
  hold()
  const started = place.start(job(place, python, 'oauth'), oauth(databricks))
  await goesOn()
  await until('the expiry', 60_000, () => Date.now() > databricks.tokens.get('oauth-token-1')!)
  await goesOn()
  for (const token of databricks.tokens.keys()) databricks.tokens.set(token, 0)
  await goesOn()
  for (const pid of bridges()) kill(pid)
  await goesOn()
  const orphans = bridges()
  expect(orphans).not.toEqual([])
  kill(await place.one('aggregator'))
  await until('the end of its clients', 60_000, () => !bridges().some((pid) => orphans.includes(pid)))
  await goesOn()
  release()
  const { code, stderr } = await started.ended
  expect(code).toBe(0)
  expect(stderr).not.toContain('cannot deliver')
  await until('the end of all processes', 60_000, () => place.processes().length === 0)
  expect(databricks.files).toEqual({ ...FILES, 'output.txt': expect.stringContaining('training') })
  expect(place.picture()!.backends[1]!.link).toContain(`${databricks.url}/ml/experiments/`)
  expect(await lossSteps('/Shared/oauth')).toEqual(place.rows().map(({ step }) => step))
})

/** Of the only run of an experiment whose files the server cannot list. */
async function lossSteps(name: string): Promise<number[]> {
  const api = `${server.url}/api/2.0/mlflow`
  const call = async (path: string, json?: object) => {
    const body = Buffer.from(JSON.stringify(json ?? {}))
    const [, text] = await forward(`${api}/${path}`, { method: json ? 'POST' : 'GET', body } as Request)
    return JSON.parse(text)
  }
  const { experiment } = await call(`experiments/get-by-name?experiment_name=${name}`)
  const { runs } = await call('runs/search', { experiment_ids: [experiment.experiment_id] })
  expect(runs).toMatchObject([{ info: { status: 'FINISHED' } }])
  const query = `run_id=${runs[0].info.run_id}&metric_key=loss&max_results=25000`
  const { metrics } = await call(`metrics/get-history?${query}`)
  return metrics.map(({ step }: { step: number }) => step)
}

it('sends nothing of databricks://other to DATABRICKS_HOST or the default profile', async () => {
  await createExperiment(server.url, '/Shared/profile', 'dbfs:/databricks/mlflow-tracking/8')
  const [first, other] = [await workspace(), await workspace()]
  const profiles = `[DEFAULT]\nhost = ${first.url}\ntoken = dapi-first\n[other]\nhost = ${other.url}\n`
  writeFileSync(join(place.root, 'home/.databrickscfg'), `${profiles}token = dapi-personal\n`)
  const env = { DATABRICKS_HOST: first.url, DATABRICKS_TOKEN: 'dapi-first' }
  await deliver(job(place, python, 'profile'), { ...env, MLFLOW_TRACKING_URI: 'databricks://other' })
  expect(other.files).toMatchObject(FILES)
  expect(await lossSteps('/Shared/profile')).toEqual([0, 1, 2, 3, 4])
  const absent = await place.run(job(place, python, 'x'), {
    ...env,
    MLFLOW_TRACKING_URI: 'databricks://absent',
  })
  expect(absent).toMatchObject({ code: 0, stderr: expect.stringMatching(/cannot deliver.*absent/) })
  await until('the end', 60_000, () => place.processes().length === 0)
  await place.run(['sync', 'latest'], env)
  expect(first.requests).toEqual([])
})

it('needs no client for DATABRICKS_HOST and DATABRICKS_TOKEN', async () => {
  const { url } = await workspace()
  const env = { MLFLOW_TRACKING_URI: 'databricks', DATABRICKS_HOST: url, DATABRICKS_TOKEN: 'dapi-personal' }
  await deliver(job(place, python, 'token'), { ...env, ...NO_FILES, RANKZERO_MLFLOW_PYTHON: '/no/python' })
  expectWhole(server, place, '/Shared/token')
})

it('reports a wrong client secret without showing it, and sync delivers with the right one', async () => {
  const databricks = await workspace()
  const done = await place.run(job(place, python, 'wrong'), oauth(databricks, 'mistyped-secret'))
  expect(done).toMatchObject({ code: 0, stderr: expect.stringMatching(/cannot deliver.*invalid_client/) })
  await until('the end', 60_000, () => place.processes().length === 0)
  expect(spawnSync('grep', ['-r', 'mistyped-secret', place.root]).status).toBe(1)
  expect(done.stderr).not.toContain('mistyped-secret')
  await createExperiment(server.url, '/Shared/wrong', 'dbfs:/databricks/mlflow-tracking/9')
  await deliver(['sync', 'latest'], oauth(databricks))
  expect(await lossSteps('/Shared/wrong')).toEqual([0, 1, 2, 3, 4])
})

it('reports a missing SageMaker plug-in while training goes on, and sync delivers with it', async () => {
  const root = join(place.root, 'files')
  await createExperiment(server.url, 'sage maker', root)
  const sagemaker = await front((request) => {
    const isRouted = request.headers['x-mlflow-sm-tracking-server-arn'] === ARN
    const isValid = isRouted && isSigned(request, 'sagemaker-mlflow', AWS.AWS_SECRET_ACCESS_KEY)
    return isValid ? server.url + request.url : DENIED
  })
  const env = { ...AWS, SAGEMAKER_MLFLOW_CUSTOM_ENDPOINT: sagemaker.url }
  hold()
  const started = place.start(job(place, VENV_PYTHON, 'sage maker'), { ...env, MLFLOW_TRACKING_URI: ARN })
  await until('the report', 120_000, () => started.stderr().includes('pip install sagemaker-mlflow'))
  release()
  expect((await started.ended).code).toBe(0)
  await until('the end', 60_000, () => place.processes().length === 0)
  const withPlugin = { ...env, PATH: `${join(python, '..')}:${process.env['PATH']}` }
  await deliver(['sync', 'latest'], withPlugin)
  expectWhole(server, place, 'sage maker')
  const doctor = await place.run(['doctor', '--backend', 'mlflow', '--json'], {
    ...withPlugin,
    MLFLOW_TRACKING_URI: ARN,
  })
  expect(JSON.parse(doctor.stdout).backends).toMatchObject([{ facts: { server: ARN }, findings: [] }])
})

it('signs with MLFLOW_TRACKING_AWS_SIGV4', async () => {
  await createExperiment(server.url, 'sigv4', join(place.root, 'files'))
  const { url } = await front((request) =>
    isSigned(request, 'execute-api', AWS.AWS_SECRET_ACCESS_KEY) ? server.url + request.url : DENIED,
  )
  const env = { ...AWS, MLFLOW_TRACKING_URI: url, MLFLOW_TRACKING_AWS_SIGV4: 'true' }
  await deliver(job(place, python, 'sigv4'), env)
  expectWhole(server, place, 'sigv4')
})

it('waits at exit for a client that starts as slowly as from a cold network disk', async () => {
  await createExperiment(server.url, 'slow', join(place.root, 'files'))
  const slow = join(place.root, 'slow-python')
  writeFileSync(slow, `#!/bin/sh\nsleep 30\nexec '${python}' "$@"\n`, { mode: 0o755 })
  const login = { ...AWS, MLFLOW_TRACKING_URI: server.url, MLFLOW_TRACKING_AWS_SIGV4: 'true' }
  await deliver(job(place, python, 'slow'), { ...login, ...NO_FILES, RANKZERO_MLFLOW_PYTHON: slow })
  expectWhole(server, place, 'slow')
})

const PLUGIN = `
class Provider:
    def get_name(self):
        return "badge"

    def get_auth(self):
        def sign(request):
            print("a plug-in may print")
            request.headers["X-Badge"] = "valid"
            return request
        return sign
`

it('uses the plug-in of MLFLOW_TRACKING_AUTH for calls and files, and sends nothing without it', async () => {
  const guarded = await front(({ url, headers }) => (headers['x-badge'] ? server.url + url : DENIED))
  const env = { MLFLOW_TRACKING_URI: guarded.url, MLFLOW_TRACKING_AUTH: 'badge' }
  const done = await place.run(job(place, VENV_PYTHON, 'badge'), env)
  expect(done).toMatchObject({ code: 0, stderr: expect.stringContaining('MLFLOW_TRACKING_AUTH=badge') })
  expect(guarded.requests).toEqual([])
  await until('the end', 60_000, () => place.processes().length === 0)
  const info = join(place.root, 'badge-1.dist-info')
  mkdirSync(info)
  writeFileSync(join(info, 'METADATA'), 'Name: badge\nVersion: 1\n')
  writeFileSync(join(info, 'entry_points.txt'), '[mlflow.request_auth_provider]\nbadge = badge:Provider\n')
  writeFileSync(join(place.root, 'badge.py'), PLUGIN)
  await deliver(['sync', 'latest'], { ...env, PYTHONPATH: place.root })
  expectWhole(server, place, 'badge')
  expect(Object.keys(read(server, 'badge')[0]!.files)).toEqual(expect.arrayContaining(Object.keys(FILES)))
})

it('delivers to Azure ML with the token of a job', async () => {
  const [key, cert] = [join(place.root, 'key.pem'), join(place.root, 'cert.pem')]
  const subject = '-subj /CN=lab -addext subjectAltName=IP:127.0.0.1'
  const argv = `req -x509 -newkey rsa:2048 -nodes -keyout ${key} -out ${cert} ${subject}`
  execFileSync('openssl', argv.split(' '), { stdio: 'pipe' })
  const claims = [{ alg: 'none' }, { exp: Math.floor(Date.now() / 1000) + 86_400 }]
  const token = `${claims.map((one) => Buffer.from(JSON.stringify(one)).toString('base64url')).join('.')}.`
  const scope = '/subscriptions/s/resourceGroups/g/providers/Microsoft.MachineLearningServices/workspaces/w'
  const blobs: Record<string, string> = {}
  const decide = ({ url, headers, body }: Request): Verdict => {
    const [, blob] = /^\/account\/container\/([^?]*)\?.*sig=lab/.exec(url) ?? []
    if (blob !== undefined) {
      blobs[decodeURIComponent(blob).replace(/^\w+\/artifacts\//, '')] = body.toString()
      return { status: 201 }
    }
    if (headers.authorization !== `Bearer ${token}`) return DENIED
    if (url.startsWith(`/mlflow/v2.0${scope}/`)) return server.url + url.split(scope)[1]!
    const [{ path }] = JSON.parse(body.toString()).paths
    const contentUri = `${azure.url}/account/container/${encodeURI(path)}?sv=2020-01-01&sig=lab`
    return { status: 200, json: { artifactContentInformation: { [path]: { contentUri } } } }
  }
  const azure: Front = await front(decide, { key: readFileSync(key), cert: readFileSync(cert) })
  const uri = `azureml://${azure.host}/mlflow/v1.0${scope}`
  await createExperiment(server.url, 'azure', `${uri}/experiments/1/runs`)
  await deliver(job(place, python, 'azure'), {
    MLFLOW_TRACKING_URI: uri,
    MLFLOW_TRACKING_TOKEN: token,
    MLFLOW_RUN_ID: 'of-the-job',
    MLFLOW_EXPERIMENT_NAME: 'azure',
    REQUESTS_CA_BUNDLE: cert,
  })
  expect(await lossSteps('azure')).toEqual([0, 1, 2, 3, 4])
  expect(blobs).toMatchObject(FILES)
})
