/** One `session.run()`: the workers of `rankzero run --nproc`, for a launcher. */
import { randomUUID } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { hostName } from '../../base/platform.ts'
import { END_POLL_MS } from '../../delivery/limits.ts'
import { isInMemory, shmDir } from '../../journal/index.ts'
import { removeFile } from '../../journal/process.ts'
import { Console } from '../console/console.ts'
import { isFailure, type Exit } from '../core-outcome.ts'
import type { SuperviseOptions, Supervision } from '../options.ts'
import { EXCEPTION_WAIT_MS, INTERRUPT_WAIT_MS } from '../limits.ts'
import { whyNotRunnable } from '../runnable.ts'
import type { RunRequest, RunResult, WorkerFailure } from './session-types.ts'
import { Workers } from '../workers.ts'

export interface LaunchOptions extends Pick<SuperviseOptions, 'console' | 'onFailure'> {
  request: RunRequest
  /** Of each worker of this node. */
  envs: NodeJS.ProcessEnv[]
}

export class SessionLaunch {
  readonly exits: Exit[] = []
  readonly #job: Supervision
  #workers: Workers | undefined
  #isStopped = false
  #isOver = false

  constructor(job: Supervision) {
    this.#job = job
  }

  /** @throws RankzeroError USAGE, NOT_FOUND or NOT_EXECUTABLE if the command cannot start. */
  async run({
    request: { command, cwd },
    envs,
    console: mode,
    onFailure,
  }: LaunchOptions): Promise<Omit<RunResult, 'runs'>> {
    const [job, [env = {}]] = [this.#job, envs]
    checkCommand(command, cwd, env)
    const isInLedger = env['RANKZERO_CAPTURE'] === '1'
    const console =
      mode === 'raw' ? null : new Console(mode, envs.length, await job.consoleDir(), job.cli, isInLedger)
    const [onExit, signals] = [this.#recorder(envs), job.signals()]
    // A worker creates it when `should_stop()` returns true. The run's status cannot replace it: it lags,
    // needs the aggregator, and knows neither the launch nor a rank without `init()`.
    const stoppedFile = scratchFileOf(env, 'stopped')
    const envOf = (local: number): NodeJS.ProcessEnv => ({
      ...envs[local],
      RANKZERO_STOPPED_FILE: stoppedFile,
    })
    this.#workers = new Workers({
      command,
      cwd,
      nproc: envs.length,
      envOf,
      onFailure,
      console,
      onExit,
      stdin: 'ignore',
    })
    job.adopt(this.#workers)
    if (this.#isStopped) this.#terminate()
    await this.#workers.done
    this.#isOver = true
    const hasStoppedItself = existsSync(stoppedFile)
    removeFile(stoppedFile)
    await console?.finish()
    if (this.#workers.refusal !== null) throw this.#workers.refusal
    const failed = this.exits.filter((one) => isFailure(one) && !one.stopped)
    const failures = await describe(failed, job)
    return { failures, stopped: hasStoppedItself || this.#isStopped || job.signals() > signals }
  }

  /** @param mayBeInterrupted Ctrl-C may have reached the workers too, and a second signal would kill them. */
  async stop(mayBeInterrupted: boolean): Promise<void> {
    if (mayBeInterrupted) await sleep(INTERRUPT_WAIT_MS)
    if (this.#isOver || this.#isStopped) return
    this.#isStopped = true
    if (mayBeInterrupted && this.#job.signals() > 0) return this.#workers?.killLater()
    this.#job.stopped('SIGTERM')
    this.#terminate()
  }

  #terminate(): void {
    this.#workers?.terminate()
    this.#workers?.killLater()
  }

  #recorder(envs: LaunchOptions['envs']): (local: Exit) => void {
    return (local) => {
      const exit = { ...local, rank: Number(envs[local.rank]?.['RANKZERO_RANK']) }
      this.exits.push(exit)
      this.#job.exited(exit)
    }
  }
}

export function scratchFileOf(env: NodeJS.ProcessEnv, extension: string): string {
  const shm = shmDir(env)
  // A container's /tmp is often read-only, and a disk may hang.
  return join(isInMemory(shm) && existsSync(shm) ? shm : tmpdir(), `${randomUUID()}.${extension}`)
}

function checkCommand(command: readonly string[], cwd: string, env: NodeJS.ProcessEnv): void {
  if (!Array.isArray(command) || !command.every((word) => typeof word === 'string'))
    throw new RankzeroError('USAGE', 'the command is not a list of strings', "pass ['python3', 'train.py']")
  if (statSync(cwd, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new RankzeroError(
      'USAGE',
      `cannot start the workers in ${cwd}`,
      'pass an existing directory as cwd',
    )
  const [file = '', ...args] = command as readonly string[]
  const PATH = env['PATH']
    ?.split(':')
    .map((dir) => resolve(cwd, dir))
    .join(':')
  const missing = whyNotRunnable([file.includes('/') ? resolve(cwd, file) : file, ...args], { ...env, PATH })
  if (missing !== null) throw missing
}

/** Exceptions reach the run's status shortly after the exit. */
async function describe(failed: readonly Exit[], job: Supervision): Promise<WorkerFailure[]> {
  for (const until = monotonicMs() + EXCEPTION_WAIT_MS; failed.length > 0; await sleep(END_POLL_MS)) {
    const known = (await job.failures()).filter(({ host }) => host === hostName())
    const all = failed.map(({ rank, pid, exit: exitCode, signal: signalCode }) => {
      const exception = known.findLast((one) => one.pid === pid && one.rank === rank)?.error ?? null
      return { rank, pid, exitCode, signalCode, exception }
    })
    // Python and Node exit with 1 after an exception.
    if (all[0]?.exitCode !== 1 || all[0].exception !== null || monotonicMs() >= until) return all
  }
  return []
}
