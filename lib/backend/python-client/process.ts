/** One running script of lib/python/bridges, and the requests that wait for it. */
import { spawn, type ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import type { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { messageOf } from '../../base/errors.ts'
import { ownFile } from '../../base/package.ts'
import { parseJson } from '../../base/subprocess.ts'
import type { Json } from '../core-json.ts'

export interface BridgeError {
  /**
   * `missing`: a package is not installed. `invalid`: the request can never succeed. `unsent`: no connection.
   * `unsure`: no response. `exited`: the process is gone. `failed`: anything else, usually the login.
   */
  kind: 'missing' | 'invalid' | 'unsent' | 'unsure' | 'exited' | 'failed'
  message: string
  /** The packages that would fix a `missing`, if they are known. */
  install?: string
}

export type Reply = { result: Json } | { error: BridgeError }

export class BridgeProcess {
  private readonly child: ChildProcess
  private readonly channel: Socket | undefined
  private readonly waiting = new Map<number, (reply: Reply) => void>()
  private lastId = 0
  private end: Reply | null = null

  /** Credentials go into `env`, which only this user can read. `cwd` is ignored if it is not on this node. */
  constructor(python: string, script: string, env: NodeJS.ProcessEnv, cwd = '/') {
    this.child = spawn(python, ['-B', ownFile(`lib/python/bridges/${script}`)], {
      env,
      cwd: existsSync(cwd) ? cwd : '/',
      detached: true,
      stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
    })
    this.child.on('error', (error) => this.ended(`could not be started (${messageOf(error)})`))
    this.child.on('exit', (status, signal) => this.stop(`exited with ${signal ?? `status ${status}`}`))
    // There is no socket if the spawn ran out of descriptors.
    this.channel = this.child.stdio?.[3] as Socket | undefined
    if (this.channel === undefined) return
    // A broken socket is reported by the exit.
    this.channel.on('error', () => {})
    createInterface({ input: this.channel })
      .on('error', () => {})
      .on('line', (line) => {
        const reply = parseJson<Reply & { id: number }>(line)
        if (reply === null) return
        this.waiting.get(reply.id)?.(reply)
        this.waiting.delete(reply.id)
      })
  }

  get isAlive(): boolean {
    return this.end === null
  }

  get isBusy(): boolean {
    return this.waiting.size > 0
  }

  /** Calls a method of the script's `Client`. Never rejects. */
  ask(method: string, args: Json): Promise<Reply> {
    if (this.end !== null) return Promise.resolve(this.end)
    const id = ++this.lastId
    this.channel?.write(`${JSON.stringify({ id, method, arguments: args })}\n`)
    return new Promise((resolve) => {
      this.waiting.set(id, resolve)
    })
  }

  /** Kills the process and its children. Waiting requests fail with `why`. */
  stop(why = 'was stopped'): void {
    if (this.end === null && this.child.pid !== undefined) {
      try {
        process.kill(-this.child.pid, 'SIGKILL')
      } catch {
        // It has exited already.
      }
    }
    this.ended(why)
  }

  private ended(message: string): void {
    this.end ??= { error: { kind: 'exited', message } }
    this.channel?.destroy()
    for (const resolve of this.waiting.values()) resolve(this.end)
    this.waiting.clear()
  }
}
