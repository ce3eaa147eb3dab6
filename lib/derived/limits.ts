/** Limits of lib/derived. */

/** A larger manifest (bytes) is ignored: a month of 512 ranks lists far less. */
export const DERIVED_MANIFEST_BYTES_MAX = 256 * 1024 * 1024
/** Bytes that are in memory while the checksum of a file is verified. */
export const CHECKED_PIECE_BYTES = 256 * 1024
/** Files in a bucket are downloaded in blocks of this many bytes, which take as long as a request does. */
export const BLOCK_BYTES = 1024 * 1024
/** … and segments in smaller ones, of about the size of a column. */
export const SEGMENT_BLOCK_BYTES = 64 * 1024
