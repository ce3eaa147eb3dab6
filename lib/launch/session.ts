/// <reference lib="esnext.disposable" preserve="true" />
/** The launcher's side of a session. The supervisor does the work, in a subprocess (launcher-workers.ts). */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { refuseWindows } from '../base/platform.ts'
import { ownCli } from '../daemon/spawn.ts'
import type {
  Attempt,
  OpenRequest,
  ProcessExit,
  Refusal,
  Request,
  SessionOptions,
  SessionResult,
  World,
} from './session-types.ts'

/** Options of `session.env()`. */
export interface WorkerOptions {
  /** The worker's number on this node. Defaults to its rank modulo `localWorldSize`. */
  localRank?: number | undefined
  /** `host:port` of the workers' own rendezvous. Defaults to a free local port, or port 29500 of `head`. */
  rendezvous?: string | undefined
}

/** One node's part in a job, from `openSession()`. */
export interface Session {
  /** ID of the session's first run. */
  readonly id: string
  /** Its directory, which `read()` accepts. */
  readonly dir: string
  /**
   * Returns the whole environment for a worker of the present attempt.
   * @param rank Its rank among the workers of all nodes.
   * @param options Its local rank and rendezvous address.
   */
  env(rank: number, options?: WorkerOptions): NodeJS.ProcessEnv
  /**
   * Records how a worker ended.
   * @param rank Its rank.
   * @param worker Its `ChildProcess`, or the same fields.
   */
  exited(rank: number, worker: ProcessExit): void
  /**
   * Starts the next attempt, which continues the run. Call it after all workers have exited.
   * @param world Its size, if that changes.
   */
  restart(world?: World): Promise<void>
  /**
   * Ends the run, waits for its delivery and frees the key. Call it after all workers have exited.
   * @param outcome The job's `exitCode`, or the `signalCode` with which it was stopped. Defaults to the first
   *   failure of the last attempt.
   */
  end(outcome?: ProcessExit): Promise<SessionResult>
  /** Calls `end()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * Opens a run and takes the lock on its key. It changes neither signal handlers nor `process.env`.
 * @param options The size of the job, and the settings of `rankzero run`.
 * @throws RankzeroError `COLLISION` if another job holds the key, `USAGE` for a wrong option, or `TIMEOUT` if
 *   the head node has opened no session within 5 minutes.
 */
export async function openSession(options: SessionOptions = {}): Promise<Session> {
  refuseWindows()
  const supervisor = startSupervisor()
  let attempt = await supervisor.ask<Attempt>({ options, command: process.argv, pid: process.pid })
  let ending: Promise<SessionResult> | undefined
  const end: Session['end'] = ({ exitCode, signalCode } = {}) =>
    (ending ??= supervisor.ask({ type: 'end', exitCode, signalCode }))
  const checkOpen = (): void => {
    if (ending !== undefined) throw new RankzeroError('USAGE', 'the session has ended', 'open another one')
  }
  return {
    id: attempt.id,
    dir: attempt.dir,
    env(rank, worker = {}) {
      checkOpen()
      return workerEnv(attempt.env, rank, worker)
    },
    exited(rank, { pid, exitCode, signalCode, killed }) {
      supervisor.tell({ type: 'exited', rank, pid, exitCode, signalCode, killed })
    },
    async restart(world) {
      checkOpen()
      attempt = await supervisor.ask({ ...world, type: 'restart' })
    },
    end,
    [Symbol.asyncDispose]: async () => {
      await end()
    },
  }
}

function workerEnv(first: NodeJS.ProcessEnv, rank: number, options: WorkerOptions): NodeJS.ProcessEnv {
  const { localRank = rank % Number(first['LOCAL_WORLD_SIZE']), rendezvous } = options
  const env = { ...first }
  for (const [scope, value] of [
    ['', rank],
    ['LOCAL_', localRank],
  ] as const) {
    const size = Number(env[`${scope}WORLD_SIZE`])
    if (!Number.isInteger(value) || value < 0 || value >= size) {
      throw new RankzeroError(
        'USAGE',
        `${scope}RANK cannot be ${value}`,
        `pass a number from 0 to ${size - 1}`,
      )
    }
    env[`${scope}RANK`] = env[`RANKZERO_${scope}RANK`] = String(value)
  }
  if (rendezvous === undefined) return env
  const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(rendezvous) ?? []
  if (host === undefined) throw new RankzeroError('USAGE', `rendezvous is '${rendezvous}'`, 'pass host:port')
  return { ...env, MASTER_ADDR: host, MASTER_PORT: port }
}

interface Supervisor {
  tell(request: OpenRequest | Request): void
  ask<Reply extends object>(request: OpenRequest | Request): Promise<Reply>
}

/** It outlives a killed launcher, and keeps a live one from exiting only while a reply is due. */
function startSupervisor(): Supervisor {
  const [program = '', ...args] = ownCli(process.env)
  const child = spawn(program, [...args, 'session'], { stdio: ['pipe', 'pipe', 'inherit'], detached: true })
  let [failure, due] = ['has exited', 0]
  child.on('error', (error) => (failure = `cannot be started: ${messageOf(error)}`)).unref()
  const { stdin: requests, stdout: replies } = child
  assert(requests instanceof Socket && replies instanceof Socket)
  requests.on('error', () => {}).unref()
  const lines = createInterface(replies)[Symbol.asyncIterator]()
  const tell: Supervisor['tell'] = (request) => void requests.write(`${JSON.stringify(request)}\n`)
  return {
    tell,
    async ask<Reply extends object>(request: OpenRequest | Request) {
      tell(request)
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
