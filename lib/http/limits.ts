/** Limits, timeouts and defaults of lib/http. */

const MiB = 1024 * 1024
const MINUTE = 60_000

/** Connecting, and an answer, may take this long (ms): less than OUTBOX_SEND_MS together. */
export const HTTP_CONNECT_MS = 10_000
export const HTTP_ANSWER_MS = 15_000
/** A call as a whole (ms), through proxies that wait and answers by drops; less than OUTBOX_SEND_MS. */
export const HTTP_CALL_MS = 25_000
/** Answers of most calls have some hundred bytes; more is read and forgotten. */
export const HTTP_ANSWER_BYTES_MAX = MiB
/**
 * What is written of an upload may still be in buffers of the kernel: so many bytes at most (Linux: 4 MiB,
 * and some of ours), which go out by so many each ms at least (0.5 Mbit/s).
 */
export const [HTTP_UNSENT_BYTES_MAX, HTTP_RATE_MIN] = [6 * MiB, 64] as const
/** What only a person can set right (a key, a path) is tried again after this (ms). */
export const HTTP_MEND_MS = MINUTE
/** Pause (ms) after a refused key from a file or command: whatever renews it may be only seconds late. */
export const HTTP_RENEW_MS = 5000
/** Calls that did not go well are remembered until they do, or until there are so many of them. */
export const HTTP_FAILING_MAX = 32
/** Replaced secrets that are still redacted (count): enough for the last few renewals of any backend. */
export const HTTP_OLD_SECRETS_MAX = 32
/** A server whose clock is further from ours (ms) is told of: its header has whole seconds. */
export const HTTP_SKEW_MS = 5000
/** Whose certificate nobody here trusts is looked at for so long (ms), and again only after this (ms). */
export const HTTP_ISSUER_MS = 5000
export const HTTP_ISSUER_AGAIN_MS = 5 * MINUTE
/** What is kept of the name of a CA (characters). */
export const HTTP_ISSUER_CHARS_MAX = 100
/** Of the calls of a backend, so many of the slowest are shown. */
export const SLOWEST_CALLS = 5
/** The request log of debug mode: bytes of a file, and files. A call has some 150 bytes: 200,000 of them. */
export const REQUEST_LOG_BYTES = 8 * MiB
export const REQUEST_LOG_FILES = 4
/** What is kept of a server's own words (characters). */
export const HTTP_SAID_CHARS_MAX = 300
/** Of what a server says of a request (characters). */
export const CALL_FIELD_CHARS_MAX = 100
/** A request follows at most this many redirects. */
export const HTTP_REDIRECTS_MAX = 3
