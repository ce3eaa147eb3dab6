/** Limits of lib/indexer. */

/** A pass covers at most this many ledger entries, which bounds what a recovery or a read must replay. */
export const PASS_ENTRIES = 16_384
/** A pass also ends after this many bytes of batches, which bounds its memory. */
export const PASS_BYTES = 8 * 1024 * 1024
/** A pass rewrites the last file of the position index until it has this many bytes, then starts another. */
export const POSITIONS_FILE_BYTES = 64 * 1024
