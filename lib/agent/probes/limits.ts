/** Limits of the agent's side of diagnosis. */

const KiB = 1024

/** The largest identity.json that is read (bytes). It usually has less than 1 KiB. */
export const IDENTITY_BYTES_MAX = 64 * KiB
/** Counters per probe. It has about 20. */
export const COUNTERS_MAX = 128
/** No more of a records file is read (bytes). The probe begins the next one before 320 KiB. */
export const RECORDS_FILE_BYTES_MAX = 1024 * KiB
/** Records of one process that wait for the aggregator (characters): as much as the probe itself keeps. */
export const UNCHECKED_CHARS_MAX = 640 * KiB
/** Record types per process whose newest record is kept for a restarted aggregator. */
export const RECORD_TYPES_MAX = 32
/** Records in one heartbeat (characters). Even in three-byte UTF-8, this stays far below FRAME_BYTES_MAX. */
export const HEARTBEAT_CHARS_MAX = 1024 * KiB
/** Live probes per node and run. Each costs about six small reads per heartbeat. */
export const LIVE_PROBES_MAX = 512
/** Dead probes that are remembered for a restarted aggregator: several restarts of a full node. */
export const DEAD_PROBES_MAX = 64
/** The directory of another job's dead probe is removed after this long (ms): its own agent is gone. */
export const ABANDONED_AFTER_MS = 600_000
/** After reaping a rank, a launcher gets this long (ms) to leave its exit status: until the next look. */
export const LAUNCHER_STATUS_WAIT_MS = 100
/** That file holds one number or signal name (bytes). */
export const LAUNCHER_STATUS_BYTES_MAX = 64
