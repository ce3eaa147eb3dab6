/** Limits, timeouts and defaults of lib/backend/mlflow. */

/** One log-batch call takes so many metrics, and so many bytes of JSON (it says 1,000,000). */
export const MLFLOW_BATCH_METRICS = 1000
export const MLFLOW_BATCH_BYTES = 900_000
/** Azure ML's service limit on the metrics of one call. */
export const AZURE_BATCH_METRICS = 250
/** A run that is found comes with all parameters and the last value of every metric (bytes). */
export const MLFLOW_RUN_BYTES_MAX = 256 * 1024 * 1024
/** One log-batch call takes so many parameters, and so many tags. */
export const MLFLOW_BATCH_FACTS = 100
/** Characters of a name, of a parameter, of a tag. */
export const MLFLOW_NAME_CHARS_MAX = 250
export const MLFLOW_PARAM_CHARS_MAX = 6000
export const MLFLOW_TAG_CHARS_MAX = 5000
/** Parameters that an older server refuses are told again, as long as the oldest of them take. */
export const MLFLOW_OLD_PARAM_CHARS_MAX = 250
/** A value waits this long (ms) for others to share its call: seen within 3 s, with a slow server's call. */
export const MLFLOW_AGE_MS = 1000
/**
 * Extra time (ms) for the response to a repeated batch. MLflow looks up each of its metrics, which takes
 * longer as the run grows, and a request that timed out would be repeated forever. With HTTP_ANSWER_MS,
 * it must not exceed OUTBOX_HANG_MS, after which `sync` gives up.
 */
export const MLFLOW_REPEAT_PATIENCE_MS = 45_000
/** Parameters and tags that are new are told this often (ms) at most. */
export const MLFLOW_TELL_MS = 2000
/** The end of a run that leaves something behind waits so long (ms) to say at least that it is over. */
export const MLFLOW_LEAVE_MS = 3000
/** `doctor` waits so long (ms) for all that it asks a server. */
export const MLFLOW_CHECK_MS = 20_000
/** What ranks print is stored anew this often (ms) at most, and only when it has grown by this factor. */
export const MLFLOW_OUTPUT_AGE_MS = 5000
export const MLFLOW_OUTPUT_GROWTH = 1.25
/** Lines, and bytes, of it that are put down at once. */
export const MLFLOW_OUTPUT_BATCH_LINES = 10_000
export const MLFLOW_OUTPUT_BATCH_BYTES = 1024 * 1024
/** Size limit (bytes) of ~/.mlflow/credentials, which has three lines. */
export const MLFLOW_CREDENTIALS_BYTES_MAX = 64 * 1024
/** Pause (ms) between attempts to write to a deleted run: short, so that a restored run catches up soon. */
export const MLFLOW_DELETED_MS = 5000
