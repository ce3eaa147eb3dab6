import { spawn } from 'node:child_process'
import {
  closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, statSync, writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { wallMs } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { isRunning, procStart, WITHIN } from '../../base/platform.ts'
import { isAnswer } from '../../http/core-answer.ts'
import { WANDB_LOOK_MS, WANDB_SAID_CHARS, WANDB_SYNC_MS } from './limits.ts'
import { commandLine } from '../../record/command-line.ts'
import type { Provenance } from '../../record/provenance.ts'
import { callText } from '../core-outcome.ts'
import type { BackendPlace, Outcome } from '../port.ts'
import {
  loginOf, NO_PROGRAM, programOf, reach, SERVER, TOKEN_FILE, whyOffline, type WandbAccess,
} from './login.ts'
import { pathIn } from './stored.ts'

/**
 * Brings a run directory to W&B by W&B's own program, `wandb sync`.
 *
 * Invariants: the key is in its environment only. It has WANDB_SYNC_MS, and belongs to nobody: who waits for
 * the run need not wait for it, and it goes on when the head has left. Whoever comes next finds it at work,
 * or W&B's own mark that it is done. What it says is in `logs/sync.log` of the directory.
 */
export class Upload {
  warning = ''
  private readonly dir: string
  private readonly file: string
  private readonly access: WandbAccess
  private page = ''
  private isStarted = false
  /** Why it could not be started. */
  private why = ''

  constructor({ dir = '', id }: BackendPlace, access: WandbAccess) {
    this.dir = dir
    this.file = join(dir, `run-${id}.wandb`)
    this.access = access
  }

  /** Where the run is there; before it is, the command that brings it. */
  get link(): string {
    return this.page || commandLine(['wandb', 'sync', this.dir])
  }

  /** What keeps the run from being delivered; ''. */
  get fault(): string {
    return this.isAtWork()
      ? 'wandb sync is still uploading in the background: run rankzero sync to wait for it' : ''
  }

  /** To be asked again while it is at work. Only offline mode is done without an upload. */
  async send(made: Provenance): Promise<Outcome> {
    if (this.isAtWork()) return { is: 'wait', afterMs: WANDB_LOOK_MS }
    const mark = `${this.file}.synced`
    const [, of = this.version()] = this.worker()
    // The run went on while its file was being read.
    if (of !== this.version()) rmSync(mark, { force: true })
    if (existsSync(mark)) {
      this.page = /https?:\/\/\S+\/runs\/\S+/.exec(this.said())?.[0] ?? ''
      return { is: 'done' }
    }
    if (this.isStarted) {
      this.isStarted = false
      const why = this.why || this.said() || 'exited without output'
      return { is: 'later', stuck: true, message: `wandb sync: ${why}` }
    }
    const offline = whyOffline(process.env)
    if (offline !== '') {
      this.warning = `the run was not uploaded, because ${offline}; upload it with: ${this.link}`
      return { is: 'done' }
    }
    const { key } = this.access
    if ('why' in key) return { is: 'later', stuck: true, message: key.why }
    const program = programOf(made)
    if (program === null) return { is: 'later', stuck: true, message: NO_PROGRAM }
    // Without a login that is known here, `wandb sync` decides: it may know other ones.
    const got = 'key' in loginOf(this.access, process.env) ? await reach(this.access) : null
    if (got !== null && !isAnswer(got)) {
      return { is: 'later', message: callText(got, this.access.server ?? SERVER, 'WANDB_BASE_URL') }
    }
    this.start(program, key.value)
    return { is: 'wait', afterMs: WANDB_LOOK_MS }
  }

  private start(program: string, key: string): void {
    const { server } = this.access
    const login: NodeJS.ProcessEnv = {
      ...key !== '' && { WANDB_API_KEY: key }, ...server && { WANDB_BASE_URL: server },
    }
    // It works in another directory than the job.
    for (const name of [TOKEN_FILE, 'NETRC', 'WANDB_CONFIG_DIR', 'WANDB_CREDENTIALS_FILE']) {
      if (process.env[name]) login[name] = pathIn(process.env, process.env[name])
    }
    // An empty variable counts as unset here, but fails wandb's validation.
    const kept = Object.entries(process.env).filter(([name, value]) => value || !name.startsWith('WANDB_'))
    this.isStarted = true
    this.why = ''
    try {
      mkdirSync(join(this.dir, 'logs'), { recursive: true })
      // It may be a colleague's.
      rmSync(this.log, { force: true })
      const log = openSync(this.log, 'w', 0o600)
      // It writes a log of its own into the folder `wandb` of where it works.
      const command = [`${WANDB_SYNC_MS / 1000}`, program, 'sync', this.dir]
      const child = spawn('/bin/sh', ['-c', `${WITHIN}within "$@"`, 'rankzero', ...command], {
        cwd: dirname(dirname(this.dir)), env: { ...Object.fromEntries(kept), ...login }, detached: true,
        stdio: ['ignore', log, log],
      })
      closeSync(log)
      child.on('error', (error) => { this.why = messageOf(error) })
      child.unref()
      writeFileSync(this.workerFile, `${child.pid ?? ''} ${this.version()} ${procStart(child.pid ?? 0)}`)
    } catch (error) {
      this.why = messageOf(error)
    }
  }

  private get log(): string {
    return join(this.dir, 'logs', 'sync.log')
  }

  private get workerFile(): string {
    return join(this.dir, 'logs', 'sync.pid')
  }

  /** Who was started last, by us or by an earlier head, and for which version of the file. */
  private worker(): [pid?: string, version?: string, start?: string] {
    try {
      return readFileSync(this.workerFile, 'utf8').split(' ') as [string, string]
    } catch {
      return []
    }
  }

  private isAtWork(): boolean {
    const [pid, , start = 0] = this.worker()
    const startedAt = statSync(this.workerFile, { throwIfNoEntry: false })?.mtimeMs ?? 0
    // After its timeout, the PID can only be another process's.
    return isRunning(Number(pid), Number(start)) && wallMs() - startedAt < 2 * WANDB_SYNC_MS
  }

  private version(): string {
    const { ino, size, mtimeMs } = statSync(this.file)
    return [ino, size, mtimeMs].join('-')
  }

  /** Its last words, in one line, without the key. */
  private said(): string {
    try {
      const login = loginOf(this.access, process.env)
      const text = readFileSync(this.log, 'utf8').slice(-WANDB_SAID_CHARS)
      const safe = 'key' in login && login.key !== '' ? text.replaceAll(login.key, 'the key') : text
      const lines = safe.replace(/\x1b\[[\d;]*m/g, '').split(/[\r\n]+/)
      return lines.filter((line) => line.trim() !== '').join('; ')
    } catch {
      return ''
    }
  }
}
