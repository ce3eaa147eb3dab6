/**
 * A job's aggregator without processes: a ledger in memory, the real outboxes and the real wandb backend.
 * The clock is simulated, so minutes of training take a moment.
 */
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { onTestFinished, vi } from 'vitest'
import { contentPath } from '../../lib/artifact/index.ts'
import { Message } from '../../lib/backend/core-proto-read.ts'
import type { Backend, BackendPlace } from '../../lib/backend/port.ts'
import { LOG_HEAD, LogReader } from '../../lib/backend/wandb/core-log.ts'
import { HISTORY, historyRecord, SUMMARY } from '../../lib/backend/wandb/core-records.ts'
import { placeOf, wandbBackend } from '../../lib/backend/wandb/index.ts'
import { objectText, readRecord } from '../../lib/backend/wandb/live/core-read.ts'
import { positionPath } from '../../lib/backend/wandb/live/position.ts'
import { Outboxes } from '../../lib/delivery/index.ts'
import { HttpClient } from '../../lib/http/index.ts'
import { audit } from '../../lib/query/status/audit.ts'
import { statusOf, type StatusContext } from '../../lib/query/status/status.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { GOOD_HEALTH, type BackendStatus, type RunStatus } from '../../lib/record/run-status.ts'
import { sleep } from '../scenario/harness.ts'
import { scratchDirectories } from '../setup/scratch.ts'
import { Desk, MemoryLedger } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'
import { API_KEY, FakeWandb, parseLine } from './server.js'

export type Lines = Record<string, unknown>[]

export async function startServer(): Promise<FakeWandb> {
  const server = await FakeWandb.start()
  onTestFinished(() => server.close())
  return server
}

export const withoutTimes = (lines: Lines): Lines =>
  lines.map((line) => Object.fromEntries(Object.entries(line).filter(([name]) => !/^_(run)?time/.test(name))))

const isWriting = (): boolean => process.getActiveResourcesInfo().some((name) => /^(FS|Close)Req/.test(name))

export class Job {
  readonly root = mkdtempSync(join(tmpdir(), 'rz-wandb-'))
  readonly desk = new Desk(new MemoryLedger(), 2 ** 30, true)
  readonly place: BackendPlace
  readonly server: FakeWandb
  ranks: Sender[] = []
  /** Overrides fields of the status that the backend is told. */
  facts: Partial<RunStatus> = {}
  /** RANKZERO_WANDB_RECREATE, for the next aggregator. */
  recreates = false
  #backend!: Backend
  #outboxes!: Outboxes
  #state = 'live'
  #launches = 0
  #skippedMs = 0
  #calls = 0

  constructor(server: FakeWandb, wandbUpload: 'live' | 'end' = 'live') {
    this.server = server
    scratchDirectories.push(this.root)
    const settings = { wandbEntity: null, wandbProject: null, wandbUpload, tags: [] }
    this.place = placeOf('run', join(this.root, 'run'), { ...settings, rankSeries: 'none' })
    this.desk.ledger.facts['backends'] = JSON.stringify({ wandb: this.place })
    const now = Object.getPrototypeOf(performance).now.bind(performance) as () => number
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + this.#skippedMs)
    vi.stubEnv('WANDB_MODE', 'online')
    // Only a test that puts one there has a wandb command.
    vi.stubEnv('PATH', `${this.root}:/usr/bin:/bin`)
    onTestFinished(async () => {
      await this.kill()
      clock.mockRestore()
      vi.unstubAllEnvs()
    })
  }

  get outboxes(): Outboxes {
    return this.#outboxes
  }

  get dir(): string {
    return this.place['dir']!
  }

  /** Starts a launch of new processes, and an aggregator. */
  start(worldSize: number): this {
    const launch = ++this.#launches
    this.ranks = Array.from({ length: worldSize }, (_, rank) => {
      const origin = { worldSize, startedAt: this.desk.now, pid: 100 * launch + rank }
      return new Sender(originOf(`${launch}${rank}`.repeat(16), rank, origin))
    })
    for (const rank of this.ranks) this.desk.join(rank)
    this.#setState('live')
    return this.serve()
  }

  /** Starts an aggregator; with `closing`, that of `rankzero sync`. */
  serve(closing = false): this {
    const { ledger, state } = this.desk
    const connect = (options: ConstructorParameters<typeof HttpClient>[0]): HttpClient => {
      const client = new HttpClient({ ...options, env: {} })
      const call = client.call.bind(client)
      client.call = (...args) => {
        this.#calls++
        return call(...args).finally(() => this.#calls--)
      }
      return client
    }
    const access = { key: { value: API_KEY }, server: this.server.url, connect, recreates: this.recreates }
    this.#backend = wandbBackend(this.place, join(this.root, 'run'), access)
    this.#outboxes = new Outboxes([this.#backend], {
      ledger,
      state,
      closing,
      commit: (body, done) => {
        this.desk.note('outbox', body)
        queueMicrotask(done)
      },
      barrier: () => Promise.resolve(),
      report: () => {},
      writeStatus: () => this.#backend.status(this.status()),
      isOnItsWay: () => false,
      expectsFiles: () => false,
    })
    this.#backend.status(this.status())
    return this
  }

  /** The aggregator dies, with whatever it has in flight. */
  async kill(): Promise<void> {
    this.#outboxes?.close()
    await this.#idle()
  }

  losePosition(): this {
    rmSync(positionPath(this.dir), { force: true })
    return this
  }

  log(rank: number, step: number, values: Record<string, number>): void {
    this.ranks[rank]!.log(values, step, { time: this.desk.now })
  }

  say(rank: number, kind: Exclude<Kind, typeof Kind.values>, body: object): void {
    this.ranks[rank]!.say(kind, body, this.desk.now)
  }

  histogram(rank: number, step: number, name: string): void {
    this.say(rank, Kind.counts, { name, step, histogram: histogramOf([step, rank]) })
  }

  /** With a step, it is an image. */
  asset(rank: number, name: string, text: string, step: number | null = null): void {
    const content = { sha256: createHash('sha256').update(text).digest('hex'), size: text.length }
    const path = contentPath(this.root, content)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
    this.say(rank, Kind.asset, { name, step, type: step === null ? 'asset' : 'image', ...content })
  }

  /** `isSettled`: waits for the writes and requests that the tick has begun. */
  async tick(ms = 3000, isSettled = true): Promise<void> {
    this.#skippedMs += ms
    this.desk.now += ms
    for (const rank of this.ranks) this.desk.take(rank).beat(rank)
    this.desk.decide()
    this.#backend.status(this.status())
    this.#outboxes.tick()
    if (isSettled) await this.#idle()
  }

  async ticks(count: number, ms?: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.tick(ms)
  }

  /** The processes exit, and the run ends. */
  async end(status = 'finished'): Promise<void> {
    for (const rank of this.ranks.splice(0)) this.desk.take(rank).end(rank)
    this.#setState('draining')
    this.desk.drain()
    this.#backend.status(this.status())
    const finishing = this.#outboxes.finish(status, 600_000).then(() => true)
    // Time passes only while nothing is at work, so that no timeout depends on the machine.
    while (!(await Promise.race([finishing, sleep(5).then(() => false)]))) {
      if (this.#calls === 0 && !isWriting() && !this.backend.fault?.includes('still')) this.#skippedMs += 250
    }
    this.#setState('ended')
    await this.kill()
  }

  async sync(status = 'finished'): Promise<void> {
    await this.serve(true).end(status)
  }

  status(): RunStatus {
    const session = {
      state: this.#state,
      status: null,
      key: 'run',
      project: 'digits',
      name: 'run',
      reason: null,
    }
    const context = {
      run: 'run',
      dir: join(this.root, 'run'),
      term: 1,
      startedAt: 10_000,
      endedAt: null,
      session: session as StatusContext['session'],
      agents: [],
      health: GOOD_HEALTH,
      outboxes: this.#outboxes.views(),
      denied: 0,
      fault: '',
    }
    return { ...statusOf(this.desk.state, context, this.desk.now), ...this.facts }
  }

  get backend(): BackendStatus {
    return this.status().backends[1]!
  }

  get notices(): string {
    return this.#outboxes.notices.map(({ line }) => line).join('\n')
  }

  audit(): ReturnType<typeof audit>['backends'][number] & { complete: boolean; problems: string[] } {
    const { backends, complete, problems } = audit(this.desk.ledger)
    return { ...backends[1]!, complete, problems }
  }

  /** The history in the run file, which is what `wandb sync` uploads. */
  fileHistory(): Lines {
    return this.#fileRecords(HISTORY)
  }

  fileSummary(): Lines[number] {
    return this.#fileRecords(SUMMARY).at(-1)!
  }

  #fileRecords(kind: number): Lines {
    const bytes = readFileSync(join(this.dir, `run-${this.place['id']}.wandb`)).subarray(LOG_HEAD.length)
    return [...new LogReader(LOG_HEAD.length).read(bytes)].flatMap(({ data }) => {
      const fields = new Message(data)
      if (fields.firstField !== kind) return []
      // Both kinds have their items in the same field.
      const record = readRecord(historyRecord(0, [fields.bytes(kind)]), 0)
      const items = record.is === 'history' ? record.items : []
      return [parseLine(objectText(items.map(({ name, json }) => [name, json])))]
    })
  }

  #setState(state: string): void {
    this.#state = state
    this.desk.note('session', { state })
  }

  /** Twice in a row, because the backend's next step may be behind a timer. */
  async #idle(): Promise<void> {
    for (let quiet = 0; quiet < 2; quiet = this.#calls === 0 && !isWriting() ? quiet + 1 : 0) await sleep(1)
  }
}
