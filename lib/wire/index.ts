/**
 * Room wire: what agent and aggregator say to each other, as bytes. Pure: no I/O, no clock.
 * docs/contributing/protocol.md describes it.
 *
 * In: records, bodies, bytes. Out: frames, batches. A batch is encoded once, by the agent, and stored as it
 * is in spool and ledger. It does not decide what to send, resend or admit (agent/uplink/core-uplink.ts,
 * aggregator/core-admit.ts).
 */
export {
  decodeFrame, encodeFrame, FRAME_TYPES, MixedReleases, PROTOCOL_VERSION, type Bodies, type Frame,
  type FrameType,
} from './frames.ts'
export type { Ack, Decision, End, EndRequest, Hello, Layout, Refuse, Skip, Welcome } from './bodies.ts'
export { decisionSchema, layoutsSchema, originSchema, schemas } from './bodies.ts'
export { ObservationEncoder, type WireObservation } from './observations.ts'
export { BatchBuilder } from './batch-build.ts'
export { encodeBatch } from './batch-encode.ts'
export {
  decodeBatch, outlineBatch, peekBatch, type Batch, type BatchOutline, type Group, type GroupOutline,
} from './batch-decode.ts'
