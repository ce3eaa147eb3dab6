/** Limits for finding the metrics of artifact versions. The rules of limits.ts apply. */

/** One entry of the step index covers at most this many batches and records: some milliseconds to read. */
export const [STEP_INDEX_BATCHES, STEP_INDEX_RECORDS] = [256, 65_536] as const
/** Step ranges per entry of the index. Further layouts share a range, which only costs extra reads. */
export const STEP_INDEX_RANGES = 8
/** The aggregator spends at most about this long (ms) per tick on updating the metrics of versions. */
export const VERSION_METRICS_SLICE_MS = 50
