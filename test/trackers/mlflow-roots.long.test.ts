/** Files arrive where MLflow's own client would put them, for each kind of artifact root. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { freePort, Server } from '../backend/servers.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { Place, sleep, until } from '../scenario/harness.ts'
import { createExperiment, FILES, Front, job, managedPython, offline, type Request } from './mlflow-front.ts'
import { S3Server } from './s3-server.ts'

const dir = mkdtempSync(join(tmpdir(), 'rz-mlflow-roots-'))
const s3 = new S3Server(dir)
const trap = new Front(() => ({ status: 502 }))
/** boto3 requires a named profile to exist. */
const keys = (): NodeJS.ProcessEnv => ({ ...s3.env, AWS_PROFILE: undefined })
let python: string
let server: Server
let place: Place

beforeAll(async () => {
  python = await managedPython()
  await Promise.all([s3.start(), trap.start()])
  ;(await s3.bucket('files')).close()
  const code = 'import site; print(site.getsitepackages()[0], end="")'
  const env = { ...keys(), ...offline(trap), PYTHONPATH: execFileSync(python, ['-c', code]).toString() }
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
  vi.stubEnv('MLFLOW_ALLOWED_HOST_ADDRESSED_ARTIFACT_SCHEMES', 'http,mlflow-artifacts')
  const port = await freePort()
  const argv = `-m mlflow server --host 127.0.0.1 --port ${port} --workers 1 --artifacts-presigned-only
    --backend-store-uri sqlite:///mlflow.db --artifacts-destination s3://files/served`
  server = await new Server(port, dir, '/health', argv.split(/\s+/)).start()
  vi.unstubAllEnvs()
})
afterAll(async () => {
  server?.kill()
  trap.close()
  await s3.kill()
  rmSync(dir, { recursive: true, force: true })
})
beforeEach(() => {
  place = new Place({ ...offline(trap), RANKZERO_MLFLOW_URL: server.url })
})
afterEach(() => {
  place.dispose()
  expect(trap.requests).toEqual([])
})

async function front(decide: ConstructorParameters<typeof Front>[0]): Promise<Front> {
  const started = await new Front(decide).start()
  onTestFinished(() => started.close())
  return started
}

/** By their paths below the artifact root of the one run in `folder`. */
function filesIn(folder: string): Record<string, string> {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  const files = paths.filter((path) => statSync(join(folder, path)).isFile())
  return Object.fromEntries(
    files.map((path) => [path.split('/artifacts/')[1], readFileSync(join(folder, path), 'utf8')]),
  )
}

const ALL = { ...FILES, 'output.txt': expect.stringContaining('training') }
const isPresigning = ({ url }: Request): boolean => url.endsWith('presigned-upload-url')
/** An older server. */
const withoutPresigning = (): Promise<Front> =>
  front((request) => (isPresigning(request) ? { status: 404 } : server.url + request.url))

async function deliver(args: string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const { code, stdout, stderr } = await place.run(args, env)
  expect(code, stdout + stderr).toBe(0)
  const { state, fault, versions } = place.picture()!.backends[1]!
  expect({ state, fault, pending: versions?.pending }, stderr).toEqual({ state: 'ended', pending: 0 })
  return stdout + stderr
}

it("writes to a bucket with the job's client and credentials", async () => {
  await createExperiment(server.url, 'client', 's3://files/client')
  const env = { ...keys(), RANKZERO_MLFLOW_URL: (await withoutPresigning()).url }
  expect(await deliver(job(place, python, 'client'), env)).not.toContain('cannot deliver')
  expect(filesIn(join(s3.data, 'files/client'))).toEqual(ALL)
  expect(readdirSync(join(place.dir, place.runs()[0]!))).not.toContain('mlflow-uploads')
})

it.each([
  ['boto3', () => VENV_PYTHON],
  ['credentials', () => python],
])('writes to a bucket with presigned URLs on a node without %s', async (name, pythonOf) => {
  await createExperiment(server.url, name, `s3://files/${name}`)
  const env = { AWS_ENDPOINT_URL_S3: s3.url }
  expect(await deliver(job(place, pythonOf(), name), env)).not.toContain('cannot deliver')
  expect(filesIn(join(s3.data, 'files', name))).toEqual(ALL)
})

it('reports a missing package before any file is logged, and keeps the files for sync', async () => {
  await createExperiment(server.url, 'later', 's3://files/later')
  const env = { ...keys(), RANKZERO_MLFLOW_URL: (await withoutPresigning()).url }
  execFileSync('touch', [join(place.root, 'hold')])
  const started = place.start(job(place, VENV_PYTHON, 'later'), env)
  await until('the report', 120_000, () => /s3:\/\/files\/later.*pip install boto3/.test(started.stderr()))
  rmSync(join(place.root, 'hold'))
  expect(await started.ended).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('1 version to mlflow'),
  })
  await until('the end', 60_000, () => place.processes().length === 0)
  await deliver(['sync', 'latest'], { ...env, RANKZERO_MLFLOW_PYTHON: python })
  expect(filesIn(join(s3.data, 'files/later'))).toEqual(ALL)
})

it('uploads in parts to a server with --artifacts-presigned-only, without a client', async () => {
  const repeats = 3_500_000
  await deliver(job(place, python, 'parts'), { REPEATS: `${repeats}`, RANKZERO_MLFLOW_PYTHON: '/no/python' })
  const { 'versions/net/1/part/ü b.pt': large, ...others } = filesIn(join(s3.data, 'files/served'))
  expect(large === '0123456'.repeat(repeats)).toBe(true)
  expect(others).toEqual({ 'versions/net/1/empty': '', 'output.txt': ALL['output.txt'] })
})

it.each(['', 'file://'])('copies files to a shared directory, %s/path', async (scheme) => {
  const root = join(place.root, 'shared')
  await createExperiment(server.url, `shared${scheme}`, scheme + root)
  expect(await deliver(job(place, python, `shared${scheme}`))).not.toContain('does not see')
  expect(filesIn(root)).toEqual(ALL)
})

it('warns if the server does not see that directory', async () => {
  await createExperiment(server.url, 'unshared', join(place.root, 'unshared'))
  const { url } = await front((one) =>
    one.url.includes('artifacts/list') ? { status: 200, json: {} } : server.url + one.url,
  )
  expect(await deliver(job(place, python, 'unshared'), { RANKZERO_MLFLOW_URL: url })).toContain(
    'does not see',
  )
})

it.each([
  { scheme: 'http', login: 'token', sent: 'Bearer for-all-hosts' },
  { scheme: 'mlflow-artifacts', login: 'uri', sent: undefined },
])('follows the host of a $scheme root, with what the client sends of a $login login', async (how) => {
  const other = await front(() => ({ status: 200, json: {} }))
  await createExperiment(server.url, how.scheme, `${how.scheme}://${other.host}/there`)
  const env =
    how.login === 'token'
      ? { MLFLOW_TRACKING_TOKEN: 'for-all-hosts' }
      : { RANKZERO_MLFLOW_URL: server.url.replace('//', '//ada:only-for-tracking@') }
  await deliver(job(place, python, how.scheme), env)
  const stored = other.requests.map(({ url, body }) => [
    decodeURIComponent(url.split(/there\/\w+\/artifacts\//)[1]!),
    body.toString(),
  ])
  expect(Object.fromEntries(stored)).toEqual(ALL)
  expect(new Set(other.requests.map(({ headers }) => headers.authorization))).toEqual(new Set([how.sent]))
})

it('sends a file once although the server takes a minute to store it', async () => {
  const isLarge = ({ url }: Request): boolean => url.endsWith('b.pt')
  const slow = await front(async (request) => {
    // Longer than a call and the drain of 2.1 MB together.
    if (isLarge(request)) await sleep(62_000)
    return { status: 200, json: {} }
  })
  await createExperiment(server.url, 'slow', `${slow.url}/there`)
  await deliver(job(place, python, 'slow'), { REPEATS: '300000' })
  expect(slow.requests.filter(isLarge)).toHaveLength(1)
})
