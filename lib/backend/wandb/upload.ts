import { spawn } from 'node:child_process'
import { stripVTControlCharacters } from 'node:util'
import {
  closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync,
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
import { headerSecretsOf } from './core-headers.ts'
import { scriptOf } from './core-program.ts'
import {
  clientEnvironment, loginOf, NO_PROGRAM, programOf, reach, SERVER, type WandbAccess,
} from './login.ts'

const RUN_PAGE = /https?:\/\/\S+\/runs\/\S+/
/** `wandb sync` sets its mark also if it has given up. Refused files show only in its debug log. */
const REFUSED_LINES = 'Fatal error while uploading'
const REFUSED_FILE = /"level":"ERROR","msg":"((?:file transfer|runfiles): (?:[^"\\]|\\.)*)"/

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/**
 * Brings a run directory to W&B by W&B's own program, `wandb sync`.
 *
 * Invariants: the key is in its environment only. It has WANDB_SYNC_MS, and belongs to nobody: who waits for
 * the run need not wait for it, and it goes on when the head has left. Whoever comes next finds it at work,
 * or W&B's own mark that it is done. What it says is in `logs/sync.log` of the directory.
 */
export class Upload {
  private readonly dir: string
  private readonly file: string
  private readonly access: WandbAccess
  private readonly args: readonly string[]
  /** Where the run is, once it is all there. */
  page = ''
  private isStarted = false
  /** Why it could not be started. */
  private why = ''

  constructor({ dir = '', id, upload, corrected, entity = '' }: BackendPlace, access: WandbAccess) {
    this.dir = dir
    this.file = join(dir, `run-${id}.wandb`)
    this.access = access
    // A closed run file still names the entity that was refused.
    const moved = corrected === undefined ? [] : ['--entity', entity]
    this.args = ['sync', ...upload === 'live' ? ['--include-online'] : [], ...moved, dir]
  }

  get command(): string {
    return commandLine(['wandb', ...this.args])
  }

  /** An earlier upload got as far as the run on the server, so another one could repeat its lines. */
  get hasReachedRun(): boolean {
    const log = textOf(this.log)
    return existsSync(this.mark) || RUN_PAGE.test(log) || log.includes(REFUSED_LINES)
  }

  /** The file, as it is now, was uploaded without a refusal. */
  get isSynced(): boolean {
    if (!existsSync(this.mark) || !existsSync(this.file)) return false
    // The run may have gone on while its file was being read.
    const [, of = this.version()] = this.worker()
    return of === this.version() && this.refusal() === ''
  }

  /** What keeps the run from being delivered; ''. */
  get fault(): string {
    return this.isAtWork()
      ? 'wandb sync is still uploading in the background: run rankzero sync to wait for it' : ''
  }

  /** What became of the last upload, which is not at work any more. Null: the file needs another one. */
  result(): Outcome | null {
    if (this.isSynced) {
      this.page = RUN_PAGE.exec(textOf(this.log))?.[0] ?? ''
      return { is: 'done' }
    }
    if (!this.isStarted) return null
    this.isStarted = false
    const why = this.why || this.said(this.refusal() || textOf(this.log)) || 'exited without output'
    return { is: 'later', stuck: true, message: `wandb sync: ${why}` }
  }

  /** Starts an upload. */
  async send(made: Provenance): Promise<Outcome> {
    const { key } = this.access
    if ('why' in key) return { is: 'later', stuck: true, message: key.why }
    const program = programOf(made)
    if (program === null) return { is: 'later', stuck: true, message: NO_PROGRAM }
    // Without a login that is known here, `wandb sync` decides: it may know other ones.
    const got = 'key' in loginOf(this.access, process.env) ? await reach(this.access) : null
    if (got !== null && !isAnswer(got)) {
      return { is: 'later', message: callText(got, this.access.server ?? SERVER, 'WANDB_BASE_URL') }
    }
    this.start(program, key.value, scriptOf(made).program)
    return { is: 'wait', afterMs: WANDB_LOOK_MS }
  }

  private start(program: string, key: string, script: string): void {
    const env = {
      ...clientEnvironment(this.access, key), ...script !== '' && { WANDB_PROGRAM: script },
      WANDB_DIR: dirname(this.debugDir),
      // The file has the whole run, which this would append to what the server has.
      WANDB_RESUME: undefined,
    }
    this.isStarted = true
    this.why = ''
    try {
      mkdirSync(join(this.dir, 'logs'), { recursive: true })
      // It may be a colleague's.
      for (const path of [this.log, this.mark, this.debugDir]) rmSync(path, { recursive: true, force: true })
      const log = openSync(this.log, 'w', 0o600)
      const command = [`${WANDB_SYNC_MS / 1000}`, program, ...this.args]
      const child = spawn('/bin/sh', ['-c', `${WITHIN}within "$@"`, 'rankzero', ...command], {
        cwd: dirname(dirname(this.dir)), env, detached: true,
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

  private get mark(): string {
    return `${this.file}.synced`
  }

  /** Where `wandb sync` writes its own logs. */
  private get debugDir(): string {
    return join(this.dir, 'logs', 'wandb')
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

  isAtWork(): boolean {
    const [pid, , start = 0] = this.worker()
    const startedAt = statSync(this.workerFile, { throwIfNoEntry: false })?.mtimeMs ?? 0
    // After its timeout, the PID can only be another process's.
    return isRunning(Number(pid), Number(start)) && wallMs() - startedAt < 2 * WANDB_SYNC_MS
  }

  private version(): string {
    const { ino, size, mtimeMs } = statSync(this.file)
    return [ino, size, mtimeMs].join('-')
  }

  /** What the last upload has logged about data that it gave up on; ''. */
  private refusal(): string {
    const log = textOf(this.log)
    if (log.includes(REFUSED_LINES)) return log
    const logs = join(this.debugDir, 'logs')
    const texts = (existsSync(logs) ? readdirSync(logs) : []).map((name) => textOf(join(logs, name)))
    // A signed address is a secret.
    return REFUSED_FILE.exec(texts.join('\n'))?.[1]?.replace(/\?\S+/g, '') ?? ''
  }

  /** The end of a log, in one line, without the key. */
  private said(log: string): string {
    const login = loginOf(this.access, process.env)
    let safe = 'key' in login && login.key !== '' ? log.replaceAll(login.key, 'the key') : log
    for (const secret of headerSecretsOf(process.env)) safe = safe.replaceAll(secret, '(a header value)')
    const lines = stripVTControlCharacters(safe.slice(-WANDB_SAID_CHARS)).split(/[\r\n]+/)
    return lines.filter((line) => line.trim() !== '').join('; ')
  }
}
