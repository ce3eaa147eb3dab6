/**
 * A run on two nodes, in process and on a fake clock. The code between an artifact call and its answer is
 * real. Simulated are the connections, the storing of snapshots, and the queues of uploads.
 */
import { fail } from 'node:assert'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { onTestFinished, vi } from 'vitest'
import type { Feed } from '../../lib/agent/feed.ts'
import { Questions } from '../../lib/agent/questions.ts'
import { Answers } from '../../lib/aggregator/artifacts/answers.ts'
import { Committer } from '../../lib/aggregator/commit.ts'
import { Versions } from '../../lib/aggregator/artifacts/versions.ts'
import { awaitEarlierCalls } from '../../lib/artifact/ask-head.ts'
import { digestReference } from '../../lib/artifact/core-names.ts'
import { contentPath, keep } from '../../lib/artifact/index.ts'
import { collectRemote } from '../../lib/artifact/remote/gc.ts'
import { completeVersion, offersOf, pushVersions } from '../../lib/artifact/remote/push.ts'
import { Uploader } from '../../lib/artifact/remote/uploader.ts'
import { ARTIFACTS_FOLDER } from '../../lib/base/bucket-dir.ts'
import { sleep } from '../../lib/base/clock.ts'
import { RankzeroError } from '../../lib/base/errors.ts'
import { digestsOf } from '../../lib/bucket/contents.ts'
import { fetchVersion } from '../../lib/bucket/fetch-version.ts'
import type { LedgerUploader } from '../../lib/bucket/index.ts'
import { Numbers } from '../../lib/bucket/numbers.ts'
import { fetchRegistry, withRegistry } from '../../lib/bucket/registry.ts'
import { RunStore } from '../../lib/bucket/store.ts'
import { parseRule } from '../../lib/config/core-rules.ts'
import type { Entry } from '../../lib/ledger/index.ts'
import { handleOf } from '../../lib/logger/assets/answers.ts'
import type { Artifact } from '../../lib/logger/types.ts'
import type { ArtifactSaid } from '../../lib/record/artifact.ts'
import { Kind, type Origin } from '../../lib/record/index.ts'
import type { Session } from '../../lib/session/index.ts'
import type { Notes } from '../../lib/state/types.ts'
import { RUN } from '../bucket/memory-machine.ts'
import { MemoryStore } from '../bucket/memory-store.ts'
import { scratch } from '../journal/helpers.ts'
import { Desk, MemoryLedger } from '../state/desk.ts'
import { Trainer } from '../state/resume-desk.ts'
import { said } from './kit.ts'

const TICK_MS = 500
const FOREVER_MS = 180_000
const PROJECT = 'p'

export interface Machine {
  name: string
  parent: string
  /** The error of its clock. */
  skewMs: number
  isUploading: boolean
}

export interface Process {
  machine: Machine
  trainer: Trainer
  journal: string
  calls: string[]
}

export interface Save extends Partial<Pick<ArtifactSaid, 'name' | 'step' | 'aliases' | 'sharded'>> {
  /** How long the agent takes to store the file, and then to send its list to the head node. */
  storeMs?: number
  sendMs?: number
  /** How long the record of the call takes to reach the aggregator. */
  recordMs?: number
}

export class World {
  readonly warnings: string[] = []
  ranks: [Process, Process]
  /** The bucket fails each request until then. */
  outageUntil = 0
  readonly #bucket: MemoryStore | null
  readonly #root = scratch()
  readonly #feeds = new Map<string, Feed>()
  #questions = new Questions(this.#feeds)
  #processes: Process[] = []
  #desk = new Desk()
  #aggregator: { versions: Versions; answers: Answers; committer: Committer; store: RunStore } | null = null
  #restartAt = 0
  #storingUntil = 0
  readonly #heldUntil = new Map<Trainer, number>()
  #jobs = 0
  #machines = 0
  /** What the agents have yet to do. Each task is repeated until it returns true. */
  readonly #tasks = new Set<() => boolean | Promise<boolean>>()
  /** The outbox: positions in `artifacts.complete` that it is done with. */
  readonly #sent = new Set<number>()
  #uploaded = 0

  constructor(place: 'directory' | 'bucket', skews = [0, 0]) {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] })
    onTestFinished(() => {
      this.killDaemons()
      vi.useRealTimers()
    })
    this.#bucket = place === 'bucket' ? new MemoryStore() : null
    this.ranks = this.#launch(this.machine(skews[0]), this.machine(skews[1]))
  }

  get notices(): string[] {
    return this.#aggregator?.versions.notices.map(({ line }) => line) ?? []
  }

  get lost(): string[] {
    return this.#desk.state.artifacts.view()?.lost ?? []
  }

  machine(skewMs = 0): Machine {
    const name = `node-${this.#machines++}`
    const parent = join(this.#root, this.#bucket ? `${name}/s3%3A%2F%2Fbucket` : 'runs')
    mkdirSync(parent, { recursive: true })
    return { name, parent, skewMs, isUploading: true }
  }

  /** The requests of a process that has been killed never return. */
  store({ parent } = this.machine(), isKilled = () => false): RunStore {
    const objects = new MemoryStore(this.#bucket ?? undefined, async (_, request) => {
      if (isKilled()) await new Promise(() => {})
      if (Date.now() < this.outageUntil) throw new RankzeroError('STORAGE', 'HTTP 503', 'try again')
      return request()
    })
    objects.now = () => Date.now()
    return new RunStore(this.#bucket ? parent : join(parent, 's3%3A%2F%2Funused'), {}, objects)
  }

  start(machine: Machine, rank: number, more: Partial<Origin> = {}): Process {
    const [desk, { name, skewMs }] = [this.#desk, machine]
    const follows = this.#jobs > 0 && {
      follows: { jobs: this.#jobs, processes: desk.state.roster.list.length },
    }
    const trainer = new Trainer(rank, 2, Date.now() + skewMs, {
      node: name,
      bootId: name,
      ...follows,
      ...more,
    })
    const [{ instance, origin }, journal] = [trainer, join(this.#root, `${trainer.instance}.journal`)]
    writeFileSync(journal, '')
    this.#feeds.set(instance, { instance, origin, reader: { path: journal } } as unknown as Feed)
    desk.commit(desk.state.join(origin, 1, Date.now(), { offset: -skewMs }))
    const started = { machine, trainer, journal, calls: [] }
    this.#processes.push(started)
    return started
  }

  child({ machine, trainer: { origin } }: Process): Process {
    return this.start(machine, origin.rank, { shared: true, parent: origin.instance })
  }

  /** Their successors have only the ledger and the files. */
  killDaemons(downMs = 0): void {
    this.#aggregator?.answers.close()
    this.#aggregator?.versions.close()
    this.#aggregator = null
    this.#restartAt = Date.now() + downMs
    const ledger = new MemoryLedger()
    ledger.append(this.#desk.ledger.list)
    this.#desk = new Desk(ledger)
    this.#questions.close()
    this.#questions = new Questions(this.#feeds)
  }

  endProcesses(): void {
    for (const { trainer } of this.#processes.splice(0)) this.#desk.take(trainer).end(trainer)
    this.#feeds.clear()
  }

  /** Kills the job, and starts the next one on these machines. */
  resume(head = this.machine(), other = this.machine()): void {
    this.endProcesses()
    this.killDaemons()
    this.#tasks.clear()
    this.#jobs++
    this.ranks = this.#launch(head, other)
  }

  /** Ends the job in order, and returns the versions that its ledger records. */
  async finish(): Promise<Notes['version'][]> {
    this.endProcesses()
    this.#aggregator ??= this.#openAggregator(this.ranks[0].machine)
    await this.until(this.#aggregator.versions.finish())
    await this.pass(10_000)
    return this.#desk.ledger.list.flatMap((entry) =>
      entry.type === 'note' && entry.kind === 'version' ? (entry.body as Notes['version']) : [],
    )
  }

  /** Kills the job, and starts the aggregator of `rankzero sync` on a new machine. */
  syncElsewhere(): void {
    this.endProcesses()
    this.killDaemons()
    this.#aggregator = this.#openAggregator(this.machine(), true)
  }

  /** `run.artifact()` with one file. */
  save({ machine, trainer, journal, calls }: Process, text: string, options: Save = {}): Artifact {
    const { name = 'ckpt', step = 1, storeMs = 0, sendMs = 0, recordMs = 0, ...more } = options
    const repeat = calls.filter((one) => one === `${name} ${step}`).length
    const serial = calls.push(`${name} ${step}`) - 1
    vi.advanceTimersByTime(1)
    const body = { name, type: 'model', step, call: 0, repeat, serial, path: '/ckpt', ...more }
    trainer.say(Kind.artifact, body, Date.now() + machine.skewMs)
    if (recordMs === 0) this.#desk.take(trainer)
    else this.#heldUntil.set(trainer, Date.now() + recordMs)
    // Files that are never stored show no progress.
    if (storeMs < Infinity) this.#storingUntil = Math.max(this.#storingUntil, Date.now() + storeMs)

    const file = keep(machine.parent, Buffer.from(text))
    const path = more.sharded ? `shard-${trainer.origin.rank}` : 'weights'
    const list = Buffer.from(JSON.stringify([{ path, ...file }]))
    const part = {
      of: trainer.instance,
      seq: trainer.seq,
      host: machine.name,
      list: keep(machine.parent, list),
    }
    this.#after(storeMs, () => this.#desk.note('part', part))
    if (this.#bucket && machine !== this.ranks[0].machine) {
      this.#after(storeMs + sendMs, () => {
        keep(this.ranks[0].machine.parent, list)
        this.#aggregator?.versions.retry()
      })
      const [uploader, blobs] = [this.#uploader(this.store(machine)), new Map([[file.sha256, file.size]])]
      this.#tasks.add(() => machine.isUploading && uploader.send(blobs).then(() => true, inOutage))
    }
    const link = { journal: () => journal, isRemote: () => false, keepAgent: () => {} }
    return handleOf(link, serial, (line) => this.warnings.push(line))
  }

  /** `run.use()`. Resolves to the contents of the files, joined by `+`, or to null for "no such version". */
  async use({ machine, trainer, journal }: Process, reference: string): Promise<string | null> {
    const { parent } = machine
    const wanted = {
      is: 'version',
      parent,
      reference,
      project: PROJECT,
      holder: 0,
      use: { journal },
    } as const
    const exact = this.#bucket ? await fetchVersion(this.store(machine), wanted) : reference
    const run = this.#bucket ? undefined : await follow(awaitEarlierCalls(wanted, journal))
    return withRegistry(parent, (registry) => {
      const found = exact ? registry.find(exact, PROJECT, run) : null
      if (found === null) return null
      trainer.say(Kind.artifact, { use: reference, version: `${found.name}:${found.version}` })
      const paths = digestsOf(registry.files(found)).map((sha256) => contentPath(parent, { sha256, size: 0 }))
      return paths.map((path) => readFileSync(path, 'utf8')).join('+')
    })
  }

  /** Another run of the project logs one file as `ckpt`. */
  async saveInOtherRun(text: string): Promise<void> {
    vi.advanceTimersByTime(1)
    const machine = this.machine()
    const [{ parent }, store] = [machine, this.store(machine)]
    const files = [{ path: 'weights', rank: 0, ...keep(parent, Buffer.from(text)) }]
    const version = said(files, { name: 'ckpt', run: 'other', project: PROJECT, at: Date.now() })
    if (this.#bucket) await fetchRegistry(store)
    const offers = withRegistry(parent, (registry) => offersOf(registry, [registry.commit(version)]), true)
    if (this.#bucket) await pushVersions(this.#uploader(store), offers)
  }

  /** Keeps the last version of each name, and what is in use. */
  async gc(): Promise<void> {
    const options = { rules: [parseRule('*: last 1')], graceMs: 0, who: 'test' }
    const remote = { ...options, assetsOf: [], isDry: false, runs: new Map([[RUN, true]]) }
    if (this.#bucket) await collectRemote(this.store().below(ARTIFACTS_FOLDER), remote).catch(inOutage)
    else
      withRegistry(
        this.ranks[0].machine.parent,
        (registry) => registry.gc({ ...options, lives: () => true, assets: new Set() }),
        true,
      )
  }

  /** Lets time pass until the promise settles. */
  async until<T>(promise: Promise<T>): Promise<T> {
    const progress = { isDone: false }
    void Promise.allSettled([promise]).then(() => (progress.isDone = true))
    for (const deadline = Date.now() + FOREVER_MS; !progress.isDone; await diskIdle()) {
      if (Date.now() > deadline) fail('a call blocks forever')
      await this.#tick()
      await diskIdle()
      vi.advanceTimersByTime(TICK_MS)
    }
    return promise
  }

  pass(ms: number): Promise<void> {
    return this.until(sleep(ms))
  }

  /** What each of the two ranks gets from `use()`. */
  useOnBoth(reference: string): Promise<(string | null)[]> {
    return this.until(Promise.all(this.ranks.map((rank) => this.use(rank, reference))))
  }

  #launch(head: Machine, other: Machine): [Process, Process] {
    return [this.start(head, 0), this.start(other, 1)]
  }

  #after(ms: number, work: () => unknown): void {
    const at = Date.now() + ms
    this.#tasks.add(() => Date.now() >= at && (work(), true))
  }

  #uploader(store: RunStore): Uploader {
    const uploader = new Uploader(store.below(ARTIFACTS_FOLDER), store.parent)
    uploader.onAdvance = (bytes) => void (this.#uploaded += bytes)
    return uploader
  }

  #openAggregator(machine: Machine, isSync = false) {
    const { state, ledger } = this.#desk
    const isKilled = (): boolean => this.#desk.ledger !== ledger
    const apply = (entry: Entry): void => {
      state.apply(entry)
      if (!isKilled()) answers.applied(entry)
    }
    const [store, committer] = [this.store(machine, isKilled), new Committer(ledger, apply, fail, fail)]
    const uploader = this.#bucket && ({ store, numbers: new Numbers(store, RUN) } as LedgerUploader)
    const session = { last: { project: PROJECT, key: 'k' } } as unknown as Session
    const run = { run: RUN, dir: join(machine.parent, RUN), state, committer, session, uploader, isSync }
    const uploaded = (): number => this.#uploaded
    const versions = new Versions({ ...run, uploaded, clock: Date.now, report: fail, endMs: 0 })
    const answers = new Answers(run, versions)
    return { versions, answers, committer, store }
  }

  async #tick(): Promise<void> {
    const [feeds, isConnected] = [[...this.#feeds.values()], Date.now() >= this.#restartAt]
    this.#questions.scan(feeds, () => feeds, isConnected)
    if (!isConnected) return
    const [desk, questions, head] = [this.#desk, this.#questions, this.ranks[0].machine]
    const { versions, answers, committer, store } = (this.#aggregator ??= this.#openAggregator(head))
    desk.now = Date.now()
    for (const task of this.#tasks) if (await task()) this.#tasks.delete(task)
    for (const { trainer } of this.#processes)
      if (Date.now() >= (this.#heldUntil.get(trainer) ?? 0)) desk.take(trainer)
    committer.flush()
    desk.decide()
    versions.tick()
    const isStoring = Date.now() < this.#storingUntil
    for (const machine of new Set(this.#processes.map((one) => one.machine))) {
      const own = questions.pending.filter(({ instance }) =>
        this.#processes.some((one) => one.machine === machine && one.trainer.instance === instance),
      )
      questions.onAnswers(answers.ask(own, isStoring, (late) => questions.onAnswers(late)))
    }
    if (this.#bucket && head.isUploading) await this.#sendVersions(store).catch(inOutage)
  }

  /** One per tick, the newest first. */
  async #sendVersions(store: RunStore): Promise<void> {
    await diskIdle()
    for (const [i, { name, digest }] of [...this.#desk.state.artifacts.complete.entries()].toReversed()) {
      if (this.#sent.has(i)) continue
      const [own] = withRegistry(store.parent, (registry) =>
        offersOf(registry, [registry.find(digestReference(name, digest)) ?? []].flat()),
      )
      if (await completeVersion(this.#uploader(store), digest, own)) return void this.#sent.add(i)
    }
  }
}

function inOutage(error: unknown): false {
  if (error instanceof RankzeroError && error.message.includes('HTTP 503')) return false
  throw error
}

/** The fake clock stands still during real I/O, so the speed of this machine changes no outcome. */
async function diskIdle(): Promise<void> {
  do await setImmediate()
  while (process.getActiveResourcesInfo().some((kind) => /^(FSReq|CloseReq|Immediate)/.test(kind)))
}

/** Like `blockOn` in artifact/use.ts, without blocking the thread. */
async function follow<T>(waits: Generator<number, T>): Promise<T> {
  for (;;) {
    const next = waits.next()
    if (next.done === true) return next.value
    await sleep(next.value)
  }
}
