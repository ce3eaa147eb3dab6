import { constants } from 'node:fs'
import { hostname } from 'node:os'
import { HAS_PROC, isRunning, procFile, procLink, statOf } from '../base/platform.ts'
import type { ProcessStatus } from '../record/run-status.ts'

/** A zombie is dead: it will never do anything more. `start` 0 means unknown. */
export function isAlive(pid: number, start = 0): boolean {
  if (!HAS_PROC) return isRunning(pid, start)
  const facts = statOf(pid)
  if (facts !== null) return !'ZX'.includes(facts.state) && (start === 0 || facts.start === start)
  try {
    process.kill(pid, 0)
    // It went between the two looks, or came: not the one that was meant.
    return false
  } catch (error) {
    // Where /proc is mounted with hidepid, those of other users are not in it.
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** Whether a signal of the terminal reaches COMMAND without us. */
export function terminalFacts(): { terminal: boolean; foreground: boolean } {
  const facts = HAS_PROC ? statOf('self') : null
  if (facts === null) {
    const terminal = process.stdin.isTTY === true || process.stderr.isTTY === true
    return { terminal, foreground: terminal }
  }
  const terminal = facts.terminal !== 0
  return { terminal, foreground: terminal && facts.group === facts.foregroundGroup }
}

/**
 * Whether `nohup` started us. Node has reset the ignored SIGHUP by now; what is left to see is that nohup
 * puts a /dev/null that cannot be read in place of a terminal's stdin.
 */
export function underNohup(): boolean {
  const flags = /^flags:\s*0?(\d+)/m.exec(procFile('self/fdinfo/0'))
  const access = Number.parseInt(flags?.[1] ?? '0', 8) & (constants.O_WRONLY | constants.O_RDWR)
  return access === constants.O_WRONLY && procLink('self/fd/0') === '/dev/null'
}

/** Null: on another host, so it cannot be told from here. */
export function processAlive(one: ProcessStatus): boolean | null {
  return one.host === hostname() ? isAlive(one.pid, one.procStart) : null
}
