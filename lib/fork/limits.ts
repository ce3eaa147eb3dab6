/** Limits of copying a parent run's history into a fork. */

/** Records and values per commit. Both stay well below what one batch can hold (wire/limits.ts). */
export const FORK_CHUNK_RECORDS = 16_384
export const FORK_CHUNK_VALUES = 131_072
/** Bytes of definitions, histograms and media records per commit. */
export const FORK_CHUNK_BYTES = 1_048_576
/** Copying yields to the event loop after this long (ms), so that heartbeats are answered. */
export const FORK_SLICE_MS = 20
