/** Limits and timeouts of the subprocess that runs a tracker's own client. */

/** To import the client and log in (ms). Imports from a cold network disk take a minute. */
export const CLIENT_START_MS = 120_000
/** After a failed start, the same interpreters are not tried again for this long (ms): each try costs CPU. */
export const CLIENT_RESTART_MS = 30_000
/** An unused subprocess is stopped after this long (ms), since it holds about 100 MB. */
export const CLIENT_IDLE_MS = 60_000
/** How long (ms) to wait for a rank to report its Python, and how often to look. */
export const CLIENT_JOB_WAIT_MS = 20_000
export const CLIENT_JOB_POLL_MS = 100
/** Characters of the client's error message that are shown. */
export const CLIENT_MESSAGE_CHARS_MAX = 500
