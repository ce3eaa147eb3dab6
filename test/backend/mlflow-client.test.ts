/** What decides where MLflow's files and logins go. test/trackers/mlflow-*.test.ts run the real clients. */
import { chownSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { environmentOf } from '../../lib/backend/mlflow/client/core-environment.ts'
import { pythonsOf } from '../../lib/backend/python-client/pythons.ts'
import { httpRootOf, patienceFor } from '../../lib/backend/mlflow/stores/core-roots.ts'
import { readTrackingUri } from '../../lib/config/values.ts'

const SERVICE = '/api/2.0/mlflow-artifacts/artifacts'

it.each([
  ['mlflow-artifacts:/1/a b', { server: 'https://track/ml', path: `${SERVICE}/1/a%20b` }],
  ['mlflow-artifacts://files:81/1', { server: 'https://files:81/ml', path: `${SERVICE}/1` }],
  [`http://files/x${SERVICE}/1/`, { server: 'http://files/x', path: `${SERVICE}/1` }],
  ['https://files/dav/1', { server: 'https://files', path: '/dav/1' }],
  ['s3://bucket/1', null],
])('resolves the artifact root %s as MLflow does', (root, wanted) => {
  expect(httpRootOf(root, 'https://track/ml')).toEqual(wanted)
})

it('lets a server copy a file at 1 MB/s before it responds, within the range of a timer', () => {
  expect(patienceFor(0)).toBe(0)
  expect(patienceFor(1e9)).toBeGreaterThan(1_000_000)
  expect(patienceFor(1e15)).toBeLessThan(2 ** 31)
})

it.each([
  ['databricks', 'databricks'],
  ['databricks://other', 'databricks://other'],
  ['arn:aws:sagemaker:eu-west-1:1:mlflow-app/a', 'arn:aws:sagemaker:eu-west-1:1:mlflow-app/a'],
  ['azureml://host/mlflow/v1.0/x?token=secret', 'azureml://host/mlflow/v1.0/x'],
  ['databricks-runs', ''],
  ['rankzero://', ''],
])('reads the tracking URI %s', (uri, wanted) => {
  expect(readTrackingUri(uri)).toBe(wanted)
})

it("starts the client without another workspace's login, and not as a rank", () => {
  const inherited = {
    DATABRICKS_HOST: 'https://first',
    DATABRICKS_TOKEN: 'of-first',
    DATABRICKS_CONFIG_PROFILE: 'first',
    DATABRICKS_CONFIG_FILE: '/cfg',
    MLFLOW_TRACKING_URI: 'rankzero://',
    RANKZERO_TAKE: 'wandb',
    PYTHONPATH: '/rz/lib/python/take:/own',
  }
  const server = 'databricks://other'
  expect(environmentOf(inherited, { server, isDatabricks: true, variables: {} })).toEqual({
    DATABRICKS_CONFIG_PROFILE: 'other',
    DATABRICKS_CONFIG_FILE: '/cfg',
    MLFLOW_TRACKING_URI: server,
    MLFLOW_DISABLE_TELEMETRY: 'true',
    PYTHONPATH: '/own',
  })
})

it("tries the job's Python before the one on PATH", () => {
  const root = mkdtempSync(join(tmpdir(), 'rz-pythons-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [ofJob, onPath] = ['my env', 'system'].map((name) => {
    mkdirSync(join(root, name))
    writeFileSync(join(root, name, 'python3'), '', { mode: 0o755 })
    return join(root, name, 'python3')
  })
  const of = (command: string): string[] =>
    pythonsOf({ command, directory: root }, { PATH: join(root, 'system') })
  expect(of("'my env/python3' train.py")).toEqual([ofJob, onPath])
  expect(of(`'${root}/my env/torchrun' train.py`)).toEqual([ofJob, onPath])
  for (const command of ['python3 train.py', '/gone/python train.py', 'bash train.sh']) {
    expect(of(command)).toEqual([onPath])
  }
})

it("ignores another user's virtual environment, although its Python links to one that root owns", () => {
  const root = mkdtempSync(join(tmpdir(), 'rz-pythons-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const python = join(root, 'bin/python3')
  mkdirSync(join(root, 'bin'))
  symlinkSync('/bin/sh', python)
  expect(pythonsOf({ command: python }, {})).toEqual([python])
  // Only root can give a folder away, and root's own folders are trusted.
  if (process.getuid!() === 0) chownSync(root, 4242, 4242)
  else vi.spyOn(process, 'getuid').mockReturnValueOnce(4242).mockReturnValueOnce(4242)
  expect(pythonsOf({ command: python }, {})).toEqual([])
})
