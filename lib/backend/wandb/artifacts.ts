/** Brings the versions that a script has logged through wandb to W&B, with the installed wandb package. */
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { contentPath } from '../../artifact/index.ts'
import { monotonicMs } from '../../base/clock.ts'
import { SentBytes, type Attempt } from '../../http/sent-bytes.ts'
import { orEnd } from '../../http/way.ts'
import type { Outcome } from '../port.ts'
import { Bridge, type ClientKind } from '../python-client/bridge.ts'
import { outsideJob, without } from '../python-client/core-environment.ts'
import { Job } from '../python-client/job.ts'
import type { Reply } from '../python-client/process.ts'
import { refreshed, type StoredVersion, type VersionSink } from '../version-writer.ts'
import { WANDB_HASH_BYTES_PER_MS, WANDB_LOOK_MS, WANDB_RESPONSE_MS } from './limits.ts'
import { clientEnvironment, loginOf, type WandbAccess } from './login.ts'
import type { WandbRun } from './run.ts'

const CLIENT: ClientKind = { tracker: 'W&B', script: 'wandb_bridge.py', package: 'wandb' }
/** They are about the script's own run. */
const OF_SCRIPT = /^WANDB_(SERVICE|MODE|RUN_ID|RESUME|RESUME_FROM|FORK_FROM|SWEEP_ID|LAUNCH)$/

export class WandbArtifacts implements VersionSink {
  /** W&B numbers versions as they are committed, and gives the last one the alias `latest`. */
  readonly keepsOrder = true
  readonly job = new Job()
  readonly #run: WandbRun
  readonly #access: WandbAccess
  readonly #parent: string
  readonly #bridge: Bridge
  readonly #sent = new SentBytes()
  /** wandb reads all files before it sends a byte, and reports no progress meanwhile. */
  #hashesUntil = -Infinity

  /**
   * @param dir The W&B folder of the run.
   * @param parent The directory above that of the run, which has the store.
   */
  constructor(run: WandbRun, access: WandbAccess, dir: string, parent: string) {
    this.#run = run
    this.#access = access
    this.#parent = parent
    const env = async (): Promise<NodeJS.ProcessEnv> => this.#environment(resolve(dir, 'logs', 'artifacts'))
    const subject = 'uploading artifacts'
    this.#bridge = new Bridge({ kind: CLIENT, subject, python: null, env, job: this.job })
  }

  get sentBytes(): number {
    return this.#sent.total
  }

  get isStarting(): boolean {
    return this.job.startingClients > 0 || monotonicMs() < this.#hashesUntil
  }

  open = async (): Promise<Outcome> => ({ is: 'done' })

  /** The run may have ended with a tag for the versions that it lacked. */
  finish = (): Promise<Outcome> => this.#run.client?.updateMissingFiles() ?? Promise.resolve({ is: 'done' })

  /** A run that is uploaded at its end must exist before its artifacts. Metrics wait for no installation. */
  holdsEnd = (isStuck: boolean): boolean => this.#run.client !== null && !isStuck

  async send({ version, files }: StoredVersion, signal: AbortSignal): Promise<Outcome> {
    const path = await this.#run.path()
    if ('is' in path) return path
    const failure = await orEnd(signal, this.#bridge.ready())
    if (failure !== null) return { is: 'later', message: failure.message, stuck: true }

    const parent = this.#parent
    const sources = files.map(({ uri, size, sha256, ...file }) =>
      uri === undefined && size !== null && sha256 !== null
        ? { ...file, size, source: resolve(contentPath(parent, { size, sha256 })) }
        : { ...file, size, uri },
    )
    const request = { path, version: await refreshed(parent, version), files: sources }
    const attempt = this.#sent.begin(version.digest, version.bytes, WANDB_RESPONSE_MS)
    this.#hashesUntil = monotonicMs() + version.bytes / WANDB_HASH_BYTES_PER_MS
    const before = await this.#progress(signal)
    const watch = setInterval(() => void this.#follow(attempt, before, signal), WANDB_LOOK_MS)
    const reply = await this.#bridge.ask('upload', request, signal)
    clearInterval(watch)
    this.#hashesUntil = -Infinity
    attempt.end('result' in reply)
    return this.#outcomeOf(reply)
  }

  close(): void {
    this.#bridge.close()
  }

  /** The bytes that the client's process has sent. */
  async #progress(signal: AbortSignal): Promise<number> {
    const reply = await this.#bridge.ask('progress', {}, signal)
    return 'result' in reply ? Number(reply.result['sent']) : 0
  }

  async #follow(attempt: Attempt, before: number, signal: AbortSignal): Promise<void> {
    const sent = (await this.#progress(signal)) - before
    if (sent <= 0) return
    this.#hashesUntil = -Infinity
    attempt.reach(sent)
  }

  #outcomeOf(reply: Reply): Outcome {
    if ('result' in reply) return { is: 'done' }
    const { message, stuck } = this.#bridge.failureOf(reply.error)
    if (reply.error.kind === 'invalid') return { is: 'refused', message: reply.error.message }
    return { is: 'later', message, ...(stuck && { stuck }) }
  }

  /** @param dir For wandb's logs and temporary files. */
  #environment(dir: string): NodeJS.ProcessEnv {
    mkdirSync(dir, { recursive: true })
    const login = loginOf(this.#access, process.env)
    return {
      ...without(outsideJob(clientEnvironment(this.#access, 'key' in login ? login.key : '')), OF_SCRIPT),
      WANDB_DIR: dir,
      WANDB_DATA_DIR: dir,
      WANDB_CACHE_DIR: join(dir, 'cache'),
      WANDB_ERROR_REPORTING: 'false',
    }
  }
}
