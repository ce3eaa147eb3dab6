/** The time for the last deliveries of a run. Pure. */
import { OUTBOX_END_SPARE_MS } from './limits.ts'

/** How long (ms) the end of a run may wait for backends, when others wait so long for the end. */
export const outboxEndMs = (exitTimeoutMs: number): number =>
  Math.max(exitTimeoutMs / 2, exitTimeoutMs - OUTBOX_END_SPARE_MS)
