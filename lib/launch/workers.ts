import { spawn, type ChildProcess } from 'node:child_process'
import { constants } from 'node:os'
import type { RankzeroError } from '../base/errors.ts'
import { LATE_SIGNAL_MS, STOP_GRACE_MS, STOP_POLL_MS } from './limits.ts'
import type { Console } from './console/console.ts'
import { isFailure, statusOf, type Exit, type Outcome } from './core-outcome.ts'
import { wholeScript } from './signals/core-targets.ts'
import { underNohup } from './signals/processes.ts'
import { Programs } from './signals/programs.ts'
import { say } from '../base/terminal.ts'
import { whyNotStarted } from './runnable.ts'
import { pendingTerm } from './signals/signals.ts'
import { stop, treeOf } from './signals/targets.ts'
import { isOrderlyStatus, workerLoggers } from './signals/worker-loggers.ts'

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

/**
 * Whether a worker that was asked to stop has failed instead. A trap may exit with any status, so that of a
 * script counts only if it stands for another signal.
 */
function hasCrashed({ programs }: Worker, outcome: Outcome): boolean {
  if (programs === null) return false
  const status = statusOf(outcome, constants.signals)
  const isSignal = Object.values(constants.signals).includes(status - 128)
  return programs.hasRankFailed || (!isOrderlyStatus(status) && (programs.isDirect || isSignal))
}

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
  private readonly lateTimers: NodeJS.Timeout[] = []
  private hasGroupTerm = false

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
      if (worker.told) continue
      // Also one that has left: if it has died of the same TERM, that is no reason to kill the others.
      worker.told = true
      if (worker.gone) continue
      const pid = livePid(worker)
      if (pid !== undefined) stop(pid, this.options.envOf(worker.rank), worker.programs?.targetsOf)
      // On a busy machine, a TERM to the process group can look like one to us alone.
      else if (worker.child?.signalCode === 'SIGTERM') worker.programs?.trackRank()
    }
  }

  /** TERM to everything that the workers have started, once each, also if a shell survives it. */
  terminateAll(): void {
    for (const worker of this.workers) {
      const root = livePid(worker)
      if (root === undefined) continue
      worker.told = true
      worker.programs?.track(treeOf(root))
      stop(root, this.options.envOf(worker.rank), (tree) =>
        wholeScript(tree).filter(({ pid }) => !this.terminated.has(pid) && this.terminated.add(pid)))
    }
  }

  /** The workers have received a TERM that was sent to the whole process group. */
  noteGroupTerm(): void {
    this.hasGroupTerm = true
    this.trackPrograms()
    for (const { gone, programs } of this.workers) if (!gone && !programs?.isDirect) programs?.trackRank()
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
    const programs = rank < 0 ? null : new Programs(workerLoggers(options.envOf(rank)))
    const worker: Worker = { rank, child: null, told: false, gone: false, programs }
    const failed = (error: unknown): void => {
      this.refusal = whyNotStarted(options.command, options.envOf(rank), error)
      const { message, remedy, exit } = this.refusal
      say(`${rank < 0 ? '' : `rank ${rank}: `}${message}`)
      say(`to do: ${remedy}`)
      this.left(worker, { exit, signal: null })
      this.stopOthersIfFailed(worker, { exit, signal: null })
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
      child.once('exit', (exit, signal) => {
        const exited = (): void => this.awaitPrograms(worker, { exit, signal })
        const isOrderly = isOrderlyStatus(statusOf({ exit, signal }, constants.signals))
        if (programs === null) return exited()
        this.afterTerm(isOrderly && !this.isStopping(worker) && programs.hasRankBehind(child.pid), exited)
      })
    } catch (error) {
      if (worker.child === null) this.options.console?.started(rank, null)
      setImmediate(failed, error)
    }
    return worker
  }

  private isStopping(worker: Worker): boolean {
    return worker.told || this.hasGroupTerm
  }

  /**
   * A worker can die of the group's TERM before we have handled ours, or even received it. Calls `next` when
   * ours has been handled. With `mayCome`, it first waits for one that has not arrived.
   */
  private afterTerm(mayCome: boolean, next: () => void): void {
    const term = pendingTerm()
    if (term !== null) void term.then(next)
    else if (mayCome) this.lateTimers.push(setTimeout(() => this.afterTerm(false, next), LATE_SIGNAL_MS))
    else next()
  }

  /** The rank has no deadline. The worker's other programs have STOP_GRACE_MS after its exit. */
  private awaitPrograms(worker: Worker, outcome: Outcome): void {
    const { programs, rank } = worker
    let deadline: NodeJS.Timeout | undefined
    const notice = setTimeout(() => {
      const names = programs?.saving.map(({ name, pid }) => `${name} (pid ${pid})`) ?? []
      if (names.length === 0 || this.killer !== null) return
      say(`rank ${rank}: its script has exited, but the job waits for ${names.join(', ')}, which may be `
        + 'saving a checkpoint. To kill all workers, send the signal again')
    }, STOP_GRACE_MS)
    const check = (): void => {
      if (programs === null || programs.running.length === 0) {
        clearInterval(poll)
        clearTimeout(notice)
        clearTimeout(deadline)
        this.left(worker, outcome)
      } else if (programs.saving.length > 0) {
        clearTimeout(deadline)
        deadline = undefined
      } else deadline ??= setTimeout(() => programs.kill(), STOP_GRACE_MS)
      this.stopOthersIfFailed(worker, outcome)
    }
    const poll = setInterval(check, STOP_POLL_MS)
    check()
  }

  private stopOthersIfFailed(worker: Worker, outcome: Outcome): void {
    if (this.options.onFailure !== 'stop' || this.exits.length === this.workers.length) return
    if (!isFailure(outcome)) return
    const isTerm = statusOf(outcome, constants.signals) === 128 + constants.signals.SIGTERM
    this.afterTerm(isTerm && !this.isStopping(worker), () => {
      if (this.exits.length === this.workers.length) return
      if (this.isStopping(worker) && !hasCrashed(worker, outcome)) return
      this.terminate()
      this.killLater()
    })
  }

  private left(worker: Worker, { exit, signal }: Outcome): void {
    if (worker.gone) return
    worker.gone = true
    const stopped = worker.told && worker.child?.pid !== undefined
    const one: Exit = { rank: worker.rank, pid: worker.child?.pid ?? 0, exit, signal, stopped }
    this.exits.push(one)
    this.options.onExit(one)
    if (this.exits.length < this.workers.length) return
    if (this.killer !== null) clearTimeout(this.killer)
    for (const timer of this.lateTimers) clearTimeout(timer)
    this.finish(this.exits)
  }
}
