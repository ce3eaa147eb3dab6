/** What keeps agent and aggregator small while a rank logs 100,000 steps a second. */
import { RING_BYTES } from './limits.ts'

/**
 * Unacknowledged bytes of one instance while its ring has room. A burst waits in the ring, which is there
 * anyway; decoded and merged at the head it takes ten times its size on the wire.
 */
export const CALM_FLIGHT_BYTES = 128 * 1024
/** With more in the journal, only the credit limits what is sent: a slow disk or link needs all of it. */
export const CALM_BACKLOG_BYTES = 0.875 * RING_BYTES
/** After so many new records per rank, seals do not wait for TICK_REST_MS: an open step takes 300 bytes. */
export const SEAL_SOON_RECORDS = 2048
