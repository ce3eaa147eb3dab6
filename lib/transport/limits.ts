/** Limits, timeouts and defaults of lib/transport. */

/** Socket queues, in messages: small, because what is not sent stays in the journal. */
export const SOCKET_HWM = 64
/** Queue of a socket's one writer loop, in messages: for control frames, e.g. the ENDs of a whole node. */
export const WRITER_QUEUE_MAX = 4096
/** … and of a router, which may answer every rank of a job after one commit. A lost answer stalls a node. */
export const ROUTER_QUEUE_MAX = 2 ** 17
/** Frames of one message at most: those of a round of a node with many ranks. */
export const MESSAGE_FRAMES_MAX = 64
/** ZMTP heartbeat (ms), and a silent connection's life (ms): they see dead connections, no hung program. */
export const HEARTBEAT_MS = 1000
export const HEARTBEAT_TIMEOUT_MS = 4000
/** A peer that has not shaken hands after this (ms) is closed: a stranger may not hold a place for long. */
export const HANDSHAKE_MS = 3000
/** File descriptors that must be free at bind: at the limit libzmq spins and says nothing. */
export const FDS_FREE_MIN = 256
/** A silent connection is probed this often (s), and closed after so many probes without an answer. */
export const [KEEPALIVE_S, KEEPALIVE_PROBES] = [10, 3]
