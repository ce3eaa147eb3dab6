/** Asks the kernel how a probed process ended. Only that tells an out-of-memory kill from a launcher's. */
import { closeSync, existsSync } from 'node:fs'
import { native } from '../../base/native.ts'
import { procStart } from '../../journal/process.ts'
import type { ProcessFacts } from '../../record/diagnosis.ts'
import { fromPidfd, fromZombie } from '../deaths.ts'
import { DEATH_INFO_WAIT_MS } from '../limits.ts'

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

/** Of a process that has released its lock. Empty if unknown; null while it is still being torn down. */
export function exitStatus(directory: string, now: number): Pick<ProcessFacts, 'exit' | 'signal'> | null {
  const process = watched.get(directory)
  if (process === undefined) return {}
  process.deadSince ??= now
  const isThere = process.procStart !== 0 && procStart(process.pid) === process.procStart
  const known = fromZombie(process) ?? fromPidfd(process.pidfd)
  if (known === null && isThere && now - process.deadSince < DEATH_INFO_WAIT_MS) return null
  forget(directory)
  if (known?.signal != null) return { signal: known.signal }
  return known?.exit == null ? {} : { exit: known.exit }
}

function forget(directory: string): void {
  const { pidfd } = watched.get(directory)!
  if (pidfd >= 0) closeSync(pidfd)
  watched.delete(directory)
}
