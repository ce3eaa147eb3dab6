/**
 * Everything that depends on /proc, /sys, /dev/shm or GNU tools, none of which macOS has. What cannot
 * be read is empty. `_base/process.py` does the same for Python.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { errnoOf, RankzeroError } from './errors.ts'
import { PS_MS } from './limits.ts'
import { parseProcStat, parsePs, PS_FIELDS, type ListedProcess, type ProcStat } from './proc-stat.ts'

export const HAS_PROC = existsSync('/proc/self/status')

/** Local to the node and emptied at boot. Not TMPDIR, which may differ between the processes of a job. */
export const SHARED_MEMORY = existsSync('/dev/shm') ? '/dev/shm' : '/tmp'

/** The start time of every live process without /proc, so that comparing start times compares liveness. */
export const ANY_START = 1

/** @throws RankzeroError NOT_FOUND on Windows. */
export function refuseWindows(): void {
  if (process.platform !== 'win32') return
  throw new RankzeroError('NOT_FOUND', 'rankzero cannot run jobs or read runs on Windows', 'use it in WSL')
}

/** They imitate Node closely enough for the logger and the reader, but cannot run the daemons. */
export const OTHER_RUNTIME = process.versions['bun'] ? 'Bun' : process.versions['deno'] ? 'Deno' : null

/** @throws RankzeroError NOT_FOUND under Bun and Deno. */
export function requireNode(what: string): void {
  if (OTHER_RUNTIME === null) return
  throw new RankzeroError('NOT_FOUND', `${what} cannot run under ${OTHER_RUNTIME}`, 'run it with Node')
}

/** Defines the shell function `within SECONDS COMMAND…`. macOS has Perl, but no `timeout`. */
export const WITHIN =
  'within() { if command -v timeout >/dev/null; then timeout "$@";' +
  ' elif command -v perl >/dev/null; then perl -e \'alarm shift; exec @ARGV; exit 127\' "$@";' +
  ' else shift; "$@"; fi; }; '

export const procPath = (path: string): string => `/proc/${path}`
export const sysPath = (path: string): string => `/sys/${path}`

function orElse<T>(fallback: T, read: () => T): T {
  try {
    return read()
  } catch {
    return fallback
  }
}

export const procFile = (path: string): string => orElse('', () => readFileSync(procPath(path), 'utf8'))
export const procNames = (path: string): string[] => orElse([], () => readdirSync(procPath(path)))
export const procLink = (path: string): string => orElse('', () => readlinkSync(procPath(path)))

/** @param process A PID, `self`, or `PID/task/TID` for a thread. */
export const statOf = (process: number | string): ProcStat | null =>
  parseProcStat(procFile(`${process}/stat`))

export const bootId = (): string => procFile('sys/kernel/random/boot_id').trim()

export const namespaceInode = (kind: 'pid' | 'net' | 'uts'): number =>
  orElse(0, () => statSync(procPath(`self/ns/${kind}`)).ino)

/** Also true for a zombie, and for a process of another user. */
export function pidExists(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0)
  } catch (error) {
    return errnoOf(error) === 'EPERM'
  }
}

/** The same in all processes that have the same host name, whatever it is changed to. */
const hostScope = (): string => `${bootId()}/${namespaceInode('uts')}`

/** Null if this process follows the machine's current name. */
let pinnedHostName: string | null | undefined

/** Launchers also pass variables to other hosts and into containers, where the name does not apply. */
function inheritedHostName(): string | null {
  const [, pid, scope, name] = /^(\d+):([^:]*):(.+)$/.exec(process.env['RANKZERO_HOST_NAME'] ?? '') ?? []
  return name !== undefined && scope === hostScope() && pidExists(Number(pid)) ? name : null
}

/**
 * The name by which processes recognize their machine. A laptop's name changes with the network, so all
 * processes of a job keep the one that its first process has pinned.
 */
export function hostName(): string {
  if (pinnedHostName === undefined) pinnedHostName = inheritedHostName()
  return pinnedHostName ?? hostname()
}

/** The variable that gives `hostName()` to the children of this process. */
export const hostNameVariable = (): { RANKZERO_HOST_NAME: string } => ({
  RANKZERO_HOST_NAME: `${process.pid}:${hostScope()}:${hostName()}`,
})

/** Keeps the current `hostName()` for this process and its children. */
export function pinHostName(): void {
  pinnedHostName = hostName()
  Object.assign(process.env, hostNameVariable())
}

/** Clock ticks since boot, which tell a process from a later one with its PID. 0 if there is none. */
export function procStart(pid: number): number {
  if (!HAS_PROC) return pidExists(pid) ? ANY_START : 0
  return statOf(pid)?.start ?? 0
}

/** False for a zombie, where /proc shows that. `start`: its `procStart`, or 0 for any. */
export function isRunning(pid: number, start: number, stat = HAS_PROC ? statOf(pid) : null): boolean {
  if (!HAS_PROC) return pidExists(pid) && start <= ANY_START
  return stat !== null && !'ZX'.includes(stat.state) && (start === 0 || stat.start === start)
}

/** `isRunning` for a process that may be another user's, which /proc hides if mounted with `hidepid`. */
export const isAlive = (pid: number, start = 0): boolean =>
  isRunning(pid, start) || (HAS_PROC && statOf(pid) === null && pidExists(pid))

/** Null if it is on another host. */
export const processAlive = (one: { host: string; pid: number; procStart?: number }): boolean | null =>
  one.host === hostName() ? isAlive(one.pid, one.procStart) : null

/** Empty without /proc: `ps` does not show where an argument ends, so secrets could not be redacted. */
export const argvOf = (pid: number): string[] => procFile(`${pid}/cmdline`).split('\0').slice(0, -1)

/** All live processes, from `ps`. */
export function psProcesses(): ListedProcess[] {
  const fields = PS_FIELDS.flatMap((field) => ['-o', `${field}=`])
  const options = { encoding: 'utf8', timeout: PS_MS, maxBuffer: Infinity, env: { LC_ALL: 'C' } } as const
  const { status, stdout } = spawnSync('/bin/ps', ['-A', '-ww', ...fields], options)
  return status === 0 ? parsePs(stdout) : []
}

/** All live processes. `argv` is read on demand, because it blocks on a process that waits for a disk. */
export function listProcesses(): Pick<ListedProcess, 'pid' | 'parent' | 'name' | 'argv'>[] {
  if (!HAS_PROC) return psProcesses()
  return procNames('').flatMap((entry) => {
    const pid = Number(entry)
    const stat = pid > 0 ? statOf(pid) : null
    if (stat === null || stat.state === 'Z') return []
    return { pid, parent: stat.parent, name: stat.name, argv: () => argvOf(pid) }
  })
}
