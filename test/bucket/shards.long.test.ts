/** Files that two nodes log, when they share only MinIO, or nothing. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { envOf, VENV_PYTHON } from '../python/kit.ts'
import { CLI, Place } from '../scenario/harness.ts'
import { hosts } from '../setup/netns.ts'
import { minioProgram } from '../trackers/s3-server.ts'
import { printed } from './kit.ts'

const [RANKZERO, JOB] = [
  [process.execPath, CLI],
  [VENV_PYTHON, join(import.meta.dirname, 'shards_job.py')],
]
const RESUME = [...RANKZERO, 'run', '--key', 'k', '--resume', 'allow']
const LAPTOP = 5

async function begin(dir: string) {
  const [place, net] = [new Place({ RANKZERO_PROVENANCE: 'no' }), await hosts(LAPTOP + 1)]
  onTestFinished(() => [net, place].forEach((one) => one.dispose()))
  const [secret, homeOf] = [join(place.root, 'secret'), (host: number) => join(place.root, `home-${host}`)]
  writeFileSync(secret, 'ab'.repeat(32), { mode: 0o600 })
  const env = {
    ...place.env,
    ...envOf(place),
    RANKZERO_LOCK_DIR: undefined,
    RANKZERO_SHM_DIR: '/dev/shm/rz',
    RANKZERO_DIR: dir,
    RANKZERO_SECRET_FILE: secret,
    AWS_ENDPOINT_URL: `http://${net.ip(LAPTOP)}:9000`,
    AWS_ACCESS_KEY_ID: 'lab-key',
    AWS_SECRET_ACCESS_KEY: 'lab-secret',
    no_proxy: '*',
  }
  const on = (host: number, argv: string[], more = {}) => {
    mkdirSync(homeOf(host), { recursive: true })
    return net.start(host, ['env', '-C', homeOf(host), ...argv], { ...env, HOME: homeOf(host), ...more })
  }
  const ok = async (host: number, ...argv: string[]) => {
    const { code, stdout, stderr } = await on(host, argv).ended
    expect(code, stderr).toBe(0)
    return stdout
  }
  const train = (first: number, step: number, before = [...RESUME, '--']) => {
    const job = {
      WORLD_SIZE: '2',
      LOCAL_RANK: '0',
      LOCAL_WORLD_SIZE: '1',
      MASTER_ADDR: net.name(first),
      MASTER_PORT: '1',
    }
    return [0, 1].map((rank) =>
      on(first + rank, [...before, ...JOB, 'train', `${step}`], { ...job, RANK: `${rank}` }),
    )
  }
  return { net, homeOf, on, ok, train }
}

/** Stands for credentials that may only read. */
const READ_ONLY_PROXY = `http.createServer(({ method, url: path, headers }, answer) => {
  if (method !== 'GET' && method !== 'HEAD') return answer.writeHead(403).end()
  const pass = (got) => got.pipe(answer.writeHead(got.statusCode, got.headers))
  http.get({ host: '127.0.0.1', port: 9000, method, path, headers }, pass)
}).listen(9001, '127.0.0.1')`

it('survives the loss of both machines, and is evaluated from a third', async () => {
  const { net, homeOf, on, ok, train } = await begin('s3://lab/runs')
  mkdirSync(join(homeOf(LAPTOP), 'data/lab'), { recursive: true })
  const login = { MINIO_ROOT_USER: 'lab-key', MINIO_ROOT_PASSWORD: 'lab-secret', MINIO_UPDATE: 'off' }
  on(LAPTOP, [await minioProgram(), 'server', '--quiet', '--address', ':9000', 'data'], login)
  on(LAPTOP, [process.execPath, '-e', READ_ONLY_PROXY])
  for (const node of train(0, 1)) await printed(node, 'ckpt:1')
  const laptop = (...argv: string[]) => ok(LAPTOP, 'AWS_ENDPOINT_URL=http://127.0.0.1:9001', ...argv)
  const read = (steps: string) => laptop(...JOB, 'read', steps)
  await expect.poll(() => laptop(...RANKZERO, 'status'), { interval: 4000 }).toContain('ckpt:1')
  await expect.poll(() => read('1'), { interval: 4000 }).toBe('2\n')
  for (const host of [0, 1]) net.lose(host)
  for (const path of [homeOf(0), homeOf(1), join(homeOf(LAPTOP), 'out-1')])
    rmSync(path, { recursive: true, maxRetries: 5 })
  await Promise.all(
    train(2, 2).map(async ({ ended }, rank) => {
      const { code, stderr } = await ended
      net.lose(2 + rank)
      expect([code, stderr]).toEqual([0, expect.not.stringMatching(/pending|not uploaded/)])
    }),
  )
  await ok(4, ...RESUME, '--role', 'eval', '--', ...JOB, 'evaluate', '2')
  expect(await read('2')).toBe('4\n')
  const { madeFrom } = JSON.parse(await laptop(...RANKZERO, 'artifacts', 'lineage', 'report', '--json'))
  expect(madeFrom).toMatchObject([{ what: 'ckpt:2', further: [{ what: 'ckpt:1' }] }])
  expect(JSON.parse(await laptop(...RANKZERO, 'export', '--metric', 'score'))).toMatchObject({ step: 2 })
})

it.each([true, false])(
  'without a bucket, sends media and reports the shard; supervised: %s',
  async (isSupervised) => {
    const { ok, train } = await begin('runs')
    const [, other] = await Promise.all(
      train(0, 2, isSupervised ? [...RANKZERO, 'run', '--'] : []).map(({ ended }) => ended),
    )
    expect(other!.stderr).toContain('artifact ckpt stays on this node')
    expect(await ok(0, ...JOB, 'read', '0')).toBe('2\n')
    expect(await ok(0, ...RANKZERO, 'status', '--json')).toContain('missing the files of rank 1')
  },
)
