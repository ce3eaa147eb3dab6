/** A two-node DDP job whose machines, with their disks, are lost three times. Only the bucket stays. */
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { Row } from '../../lib/record/row.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { envOf, VENV_PYTHON } from '../python/kit.ts'
import { CLI, Place, type Started } from '../scenario/harness.ts'
import { hosts, type Hosts } from '../setup/netns.ts'
import { minioProgram } from '../trackers/s3-server.ts'

const [TORCHRUN, JOB] = [join(dirname(VENV_PYTHON), 'torchrun'), join(import.meta.dirname, 'ddp_job.py')]
/** The host of the bucket, and of the reader. */
const SERVER = 8
/** The ranks of the second node, and the step at which the job is lost. */
const JOBS = [
  { more: 1, last: 20 },
  { more: 2, last: 37 },
  { more: 1, last: 58 },
  { more: 1, last: -1 },
]
const [SECRET, PASSWORD] = [randomBytes(32).toString('base64'), 'lab-secret']

const place = new Place()
const [data, secretFile] = [join(place.root, 'data'), join(place.root, 'secret')]
let net: Hosts

const homeOf = (host: number): string => join(place.root, `home-${host}`)

function on(host: number, ...words: string[]): Started {
  mkdirSync(homeOf(host), { recursive: true })
  return net.start(host, [process.execPath, CLI, ...words], {
    ...place.env,
    ...envOf(place),
    HOME: homeOf(host),
    RANKZERO_LOCK_DIR: undefined,
    RANKZERO_SHM_DIR: '/dev/shm/rz',
    RANKZERO_DIR: 's3://lab/runs',
    RANKZERO_SECRET_FILE: secretFile,
    GLOO_SOCKET_IFNAME: 'eth0',
    OMP_NUM_THREADS: '1',
    AWS_ENDPOINT_URL: `http://${net.ip(SERVER)}:9000`,
    AWS_ACCESS_KEY_ID: 'lab-key',
    AWS_SECRET_ACCESS_KEY: PASSWORD,
    no_proxy: '*',
  })
}

async function read<T>(command: string): Promise<T[]> {
  const lines = (await on(SERVER, ...command.split(' ')).ended).stdout.split('\n').slice(0, -1)
  return lines.map((line) => JSON.parse(line) as T)
}

const status = async (): Promise<RunStatus | undefined> => (await read<RunStatus>('status --json'))[0]

function startNode(job: number, node: number, ranks: number, last: number): Started {
  const nodes = `--nnodes=2 --node-rank=${node} --nproc-per-node=${ranks} --master-addr=${net.name(2 * job)}`
  const torchrun = [TORCHRUN, ...nodes.split(' '), JOB, join(place.root, 'checkpoint'), String(last)]
  return on(2 * job + node, 'run', '--key', 'llama', '--resume', 'allow', '--', ...torchrun)
}

beforeAll(async () => {
  net = await hosts(SERVER + 1)
  mkdirSync(join(data, 'lab'), { recursive: true })
  writeFileSync(secretFile, SECRET, { mode: 0o600 })
  const env = { MINIO_ROOT_USER: 'lab-key', MINIO_ROOT_PASSWORD: PASSWORD, MINIO_UPDATE: 'off' }
  net.start(SERVER, [await minioProgram(), 'server', '--quiet', '--address', ':9000', data], {
    ...place.env,
    ...env,
  })
})

afterAll(() => {
  net.dispose()
  place.dispose()
})

it('equals an uninterrupted run', async () => {
  await expect.poll(async () => (await on(SERVER, 'runs').ended).stderr).not.toContain('UNAVAILABLE')
  const alone = place.run(
    ['run', '--nproc=1', VENV_PYTHON, JOB, join(place.root, 'other'), '-1'],
    envOf(place),
  )
  for (const [job, { more, last }] of JOBS.entries()) {
    const nodes = [startNode(job, 0, 1, last), startNode(job, 1, more, last)]
    const output = (): string => nodes.map((one) => one.stdout() + one.stderr()).join('')
    const hasAll = async (): Promise<boolean> => {
      const { members = [], lastSteps = [] } = (await status()) ?? {}
      return (
        members.filter(({ lastStep }) => lastStep === last).length === 1 + more && lastSteps[0]?.step === last
      )
    }
    if (last < 0) {
      for (const { ended } of nodes) expect((await ended).code, output()).toBe(0)
    } else {
      await expect
        .poll(async () => (await hasAll()) || output(), { timeout: 240_000, interval: 4000 })
        .toBe(true)
      for (const host of [2 * job, 2 * job + 1]) net.lose(host)
      for (const host of [2 * job, 2 * job + 1]) rmSync(homeOf(host), { recursive: true, maxRetries: 5 })
    }
    const answer = job === 0 ? 'False, last step None' : `True, last step ${JOBS[job - 1]?.last}`
    expect(output().match(/(?<=resumed )\w+, last step \w+/g), output()).toEqual(Array(1 + more).fill(answer))
  }

  expect((await alone).code).toBe(0)
  const [rows, expected] = [
    await read<Row>('export llama --metric loss'),
    place.rows('latest', '--metric', 'loss'),
  ]
  expect(expected).toHaveLength(80)
  expect(rows).toMatchObject(
    expected.map(({ step, value }) => ({ step, value: expect.closeTo(Number(value), 10) })),
  )
  const last = await status()
  expect(last).toMatchObject({ status: 'finished', launches: [{}, { ranks: 3 }, {}, {}] })
  expect([last?.gaps, (await read('runs --json')).length]).toEqual([undefined, 1])
  const found = await place.run(['/bin/grep', '-rlaF', '-e', SECRET, '-e', PASSWORD, join(data, 'lab')])
  expect([found.code, (await place.run(['/usr/bin/find', data, '-name', 'secret'])).stdout]).toEqual([1, ''])
})
