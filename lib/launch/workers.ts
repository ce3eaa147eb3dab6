import { spawn, type ChildProcess } from 'node:child_process'
import type { RankzeroError } from '../base/errors.ts'
import { STOP_GRACE_MS, STOP_POLL_MS } from './limits.ts'
import type { Console } from './console/console.ts'
import { isFailure, type Exit } from './core-outcome.ts'
import { wholeScript } from './signals/core-targets.ts'
import { underNohup } from './signals/processes.ts'
import { Programs } from './signals/programs.ts'
import { say } from '../base/terminal.ts'
import { whyNotStarted } from './runnable.ts'
import { stop, treeOf } from './signals/targets.ts'

export interface WorkersOptions {
  command: readonly string[]
  /** Null: COMMAND once, as if we were not there. */
  nproc: number | null
  envOf: (rank: number) => NodeJS.ProcessEnv
  cwd?: string
  /** That of a session's supervisor has the launcher's requests. */
  stdin?: 'ignore'
  onFailure: 'stop' | 'continue'
  /** Shows what they print; null: they have our terminal. */
  console: Console | null
  onExit: (exit: Exit) => void
}

interface Worker {
  rank: number
  /** Null: the system refused at once (E2BIG). */
  child: ChildProcess | null
  /** We sent it a signal. */
  told: boolean
  gone: boolean
  /** Null for COMMAND without --nproc, whose traps decide what becomes of its programs. */
  programs: Programs | null
}

/** Undefined once it has exited, when its PID may be another process's. */
const livePid = ({ child }: Worker): number | undefined =>
  child?.exitCode === null && child.signalCode === null ? child.pid : undefined

/** Node gives children the default SIGHUP back, which would undo `nohup rankzero run …`. */
const KEEP_NOHUP = ['/bin/sh', '-c', 'trap "" HUP; exec "$@"', 'rankzero']

/**
 * The processes of COMMAND. They stay in our process group and session: a terminal's Ctrl-C reaches them
 * without us, and nothing of them is left behind when the group is killed. A worker has left when it has
 * exited, whoever still holds its pipes. One that is being stopped also waits for its programs.
 */
export class Workers {
  /** All exits in time order, when the last one is gone. */
  readonly done: Promise<Exit[]>
  /** Why a worker could not be started. */
  refusal: RankzeroError | null = null
  private readonly options: WorkersOptions
  private readonly argv: readonly string[]
  private readonly workers: Worker[] = []
  private readonly exits: Exit[] = []
  private readonly terminated = new Set<number>()
  private finish: (exits: Exit[]) => void = () => {}
  private killer: NodeJS.Timeout | null = null

  constructor(options: WorkersOptions) {
    this.options = options
    this.argv = underNohup() ? [...KEEP_NOHUP, ...options.command] : options.command
    this.done = new Promise((resolve) => {
      this.finish = resolve
    })
    const ranks = options.nproc === null ? [-1] : Array.from({ length: options.nproc }, (_, rank) => rank)
    for (const rank of ranks) this.workers.push(this.start(rank))
  }

  /** TERM to everyone who lives and was not told before: a second one is a kill for torchrun. */
  terminate(): void {
    for (const worker of this.workers) {
      if (worker.gone || worker.told) continue
      worker.told = true
      const pid = livePid(worker)
      if (pid !== undefined) stop(pid, this.options.envOf(worker.rank), worker.programs?.targetsOf)
    }
  }

  /** TERM to everything that the workers have started, once each, also if a shell survives it. */
  terminateAll(): void {
    for (const worker of this.workers) {
      const root = livePid(worker)
      if (root === undefined) continue
      worker.told = true
      stop(root, this.options.envOf(worker.rank), (tree) =>
        wholeScript(tree).filter(({ pid }) => !this.terminated.has(pid) && this.terminated.add(pid)))
    }
  }

  /** Sends a signal that does not end the job, such as SIGUSR1, to every worker. */
  forward(signal: NodeJS.Signals): void {
    for (const worker of this.workers) if (!worker.gone) worker.child?.kill(signal)
  }

  /** After STOP_GRACE_MS. Only for workers that we started as a launcher; COMMAND itself is never killed. */
  killLater(): void {
    if (this.options.nproc === null || this.killer !== null) return
    this.trackPrograms()
    this.killer = setTimeout(() => {
      this.trackPrograms()
      for (const worker of this.workers) {
        if (worker.gone) continue
        worker.told = true
        worker.child?.kill('SIGKILL')
        worker.programs?.kill()
      }
    }, STOP_GRACE_MS)
  }

  private trackPrograms(): void {
    for (const worker of this.workers) {
      const pid = livePid(worker)
      if (pid !== undefined) worker.programs?.track(treeOf(pid))
    }
  }

  private start(rank: number): Worker {
    const { options } = this
    const [file = '', ...args] = this.argv
    const programs = rank < 0 ? null : new Programs()
    const worker: Worker = { rank, child: null, told: false, gone: false, programs }
    const failed = (error: unknown): void => {
      this.refusal = whyNotStarted(options.command, options.envOf(rank), error)
      const { message, remedy, exit } = this.refusal
      say(`${rank < 0 ? '' : `rank ${rank}: `}${message}`)
      say(`to do: ${remedy}`)
      this.left(worker, exit, null)
    }
    try {
      const { console, cwd, stdin = 'inherit' } = this.options
      const env = this.options.envOf(rank)
      const child = worker.child = spawn(file, args, {
        env: console?.env(env) ?? env, cwd, stdio: [stdin, ...console?.outputs(rank) ?? [1, 2]],
      })
      console?.started(rank, child)
      // Also emitted when a signal could not be sent; only a child without a pid never started.
      child.on('error', (error) => {
        if (child.pid === undefined) failed(error)
      })
      child.once('exit', (code, signal) => this.awaitPrograms(worker, () => this.left(worker, code, signal)))
    } catch (error) {
      if (worker.child === null) this.options.console?.started(rank, null)
      setImmediate(failed, error)
    }
    return worker
  }

  private awaitPrograms({ programs }: Worker, then: () => void): void {
    if (programs === null || programs.running.length === 0) return then()
    // Nothing else would end a program to which a trap has not forwarded the signal.
    if (!programs.areSignaled) this.killLater()
    const timer = setInterval(() => {
      if (programs.running.length > 0) return
      clearInterval(timer)
      then()
    }, STOP_POLL_MS)
  }

  private left(worker: Worker, exit: number | null, signal: string | null): void {
    if (worker.gone) return
    worker.gone = true
    const stopped = worker.told && worker.child?.pid !== undefined
    const one: Exit = { rank: worker.rank, pid: worker.child?.pid ?? 0, exit, signal, stopped }
    this.exits.push(one)
    this.options.onExit(one)
    if (isFailure(one) && this.options.onFailure === 'stop') {
      this.terminate()
      this.killLater()
    }
    if (this.exits.length < this.workers.length) return
    if (this.killer !== null) clearTimeout(this.killer)
    this.finish(this.exits)
  }
}
