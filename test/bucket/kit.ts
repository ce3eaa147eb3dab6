/** One real S3 server per test file, and machines that share nothing but a prefix on it. */
import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { parquetReadObjects } from 'hyparquet'
import { compressors } from '../derived/compressors.ts'
import { afterAll, beforeAll, expect, type TestContext } from 'vitest'
import { lastOf, unpack, type Head } from '../../lib/ledger/bucket-head.ts'
import type { ShownStatus } from '../../lib/reader/live-status.ts'
import type { Row } from '../../lib/record/row.ts'
import type { Bucket } from '../../lib/s3/index.ts'
import { envOf, PYTHON } from '../python/kit.ts'
import { Place, until, type Started } from '../scenario/harness.ts'
import { S3Proxy } from '../trackers/s3-proxy.ts'
import { S3Server, type S3Kind } from '../trackers/s3-server.ts'

export const TRAINER = join(import.meta.dirname, 'trainer.js')

const PRELUDE = `import os, pathlib, time, rankzero
def read(version): return next(pathlib.Path(run.use(version)).iterdir()).read_text()
def wait_for(path):
    while not os.path.exists(path): time.sleep(0.05)`

/** Longer than a holder may be silent. */
const GENERATION_MS = 60_000

export function useServer(kind: S3Kind = 'minio'): (context: TestContext) => Site {
  const place = new Place()
  const server = new S3Server(place.root, kind)
  let bucket: Bucket
  beforeAll(async () => {
    bucket = await (await server.start()).bucket('lab')
  })
  afterAll(async () => {
    await server.kill()
    place.dispose()
  })
  return (context) => {
    const site = new Site(server, bucket, context.expect)
    context.onTestFinished(() => site.dispose())
    return site
  }
}

export const decodeTable = (bytes: Uint8Array): Promise<Record<string, unknown>[]> =>
  parquetReadObjects({
    file: Uint8Array.from(bytes).buffer,
    compressors,
  })

/** What `export` and rows/ have in common, as sorted lines. JSON has NaN and the infinities as text. */
export const linesOf = (rows: readonly object[]): string[] =>
  (rows as Row[])
    .map(({ role, metric, step, value, min, max, count }) => [role, metric, step, value, min, max, count])
    .map((cells) => cells.map((cell) => (Object.is(cell, -0) ? '-0' : String(cell))).join(' '))
    .sort()

export class Site {
  readonly prefix = `runs-${randomBytes(4).toString('hex')}`
  readonly url = `s3://lab/${this.prefix}`
  /** For checkpoints and signals to trainers. */
  readonly shared = new Place()
  readonly checkpoint = join(this.shared.root, 'checkpoint.json')
  readonly stop = join(this.shared.root, 'stop')
  readonly server: S3Server
  readonly bucket: Bucket
  readonly #machines: Machine[] = []
  /** The test's own, because the global `expect.poll` throws once any concurrent test has ended. */
  readonly #expect: TestContext['expect']
  #skewMs = 0

  constructor(server: S3Server, bucket: Bucket, ownExpect: TestContext['expect']) {
    this.server = server
    this.bucket = bucket
    this.#expect = ownExpect
  }

  /** Machines from now on see the server's clock so far ahead that earlier holders count as gone. */
  skipWait(): this {
    this.#skewMs += GENERATION_MS
    return this
  }

  async machine(env: NodeJS.ProcessEnv = {}): Promise<Machine> {
    const proxy = await new S3Proxy().listen(this.server.url)
    proxy.skewMs = this.#skewMs
    const machine = new Machine(this, proxy, env)
    this.#machines.push(machine)
    return machine
  }

  /** A machine whose credentials may not write. */
  async reader(): Promise<Machine> {
    const machine = await this.machine()
    machine.proxy.answer = ({ line }) => (/^(GET|HEAD) /.test(line) ? null : 403)
    return machine
  }

  /** Relative to the prefix. */
  async keys(start = ''): Promise<string[]> {
    const keys: string[] = []
    for await (const { key } of this.bucket.list(`${this.prefix}/${start}`)) {
      keys.push(key.slice(this.prefix.length + 1))
    }
    return keys
  }

  async get(key: string): Promise<Buffer> {
    return (await this.bucket.get(`${this.prefix}/${key}`, 2 ** 30))?.bytes ?? Buffer.alloc(0)
  }

  runs = async (): Promise<string[]> => (await this.keys('.heads/')).map((key) => key.slice('.heads/'.length))

  /** Of the newest run; null if it has none. */
  async head(): Promise<(Head & { last: number }) | null> {
    const head = unpack<Head>(await this.get(`.heads/${(await this.runs()).at(-1)}`))
    return head && { ...head.header, last: lastOf(head) }
  }

  /** Waits until the bucket has this step. */
  async awaitStep(step: number): Promise<void> {
    const last = async () => (await this.head())?.status?.lastSteps?.[0]?.step ?? -1
    await this.#expect.poll(last, { interval: 200 }).toBeGreaterThanOrEqual(step)
  }

  /** What a glob over the objects with this start finds. */
  async table(start: string): Promise<Record<string, unknown>[]> {
    const tables = (await this.keys(start)).map(async (key) => decodeTable(await this.get(key)))
    return (await Promise.all(tables)).flat()
  }

  dispose(): void {
    for (const machine of [...this.#machines, this.shared]) machine.dispose()
  }
}

/** Its commands are asynchronous, because the proxy runs in the test's process. */
export class Machine extends Place {
  readonly proxy: S3Proxy
  /** The local directory that stands for the bucket. */
  readonly cache: string

  constructor(site: Site, proxy: S3Proxy, env: NodeJS.ProcessEnv) {
    const own = { RANKZERO_DIR: site.url, RANKZERO_PROVENANCE: '0', RANKZERO_SYSTEM_METRICS: '0' }
    super({ ...site.server.env, AWS_ENDPOINT_URL_S3: proxy.url, ...own, ...env })
    this.proxy = proxy
    this.cache = join(this.root, 'home/.rankzero/buckets', encodeURIComponent(site.url))
  }

  job(task: object, flags = ['--key', 'k', '--resume', 'allow']): Started {
    return this.start(['run', ...flags, '--', process.execPath, TRAINER, JSON.stringify(task)])
  }

  /** Python lines that have a `run`. With `flags` null, there is no supervisor. */
  begin(lines: string[], flags: string[] | null = [], options = ''): Started {
    const python = [PYTHON, '-uc', [PRELUDE, `run = rankzero.init(${options})`, ...lines].join('\n')]
    return this.start(flags === null ? python : ['run', ...flags, '--', ...python], envOf(this))
  }

  /** The output of such lines, which must succeed. */
  async script(...how: Parameters<Machine['begin']>): Promise<string> {
    const { code, stdout, stderr } = await this.begin(...how).ended
    expect(code, stderr).toBe(0)
    return stdout
  }

  /** A job that must succeed. */
  async train(task: object, flags?: string[]): Promise<{ stdout: string; stderr: string }> {
    const done = await this.job(task, flags).ended
    expect(done.code, done.stderr).toBe(0)
    return done
  }

  /** The output of a command that must succeed. */
  async ok(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(words)
    expect(code, stdout + stderr).toBe(0)
    return stdout
  }

  async objects<T>(...words: string[]): Promise<T[]> {
    const lines = (await this.ok(...words)).split('\n').slice(0, -1)
    return lines.map((line) => JSON.parse(line) as T)
  }

  exported = (...words: string[]): Promise<Row[]> => this.objects<Row>('export', ...words)

  shown = async (...words: string[]): Promise<ShownStatus> =>
    JSON.parse((await this.run(['status', '--json', ...words])).stdout) as ShownStatus

  /** The steps of `loss`, after a check of its values. */
  async lossSteps(...words: string[]): Promise<number[]> {
    const rows = await this.exported('--metric', 'loss', ...words)
    expect(rows.filter(({ step, value }) => value !== 1 / (step + 1))).toEqual([])
    return rows.map(({ step }) => step)
  }

  cached = (): string[] => readdirSync(this.cache)

  /** Nothing of it reaches the bucket any more, and its processes and its disk are gone. */
  override dispose(): void {
    this.proxy.close()
    super.dispose()
  }
}

export const printed = (job: Started, text: string | RegExp): Promise<unknown> =>
  until(String(text), 120_000, () => (job.stdout() + job.stderr()).match(text))

export const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
