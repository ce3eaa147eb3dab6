/** Limits of `rankzero import`. */

const MiB = 1024 * 1024

/** Largest record or table file that is read into memory (bytes). It holds any image or histogram. */
export const IMPORT_RECORD_BYTES_MAX = 64 * MiB
/** Bytes per read of an event file. */
export const IMPORT_READ_BYTES = MiB
/** Records, values and bytes per commit. All stay well below what one batch can hold (wire/limits.ts). */
export const IMPORT_BATCH_RECORDS = 16_384
export const IMPORT_BATCH_VALUES = 131_072
export const IMPORT_BATCH_BYTES = MiB
/** Metrics per record. A wider history row is split, so that its list of names fits a batch. */
export const IMPORT_ROW_NAMES_MAX = 1024
/** Digests of a file are stored at lengths that grow by this factor. An older copy is verified up to one. */
export const IMPORT_PREFIX_GROWTH = 1.125
/** Kinds of skipped data, and warnings, that are listed per run. Further ones are only counted. */
export const IMPORT_LISTED_MAX = 50
/** Names that are shown for each kind of skipped data, and characters of each. */
export const IMPORT_EXAMPLES_MAX = 3
export const IMPORT_EXAMPLE_CHARS_MAX = 100
/** Levels of nested history values and config keys, as for `log()`. */
export const IMPORT_DEPTH_MAX = 16
/** Largest magnitude of a histogram edge. Beyond it, the width of a bin can overflow. */
export const IMPORT_EDGE_MAX = 1e300
