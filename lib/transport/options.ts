import { context, type Dealer, type Router } from 'zeromq'
import { FRAME_BYTES_MAX } from '../wire/limits.ts'
import { HEARTBEAT_MS, HEARTBEAT_TIMEOUT_MS, KEEPALIVE_PROBES, KEEPALIVE_S } from './limits.ts'

// Without this a process that has closed its sockets never exits while a message waits for a peer that is not
// there.
context.blocky = false

/** What every socket of ours is made with. */
export const COMMON = {
  linger: 0,
  // An oversize message disconnects its sender instead of filling memory.
  maxMessageSize: FRAME_BYTES_MAX,
} satisfies Partial<Dealer & Router>

/**
 * ZMTP heartbeats. libzmq scans all of its timers for each, so their cost is quadratic in the connections:
 * half a core at 2,048. Routers and agents therefore do without.
 */
export const PINGS = {
  heartbeatInterval: HEARTBEAT_MS,
  heartbeatTimeout: HEARTBEAT_TIMEOUT_MS,
  heartbeatTimeToLive: HEARTBEAT_TIMEOUT_MS,
} satisfies Partial<Dealer>

/** Lets the kernel free the connection of a dead node. */
export const KEEPALIVE = {
  tcpKeepalive: 1,
  tcpKeepaliveIdle: KEEPALIVE_S,
  tcpKeepaliveInterval: KEEPALIVE_S,
  tcpKeepaliveCount: KEEPALIVE_PROBES,
} satisfies Partial<Router>

export function endpoint(host: string, port: number): string {
  return `tcp://${host.includes(':') ? `[${host}]` : host}:${port}`
}
