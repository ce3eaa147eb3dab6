/** Two nodes with the installed wheel. Each has its own network, host name, boot ID and /dev/shm. */
import { randomBytes } from 'node:crypto'
import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { TestContext } from 'vitest'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import type { Ended, Started } from '../scenario/harness.ts'
import { hosts, type Hosts } from '../setup/netns.ts'
import { minioProgram } from '../trackers/s3-server.ts'
import { slurm, type Slurm } from './slurm.ts'

export const STORAGES = ['a shared directory', 'separate disks', 'a bucket'] as const
type Storage = (typeof STORAGES)[number] | 'separate disks without a secret'

/** The variables of a launcher, for node $NODE. */
export const BY_HAND =
  'RANK=$NODE WORLD_SIZE=2 LOCAL_RANK=0 LOCAL_WORLD_SIZE=1 MASTER_ADDR=h0 MASTER_PORT=29500'

/** What `runs()` gives for a finished training of node_job.py. */
export const training = (name: string, { ranks = [0, 1], steps = 4 } = {}) => ({
  name,
  project: 'p',
  status: 'finished',
  pending: 0,
  values: ranks.flatMap((rank) => Array.from({ length: steps }, (_, step) => 100 * rank + step)),
})

export class TwoNodes {
  readonly place = new WheelPlace()
  readonly net: Hosts
  readonly #context: TestContext
  readonly #env: NodeJS.ProcessEnv
  readonly #jobs: Started[] = []
  #slurm: Slurm | undefined

  private constructor(net: Hosts, context: TestContext) {
    const { root, command } = this.place
    this.net = net
    this.#context = context
    this.#env = {
      PATH: [join(root, 'bin'), dirname(VENV_PYTHON), dirname(command[0]!), '/usr/bin:/usr/sbin'].join(':'),
      HOME: join(root, 'disk'),
      TMPDIR: root,
      RZ_TEST_TAG: root,
      RANKZERO_DIR: join(root, 'disk/runs'),
      AWS_EC2_METADATA_DISABLED: 'true',
      OMP_NUM_THREADS: '1',
      OMPI_ALLOW_RUN_AS_ROOT: '1',
      OMPI_ALLOW_RUN_AS_ROOT_CONFIRM: '1',
    }
    context.onTestFailed(() => console.error(this.#jobs.map((job) => job.stderr()).join('---\n')))
    context.onTestFinished(async () => {
      await this.#slurm?.dispose()
      net.dispose()
      this.place.dispose()
    })
  }

  static async make(context: TestContext, storage: Storage = 'a shared directory'): Promise<TwoNodes> {
    const nodes = new TwoNodes(await hosts(3), context)
    const { root } = nodes.place
    for (const name of ['bin', 'disk', 'disk-1', 'minio/lab'])
      mkdirSync(join(root, name), { recursive: true })
    copyFileSync(join(import.meta.dirname, 'node_job.py'), join(root, 'job.py'))
    if (storage !== 'a shared directory') await nodes.ok(nodes.on(1, 'mount --bind disk-1 disk'))
    if (storage === 'a bucket') await nodes.#startBucket()
    if (storage === 'a bucket' || storage === 'separate disks') {
      nodes.#env['RANKZERO_SECRET_FILE'] = nodes.write('secret', randomBytes(32).toString('base64'))
    }
    const login = Object.entries(nodes.#env).map(([name, value]) => `${name}='${value}'`)
    nodes.write(
      'bin/ssh',
      `#!/bin/bash\nh0='${nodes.net.enter(0).join(' ')}' h1='${nodes.net.enter(1).join(' ')}'\n` +
        `h2='${nodes.net.enter(2).join(' ')}'\n` +
        `until [[ $1 = h[012] ]]; do shift || exit 255; done; enter=\${!1}; shift\n` +
        `while [ "$1" = -o ]; do shift 2; done\n` +
        `exec $enter env -i ${login.join(' ')} bash -c "$*"\n`,
    )
    return nodes
  }

  write(name: string, text: string): string {
    writeFileSync(join(this.place.root, name), text, { mode: 0o700 })
    return join(this.place.root, name)
  }

  /** Runs a shell command, with its node's number in $NODE. */
  on(node: number, command: string): Started {
    const argv = ['env', '-C', this.place.root, 'bash', '-c', command]
    this.#jobs.push(this.net.start(node, argv, { ...this.#env, NODE: `${node}` }))
    return this.#jobs.at(-1)!
  }

  onBoth(command: string): [Started, Started] {
    return [this.on(0, command), this.on(1, command)]
  }

  /** Runs a command on the first node of an allocation of both. */
  async inSlurm(command: string): Promise<Started> {
    Object.assign(this.#env, (this.#slurm ??= await slurm(this.net)).env)
    return this.on(0, `salloc --quiet --nodes 2 --exclusive ${command}`)
  }

  ok(...jobs: Started[]): Promise<Ended[]> {
    return Promise.all(
      jobs.map(async (job) => {
        const ended = await job.ended
        this.#context.expect(ended.code, ended.stderr).toBe(0)
        return ended
      }),
    )
  }

  async read<T>(command: string, node = 0): Promise<T[]> {
    const { stdout } = await this.on(node, `rankzero ${command}`).ended
    return stdout.split('\n').flatMap((line) => (line === '' ? [] : (JSON.parse(line) as T)))
  }

  /** The runs that have a directory on that node, by name. */
  async runs(node = 0) {
    const { stdout } = await this.on(node, 'find disk -name ledger.sqlite').ended
    const runs = (stdout.match(/.+/g) ?? []).map(async (path) => {
      const id = basename(dirname(path))
      const [{ name, project, status, books } = {}] = await this.read<RunStatus>(`status ${id} --json`, node)
      const points = await this.read<{ value: number }>(`export ${id} --points --metric loss`, node)
      const values = [...new Set(points.map(({ value }) => value))].sort((a, b) => a - b)
      return { name, project, status, pending: books?.pending, values }
    })
    return (await Promise.all(runs)).sort((a, b) => `${a.name}`.localeCompare(`${b.name}`))
  }

  /** Once all daemons have exited, there are these runs and no others, and nothing waits on any node. */
  async expectRuns(...expected: object[]): Promise<void> {
    const { expect } = this.#context
    await expect.poll(() => [0, 1].flatMap((node) => this.net.pids(node, ' --dir '))).toEqual([])
    expect(await this.runs()).toMatchObject(expected)
    const left = await this.ok(...this.onBoth("find /dev/shm disk -name '*.jnl' -o -name '*.spool*'"))
    expect(left.map(({ stdout }) => stdout)).toEqual(['', ''])
    const own = readdirSync(join(this.place.root, 'disk-1'), { recursive: true, encoding: 'utf8' })
    expect(own.filter((path) => path.endsWith('ledger.sqlite'))).toEqual([])
    expect(await this.read('runs --json', 2)).toHaveLength(expected.length)
  }

  async #startBucket(): Promise<void> {
    Object.assign(this.#env, {
      RANKZERO_DIR: 's3://lab/runs',
      AWS_ENDPOINT_URL: `http://${this.net.ip(2)}:9000`,
      AWS_ACCESS_KEY_ID: 'lab-key',
      AWS_SECRET_ACCESS_KEY: 'lab-secret',
    })
    const login = 'MINIO_ROOT_USER=lab-key MINIO_ROOT_PASSWORD=lab-secret MINIO_UPDATE=off'
    this.on(2, `mount -t tmpfs tmpfs disk; ${login} exec ${await minioProgram()} server --quiet minio`)
    const complaint = async () => (await this.on(2, 'rankzero runs').ended).stderr
    await this.#context.expect.poll(complaint).not.toContain('UNAVAILABLE')
  }
}
