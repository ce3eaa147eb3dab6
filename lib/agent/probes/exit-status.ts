/**
 * How a probed process ended, from the kernel or from its launcher. Only that tells an out-of-memory kill
 * from the SIGTERM that the other ranks then receive.
 */
import { closeSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { readOwn } from '../../base/files.ts'
import { native } from '../../base/native.ts'
import { procStart } from '../../journal/process.ts'
import type { ProcessFacts } from '../../record/diagnosis.ts'
import { fromPidfd, fromZombie } from '../deaths.ts'
import { DEATH_INFO_WAIT_MS } from '../limits.ts'
import { LAUNCHER_STATUS_BYTES_MAX, LAUNCHER_STATUS_WAIT_MS } from './limits.ts'

type ExitStatus = Pick<ProcessFacts, 'exit' | 'signal'>

interface Watched {
  pid: number
  procStart: number
  /** -1: none could be opened. */
  pidfd: number
  deadSince?: number
}

/** By the directory of the probe. A process may log to many runs in turn, and needs only one descriptor. */
const watched = new Map<string, Watched>()

/** @param pid Of a live process, in the agent's PID namespace. */
export function watchExit(directory: string, pid: number): void {
  if (watched.has(directory)) return
  for (const other of watched.keys()) if (!existsSync(other)) forget(other)
  watched.set(directory, { pid, procStart: procStart(pid), pidfd: native.pidfdOpen(pid) })
}

/**
 * Of a dead process. Empty if unknown; null while it may yet become known.
 *
 * @param hasExited Its exit handlers have run, so it was not killed.
 */
export function exitStatus(directory: string, now: number, hasExited: boolean): ExitStatus | null {
  const process = watched.get(directory)
  if (process === undefined) return fromLauncher(directory) ?? {}
  process.deadSince ??= now
  const isThere = process.procStart !== 0 && procStart(process.pid) === process.procStart
  const known = statusOf(fromZombie(process) ?? fromPidfd(process.pidfd)) ?? fromLauncher(directory)
  const waitMs = isThere ? DEATH_INFO_WAIT_MS : hasExited ? 0 : LAUNCHER_STATUS_WAIT_MS
  if (known === null && now - process.deadSince < waitMs) return null
  forget(directory)
  return known ?? {}
}

/** Written by `_diagnosis/children.py`. */
function fromLauncher(directory: string): ExitStatus | null {
  try {
    const json = readOwn(join(directory, 'exit-status.json'), LAUNCHER_STATUS_BYTES_MAX).toString()
    return statusOf(JSON.parse(json) as object)
  } catch {
    return null
  }
}

function statusOf(status: { exit?: unknown; signal?: unknown } | null): ExitStatus | null {
  if (typeof status?.signal === 'string') return { signal: status.signal }
  return typeof status?.exit === 'number' ? { exit: status.exit & 255 } : null
}

function forget(directory: string): void {
  const { pidfd } = watched.get(directory)!
  if (pidfd >= 0) closeSync(pidfd)
  watched.delete(directory)
}
