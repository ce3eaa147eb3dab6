/** Which calls a version makes where MLflow's API is spoken by others, and which versions make none. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { Version } from '../../lib/artifact/registry.ts'
import { remoteRootOf, tagsOf } from '../../lib/backend/mlflow/core-versions.ts'
import { mlflowBackend } from '../../lib/backend/mlflow/index.ts'
import type { Outcome } from '../../lib/backend/port.ts'
import type { HttpClient, HttpRequest } from '../../lib/http/index.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { open, said, type Opened } from '../artifact/kit.ts'

const PROJECT = 'https://git.example.org/api/v4/projects/42'
const GITLAB = { server: `${PROJECT}/ml/mlflow`, root: `${PROJECT}/packages/generic/ml/7` }
const DATABRICKS = { server: 'https://dbc-1.cloud.databricks.com', root: 'dbfs:/databricks/7' }

let store: Opened
let version: Version
beforeEach(() => {
  store = open()
  version = store.registry.commit(said([store.file('a-b', '1'), store.file('a/b', '2')]))
})
afterEach(() => store.registry.close())

/** Neither service runs here: a client without a connection notes the calls, and answers each with 200. */
async function sendTo({ server, root }: typeof GITLAB): Promise<{ outcome: Outcome; calls: string[] }> {
  const calls: string[] = []
  const body = { experiment: { experiment_id: '1' }, run: { info: { run_id: '7', artifact_uri: root } } }
  const call = async ({ path }: HttpRequest): Promise<object> => {
    if (/packages|model|inputs/.test(path)) calls.push(path.split('/').at(-1)!)
    return { status: 200, headers: {}, body, text: '' }
  }
  const [none, dir] = [{ why: 'none' }, join(store.dir, 'r1')]
  const backend = mlflowBackend({ server }, dir, {
    token: none, password: none, databricks: none, user: null,
    client: { python: '/no/python', auth: null, awsSigv4: false, isDatabricks: false },
    connect: () => ({ server, call }) as unknown as HttpClient,
  })
  const picture = {
    run: 'r1', dir, project: 'p', params: [], failed: [], backends: [], artifacts: { used: ['net:1'] },
  }
  backend.status(picture as unknown as RunStatus)
  const writer = backend.versions!
  await writer.open(null)
  const { data } = writer.encode({ ...version, aliases: [], n: 1, time: 0 })
  return { outcome: await writer.write(data, new AbortController().signal), calls }
}

it('gives GitLab files without directories, and neither models nor inputs', async () => {
  const calls = ['versions-net-1-a-b', expect.stringMatching(/^versions-net-1-a_b-\w{8}$/)]
  expect(await sendTo(GITLAB)).toEqual({ outcome: { is: 'done' }, calls })
})

it('gives Databricks the inputs, and keeps its files pending without a Python client', async () => {
  const message = expect.stringMatching(/dbfs:.* needs MLflow's Python client, .*RANKZERO_MLFLOW_PYTHON/)
  expect(await sendTo(DATABRICKS))
    .toEqual({ outcome: { is: 'later', stuck: true, message }, calls: ['log-inputs'] })
})

it('refuses a version whose content is gone, before any file is sent', async () => {
  rmSync(join(store.dir, '.assets', store.file('a/b', '2').sha256!))
  const message = expect.stringContaining('a/b is missing')
  expect(await sendTo(GITLAB)).toEqual({ outcome: { is: 'refused', message }, calls: [] })
})

it('does not send the version of another store that has the same number', async () => {
  version = { ...version, digest: 'f'.repeat(64) }
  expect(await sendTo(GITLAB)).toMatchObject({ outcome: { is: 'later', stuck: true }, calls: [] })
})

it('keeps two metadata names apart that MLflow would spell alike', () => {
  const tags = tagsOf({ ...version, metadata: { 'mAP@0.5': 1, 'mAP_0.5': 2 } })
  expect(tags.filter(({ key }) => key.startsWith('mAP')).map(({ value }) => value).sort()).toEqual(['1', '2'])
})

it('takes the common prefix of references as the source of a model', () => {
  const below = (root: string, path: string) =>
    ({ path, uri: `${root}/${path}`, size: 1, sha256: null, rank: 0 })
  expect(remoteRootOf([below('s3://b/net', 'a/x'), below('s3://b/net', 'y')])).toBe('s3://b/net')
  expect(remoteRootOf([below('s3://b/net', 'a/x'), below('s3://c', 'y')])).toBeNull()
})
