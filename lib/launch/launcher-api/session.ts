/// <reference lib="esnext.disposable" preserve="true" />
/** The launcher's side of a session. The supervisor does the work, in a subprocess (launcher-workers.ts). */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { closeSync, openSync, rmSync } from 'node:fs'
import { Socket } from 'node:net'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { refuseWindows, requireNode } from '../../base/platform.ts'
import { ownCli } from '../../daemon/spawn.ts'
import type { FollowOptions } from '../../query/follow/events.ts'
import { rankEnv } from './session-env.ts'
import type {
  Attempt,
  EndReply,
  OpenRequest,
  ProcessExit,
  Refusal,
  Request,
  RunOptions,
  RunResult,
  WorkerOptions,
  SessionEvent,
  SessionFollowOptions,
  SessionOptions,
  SessionResult,
  World,
} from './session-types.ts'

/** One node's part in a job, from `openSession()`. */
export interface Session {
  /** ID of the session's first run. After `end()`, as in its result. */
  readonly id: string
  /** Its directory, which `read()` accepts. */
  readonly dir: string
  /**
   * Starts this node's workers as `rankzero run --nproc` does, and resolves when all have exited.
   * @param command The program and its arguments.
   * @param options Their directory, extra variables, and a signal that stops them.
   * @throws RankzeroError `NOT_FOUND` or `NOT_EXECUTABLE` if the command cannot start.
   */
  run(command: readonly string[], options?: RunOptions): Promise<RunResult>
  /**
   * Returns the whole environment for a worker that you start yourself.
   * @param rank Its rank among the workers of all nodes. Omit it for a command that assigns the ranks.
   * @param options Its local rank and rendezvous address.
   */
  env(rank?: number, options?: WorkerOptions): NodeJS.ProcessEnv
  /**
   * Returns only the variables that `env()` adds, for `docker run -e` or ssh.
   * @param rank As for `env()`.
   * @param options As for `env()`.
   */
  variables(rank?: number, options?: WorkerOptions): Record<string, string>
  /**
   * Records how a worker ended.
   * @param rank Its rank.
   * @param worker Its `ChildProcess`, or the result of `spawnSync()` or execa.
   */
  exited(rank: number, worker: ProcessExit): void
  /**
   * Iterates over the events of the run `id`, or of all runs, until they end. That takes a call of `end()`.
   * @param options The runs and metrics, a cursor to continue after, and an abort signal.
   */
  follow(options?: SessionFollowOptions): AsyncGenerator<SessionEvent, void>
  /** Makes `should_stop()` return true on all ranks, until the next `run()` or `restart()`. */
  requestStop(): void
  /**
   * Starts the next attempt, which continues the run. Call it after all workers have exited.
   * @param world Its size, if that changes.
   */
  restart(world?: World): Promise<void>
  /**
   * Ends the runs, waits for their delivery and frees the key. Call it after all workers have exited.
   * @param outcome The job's `exitCode`, or the `signalCode` with which it was stopped. Defaults to the first
   *   failure of the last attempt.
   */
  end(outcome?: ProcessExit): Promise<SessionResult>
  /**
   * Delivers what the runs have left pending, as `rankzero sync` does, and returns the new result.
   * @throws RankzeroError `USAGE` before `end()`.
   */
  sync(): Promise<SessionResult>
  /** Calls `end()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** Readers are a higher layer, so the entry point passes them. */
export interface Followers {
  one(dir: string, options: FollowOptions): AsyncGenerator<SessionEvent, void>
  all(runList: number, options: FollowOptions): AsyncGenerator<SessionEvent, void>
}

/** `openSession()`. */
export async function startSession(
  { signal, ...options }: SessionOptions,
  followers: Followers,
): Promise<Session> {
  refuseWindows()
  requireNode('openSession()')
  signal?.throwIfAborted()
  const supervisor = startSupervisor()
  const open = { options, command: process.argv, pid: process.pid }
  let attempt = await abortable(supervisor.ask<Attempt>(open), signal, () => supervisor.close())
  let ending: Promise<SessionResult> | undefined
  let job: unknown
  const resultOf = ({ job: newest, ...result }: EndReply): SessionResult => {
    job = newest
    if (result.id !== session.id)
      Object.assign(session, { id: result.id, dir: resolve(session.dir, '..', result.id) })
    return result
  }
  const followAll = allFollowerOf(attempt.runList, followers)
  let [isRunning, isUnused] = [false, true]
  const checkOpen = (mustBeIdle = false): void => {
    if (ending !== undefined) throw new RankzeroError('USAGE', 'the session has ended', 'open another one')
    if (mustBeIdle && isRunning) throw new RankzeroError('USAGE', 'workers are still running', 'await run()')
  }
  const session: Session = {
    id: attempt.id,
    dir: attempt.dir,
    async run(command, wanted = {}) {
      checkOpen(true)
      isRunning = true
      return runWorkers(supervisor, command, wanted).finally(() => (isRunning = false))
    },
    env(rank, worker = {}) {
      checkOpen()
      isUnused = false
      return rank === undefined ? { ...attempt.jobEnv } : rankEnv(attempt.env, rank, worker)
    },
    variables(rank, worker) {
      const env = session.env(rank, worker)
      return Object.fromEntries(
        attempt.added.flatMap((name) => (env[name] == null ? [] : [[name, env[name]]])),
      )
    },
    exited: (rank, worker) => supervisor.send({ ...exitOf(worker), type: 'exited', rank }),
    follow: (wanted = {}) => (wanted.allRuns ? followAll(wanted) : followers.one(session.dir, wanted)),
    requestStop: () => supervisor.send({ type: 'request-stop' }),
    async restart(world) {
      checkOpen(true)
      attempt = await supervisor.ask({ ...world, type: 'restart' })
    },
    end: (outcome = {}) =>
      (ending ??= supervisor.ask<EndReply>({ ...exitOf(outcome), type: 'end', isUnused }).then(resultOf)),
    async sync() {
      if (ending === undefined)
        throw new RankzeroError('USAGE', 'the session is still open', 'call end() first')
      await ending
      return resultOf(await startSupervisor().ask<EndReply>({ ...open, sync: job }))
    },
    [Symbol.asyncDispose]: async () => {
      await session.end()
    },
  }
  return session
}

async function runWorkers(
  supervisor: Supervisor,
  command: readonly string[],
  { cwd = '.', env = {}, signal }: RunOptions,
): Promise<RunResult> {
  signal?.throwIfAborted()
  const entries = Object.entries(env).map(([name, value]) => [name, value ?? null] as const)
  const request = { type: 'run', command, cwd: resolve(cwd), env: Object.fromEntries(entries) } as const
  const dismiss = supervisor.forwardInterrupts()
  const stop = (): void => supervisor.send({ type: 'stop' })
  return abortable(supervisor.ask<RunResult>(request), signal, stop).finally(dismiss)
}

/** A session can be followed after its end, so its list stays open as long as it is reachable. */
const openLists = new FinalizationRegistry<number>(closeSync)

function allFollowerOf(path: string | undefined, followers: Followers): Session['follow'] {
  const list = path === undefined ? undefined : { fd: openSync(path, 'r') }
  if (path !== undefined) rmSync(path)
  if (list !== undefined) openLists.register(list, list.fd)
  return async function* (wanted = {}) {
    if (list === undefined) {
      throw new RankzeroError('USAGE', 'the session has no list of its runs', 'follow each with read()')
    }
    yield* followers.all(list.fd, wanted)
  }
}

/** On an abort, calls `stop`, waits for the work to end, and rejects with the reason. */
async function abortable<T>(work: Promise<T>, signal: AbortSignal | undefined, stop: () => void): Promise<T> {
  signal?.addEventListener('abort', stop)
  await work.catch(() => {})
  signal?.removeEventListener('abort', stop)
  signal?.throwIfAborted()
  return work
}

/** As a shell reports a command that it cannot start. */
const NOT_STARTED = 127

function exitOf(worker: ProcessExit): ProcessExit {
  const { pid, killed, status, signal, error, failed, isCanceled } = worker as ProcessExit &
    Record<string, unknown>
  const signalCode = worker.signalCode ?? (typeof signal === 'string' ? signal : null)
  const code = typeof status === 'number' ? status : (error ?? failed) && !signalCode ? NOT_STARTED : null
  return { pid, exitCode: worker.exitCode ?? code, signalCode, killed: killed ?? isCanceled === true }
}

/** Stays in the launcher's process group, which the supervisor and its workers have left. */
const FORWARD_INTERRUPTS =
  'trap "kill -INT -$0; again=1" INT; while again=; read -r _; [ "$again" ]; do :; done'

interface Supervisor {
  send(request: OpenRequest | Request): void
  ask<Reply extends object>(request: OpenRequest | Request): Promise<Reply>
  /** Passes Ctrl-C on to the workers, without a handler in this process, until the result is called. */
  forwardInterrupts(): () => void
  close(): void
}

/** It outlives a killed launcher, and keeps a live one from exiting only while a reply is due. */
function startSupervisor(): Supervisor {
  const [program = '', ...args] = ownCli(process.env)
  const child = spawn(program, [...args, 'session', '3'], {
    stdio: ['pipe', 'inherit', 'inherit', 'pipe'],
    detached: true,
  })
  let [failure, due] = ['has exited', 0]
  child.on('error', (error) => (failure = `cannot be started: ${messageOf(error)}`)).unref()
  const [requests, , , replies] = child.stdio
  assert(requests instanceof Socket && replies instanceof Socket)
  requests.on('error', () => {}).unref()
  const lines = createInterface(replies)[Symbol.asyncIterator]()
  const send: Supervisor['send'] = (request) => void requests.write(`${JSON.stringify(request)}\n`)
  return {
    send,
    close: () => void requests.end(),
    forwardInterrupts() {
      const shell = spawn('/bin/sh', ['-c', FORWARD_INTERRUPTS, `${child.pid}`], {
        stdio: ['pipe', 'ignore', 'ignore'],
      })
      shell.on('error', () => {})
      return () => void shell.stdin.destroy()
    },
    async ask<Reply extends object>(request: OpenRequest | Request) {
      send(request)
      if (due++ === 0) replies.ref()
      const line = await lines.next()
      if (--due === 0) replies.unref()
      if (line.done === true) {
        const remedy = 'see stderr; rankzero sync --all delivers what the workers have logged'
        throw new RankzeroError('INTERNAL', `the session's supervisor ${failure}`, remedy)
      }
      const reply = JSON.parse(line.value) as Reply | Refusal
      if (!('error' in reply)) return reply
      const { code, message, remedy, detail } = reply.error
      throw new RankzeroError(code, message, remedy, { detail })
    },
  }
}
