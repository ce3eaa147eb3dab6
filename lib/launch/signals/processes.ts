import { constants } from 'node:fs'
import { HAS_PROC, procFile, procLink, statOf } from '../../base/platform.ts'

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
