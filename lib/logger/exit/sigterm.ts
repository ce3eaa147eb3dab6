/**
 * Ends the run when a container is stopped, before the container takes agent and aggregator along.
 *
 * Only for a container's command: a listener runs when the event loop turns, so elsewhere it would keep
 * SIGTERM from stopping a synchronous training loop.
 */
import { constants } from 'node:os'
import { pidNamespace } from '../../journal/index.ts'
import { waitForAll } from './deliveries.ts'

/** Inode of the host's PID namespace (PROC_PID_INIT_INO). */
const HOST_PID_NAMESPACE = 0xef_ff_ff_fc

let endRun: (() => void) | null = null
let isInstalled = false

/** PID 1, or the child of a container's init such as tini. */
const isContainerCommand = (): boolean =>
  process.pid === 1 || (process.ppid === 1 && ![0, HOST_PID_NAMESPACE].includes(pidNamespace()))

function onSigterm(): void {
  process.off('SIGTERM', onSigterm)
  // The program decides. Libraries such as signal-exit act only if they find themselves alone, hence first.
  if (process.listenerCount('SIGTERM') > 0) return
  endRun?.()
  waitForAll()
  process.kill(process.pid, 'SIGTERM')
  // The kernel discards signals that PID 1 does not handle.
  process.exit(128 + constants.signals.SIGTERM)
}

/** `end` is called on SIGTERM, unless the program has a listener of its own. It replaces an earlier one. */
export function endOnSigterm(end: () => void): void {
  endRun = end
  if (isInstalled || !isContainerCommand()) return
  isInstalled = true
  process.prependListener('SIGTERM', onSigterm)
}
