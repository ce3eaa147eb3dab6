/**
 * Starts the agent and the aggregator as daemons: in a session of their own and re-parented, so that they
 * survive the trainer, its process group and a launcher that kills its tree.
 *
 * In: how our command line is called (`cliOf`), its arguments. Out: a started daemon and, if asked for, the
 * JSON lines it writes to descriptor 3 until it closes it. Invariants: nothing here throws because of the
 * daemon; only reading its lines keeps this process alive; a daemon never inherits the trainer's standard
 * streams. It does not wait for daemons, restart them or know what they do.
 */
import { spawn } from 'node:child_process'
import { accessSync, constants, existsSync, statSync, writeSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import type { Socket } from 'node:net'
import { withAbsolutePaths } from '../config/find.ts'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { DAEMON_MEMORY, WIDE_NODE_OPTIONS } from './limits.ts'
import { ownFile } from '../base/package.ts'
import { hostNameVariable, OTHER_RUNTIME } from '../base/platform.ts'
import { linesOf } from './pipe-lines.ts'

type Env = Readonly<Record<string, string | undefined>>

/**
 * The shell forks the daemon into its own new session and leaves, so that the daemon's parent is init (or the
 * nearest subreaper). A log that cannot be written must not keep the daemon from starting. Not niced: at 10,
 * beside 8 busy threads a core, an agent's rounds took 3 s, and the run did not end within its limit.
 */
const PREPARE = '{ true >>"$RANKZERO_DAEMON_LOG"; } 2>/dev/null || RANKZERO_DAEMON_LOG=/dev/null\n'
  + 'exec >>"$RANKZERO_DAEMON_LOG" 2>&1 </dev/null\n'
  + 'unset RANKZERO_DAEMON_LOG\n'
  + `export ${DAEMON_MEMORY}\n`
  + `for word; do [ "$word" != --wide ] || NODE_OPTIONS=${WIDE_NODE_OPTIONS}; done\n`
const DOUBLE_FORK = `${PREPARE}"$@" &\n`

/**
 * The daemon's parent until `dismissWatcher`, which reports its exit status. The command comes in a variable,
 * so that a search of the process list finds only the daemon itself.
 */
const WATCHER = 'eval "set -- $RANKZERO_DAEMON_ARGV"; unset RANKZERO_DAEMON_ARGV\n'
  + 'RANKZERO_DAEMON_WATCHER=$$ "$@"; printf "\\nrankzero-exit %d\\n" $? >&2'
const WATCHED_FORK = `${PREPARE}/bin/sh -c '${WATCHER}' rankzero 2>&4 4>&- &\n`
/** Follows the stderr of each daemon in `output`. */
export const EXIT_LINE = /\nrankzero-exit (\d+)\n/g

const quoted = (word: string): string => `'${word.replaceAll('\'', '\'\\\'\'')}'`

/** Meant for the trainer alone: options of its Node, its own loggers' marks. */
const NOT_FOR_DAEMONS = [
  'NODE_OPTIONS', 'NODE_CHANNEL_FD', 'NODE_UNIQUE_ID', 'NODE_V8_COVERAGE', 'RANKZERO_OWNER',
]

/**
 * From a supervisor to its agent: look now, not in the next round. Nothing but time is lost with it. Other
 * programs ignore this signal, so a pid that has gone to another process does no harm.
 */
export const COMMAND_OVER = 'SIGURG'

export interface SpawnOptions {
  /** Relative paths in our own variables are made absolute, since the daemon works elsewhere. */
  env: Env
  /** Default: the root directory, so that a daemon never keeps a file system busy. */
  cwd?: string
  /** Whether to give the daemon a pipe as descriptor 3 and to read JSON lines from it. */
  ready: boolean
  /** File that standard output and error are appended to; default /dev/null. */
  log?: string
  /** Descriptor of a file that takes standard error instead, and then EXIT_LINE. Ignores `--wide`. */
  output?: number | undefined
}

/** What a daemon may say on descriptor 3; unknown fields are kept. */
export interface ReadyLine {
  /** Progress of the ledger's replay (lock/replay.ts). */
  replaying?: unknown
  waiting?: unknown
  /** Another aggregator serves this meeting already. */
  taken?: boolean
  ready?: Record<string, unknown>
  error?: { code: string; message: string; remedy: string; detail?: Record<string, unknown> }
}

export interface Daemon {
  /**
   * The daemon's lines in order; ends when it closed descriptor 3 or died. Empty without `ready`. A daemon
   * that could not be started, or a line that is not JSON, is an `{ error }` line.
   */
  lines: AsyncIterable<ReadyLine>
  /** Sends it a JSON line, where it has a pipe; false when it has none, or is gone. */
  tell(line: object): boolean
}

/** How a command starts daemons: through our own program. @throws RankzeroError USAGE: it is not there. */
export function ownCli(env: Env): string[] {
  const cli = cliOf(env)
  if (cli !== null) return cli
  throw new RankzeroError('USAGE', 'the rankzero executable was not found', 'set RANKZERO_CLI to its path')
}

/** Starts `cli + args` as a daemon; returns at once. Never throws. */
export function spawnDaemon(cli: readonly string[], args: readonly string[], options: SpawnOptions): Daemon {
  const env: Record<string, string | undefined> = {
    ...withAbsolutePaths(options.env), ...hostNameVariable(), RANKZERO_DAEMON_LOG: options.log ?? '/dev/null',
  }
  for (const name of NOT_FOR_DAEMONS) delete env[name]
  const { output } = options
  const argv = [...cli, ...args]
  if (output !== undefined) env.RANKZERO_DAEMON_ARGV = argv.map(quoted).join(' ')
  const script = output === undefined ? [DOUBLE_FORK, 'rankzero', ...argv] : [WATCHED_FORK, 'rankzero']
  try {
    const child = spawn('/bin/sh', ['-c', ...script], {
      env, cwd: options.cwd ?? '/', detached: true,
      stdio: ['ignore', 'ignore', 'ignore', options.ready ? 'pipe' : 'ignore', output ?? 'ignore'],
    })
    child.unref()
    let failure: unknown = null
    child.on('error', (error) => {
      failure = error
      recordFailure(output, error)
    })
    const pipe = child.stdio[3] as Socket | null | undefined
    pipe?.unref()
    return {
      lines: pipe ? readLines(pipe, () => failure) : noLines(() => failure),
      tell: (line) => {
        if (pipe?.writable !== true) return false
        pipe.write(`${JSON.stringify(line)}\n`)
        return true
      },
    }
  } catch (error) {
    recordFailure(output, error)
    return { lines: noLines(() => error), tell: () => false }
  }
}

/** Called by a daemon that works. Ends the shell that watches it, and with it a copy of its environment. */
export function dismissWatcher(): void {
  try {
    if (process.env.RANKZERO_DAEMON_WATCHER === `${process.ppid}`) process.kill(process.ppid, 'SIGKILL')
  } catch {
    // It has gone already.
  }
}

/** Not even the shell has started. 126 is its status for a command that cannot be executed. */
function recordFailure(output: number | undefined, error: unknown): void {
  try {
    if (output !== undefined) writeSync(output, `${messageOf(error)}\nrankzero-exit 126\n`)
  } catch {
    // The wait at exit still reports what is not delivered.
  }
}

async function* readLines(pipe: Socket, failure: () => unknown): AsyncGenerator<ReadyLine> {
  // A daemon that is killed while it writes resets the pipe: that is its end, not an error of ours.
  pipe.on('error', () => pipe.destroy())
  pipe.ref()
  try {
    for await (const line of linesOf(pipe)) {
      if (line.trim() !== '') yield parseLine(line)
    }
  } finally {
    pipe.destroy()
  }
  yield* noLines(failure)
}

async function* noLines(failure: () => unknown): AsyncGenerator<ReadyLine> {
  const cause = failure()
  if (cause !== null) yield { error: notStarted(messageOf(cause)) }
}

function parseLine(line: string): ReadyLine {
  try {
    return JSON.parse(line) as ReadyLine
  } catch {
    return { error: notStarted(`unexpected output '${line.slice(0, 200)}'`) }
  }
}

function notStarted(why: string): NonNullable<ReadyLine['error']> {
  return {
    code: 'INTERNAL', message: `a daemon could not be started: ${why}`,
    remedy: 'Check /bin/sh, RANKZERO_CLI and the process limit (ulimit -u), or run rankzero doctor.',
  }
}

/**
 * How to call our command line, as argv: RANKZERO_CLI (a JSON array, or one path), else this package's own
 * file, else `rankzero` on PATH; null when there is none.
 * @throws RankzeroError USAGE when RANKZERO_CLI is a path of nothing, or a JSON array that is none.
 */
export function cliOf(env: Env, packagePath: string = ownFile('dist/cli/main.js')): string[] | null {
  const given = env.RANKZERO_CLI?.trim()
  if (given) return given.startsWith('[') ? argvOf(given) : callOf(existing(given), env)
  if (existsSync(packagePath)) return callOf(packagePath, env)
  const command = findOnPath('rankzero', env)
  return command === undefined ? null : [command]
}

const findOnPath = (name: string, env: Env): string | undefined =>
  (env.PATH ?? '').split(delimiter).filter(Boolean).map((dir) => join(dir, name)).find(isExecutable)

function nodeOf(env: Env): string {
  const node = OTHER_RUNTIME === null ? process.execPath : findOnPath('node', env)
  if (node !== undefined) return node
  throw new RankzeroError('NOT_FOUND', `under ${OTHER_RUNTIME}, the background processes need Node`,
    'Install Node, and add it to PATH.')
}

function callOf(path: string, env: Env): string[] {
  if (/\.[cm]?js$/.test(path)) return [nodeOf(env), resolve(path)]
  return [path.includes('/') ? resolve(path) : path]
}

function existing(path: string): string {
  if (!path.includes('/') || existsSync(path)) return path
  throw new RankzeroError('USAGE', `RANKZERO_CLI is '${path}': no such file`,
    'Set RANKZERO_CLI to the path of the rankzero command, or unset it.')
}

function argvOf(json: string): string[] {
  try {
    const argv: unknown = JSON.parse(json)
    if (Array.isArray(argv) && argv.length > 0 && argv.every((part) => typeof part === 'string')) return argv
  } catch {
    // Told below, together with arrays of something else.
  }
  throw new RankzeroError('USAGE', `RANKZERO_CLI is '${json.slice(0, 200)}': not a JSON array of strings`,
    'Set RANKZERO_CLI to the path of the rankzero command, or to an array such as ["node","/x/main.js"].')
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK)
    return statSync(file).isFile()
  } catch {
    return false
  }
}
