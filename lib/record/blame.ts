/** What the way a process failed says about whose fault it was. Pure. */
import type { Failure } from './failure.ts'

/**
 * - `own`: nothing points to another process.
 * - `unclear`: an unknown status, or a network error that may come from a rank or from storage.
 * - `peer`: a collective failed, which is what happens to the other ranks when one fails.
 * - `stopped`: a launcher, a scheduler or a person ended it.
 */
export type Blame = 'own' | 'unclear' | 'peer' | 'stopped'

type Thrown = NonNullable<Failure['error']>

const PEER_TYPES = /^(?:Dist(?:Backend|Network|Store)?Error|Rendezvous\w*Error|HorovodInternalError)$/
const PEER_MESSAGES = [
  /\bgloo\/transport\/|\bgloo\b.*\b(?:connect|timed out)|Connection closed by peer|monitoredBarrier/i,
  /\bNCCL (?:error|communicator|watchdog)|\bnccl(?:Remote|System)Error|collective operation timeout/i,
  /\bTCPStore\b|\bstore based barrier|\bMPI_ERR_PROC_\w+|\bcoordination service\b/i,
]
const NETWORK_TYPES = /^(?:Connection(?:Reset|Aborted|Refused)?Error|BrokenPipeError)$/
const NETWORK_MESSAGES = /Connection (?:reset|refused)|Broken pipe|Socket Timeout|\bE(?:CONN[A-Z]+|PIPE)\b/i
const STOP_TYPES = /^(?:KeyboardInterrupt|SignalException|SIGTERMException)$/
const STOP_MESSAGES = /^DataLoader worker .* is killed by signal: (?:Terminated|Interrupt|Hangup)/
const STOP_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2', 'SIGXCPU']
/** How handlers and shells report SIGHUP, SIGINT and SIGTERM. */
const STOP_EXITS = [129, 130, 143]

/** @param chain An exception and those that led to it. */
export function blameOfErrors(chain: readonly Thrown[]): Blame {
  if (chain.some(({ type, message }) => STOP_TYPES.test(type) || STOP_MESSAGES.test(message)))
    return 'stopped'
  const isPeer = ({ type, message }: Thrown): boolean =>
    PEER_TYPES.test(type) || PEER_MESSAGES.some((pattern) => pattern.test(message))
  if (chain.some(isPeer)) return 'peer'
  const isNetwork = chain.some(
    ({ type, message }) => NETWORK_TYPES.test(type) || NETWORK_MESSAGES.test(message),
  )
  return isNetwork ? 'unclear' : 'own'
}

/** An exception counts for more than the signal that ended the process afterwards. */
export function blameOf({ exit, signal, error }: Pick<Failure, 'exit' | 'signal' | 'error'>): Blame {
  if (error !== undefined) return blameOfErrors([error])
  if (signal !== null) return STOP_SIGNALS.includes(signal) ? 'stopped' : 'own'
  if (exit === null) return 'unclear'
  return STOP_EXITS.includes(exit) ? 'stopped' : 'own'
}
