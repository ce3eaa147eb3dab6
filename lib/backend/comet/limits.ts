/** Limits, timeouts and defaults of lib/backend/comet. */

const KiB = 1024
const MiB = 1024 * 1024
const MINUTE = 60_000

/** Contents of one archive, all together: zips of 4 GiB need no extensions. */
export const ARCHIVE_CONTENT_BYTES_MAX = 3 * 1024 * MiB
/** … and how many: such a zip counts its files in 16 bits. */
export const ARCHIVE_FILES_MAX = 65_000
/** Calls that rows and texts leave to signs of life and the end. */
export const COMET_SPARE_CALLS = 2
/** Values of one batch, as the vendor's SDK sends them. */
export const COMET_METRICS_BATCH = 1000
export const COMET_OUTPUT_BATCH = 500
export const COMET_PARAMETERS_BATCH = 1000
/** Of one batch before it is compressed: 1000 values of long names. */
export const COMET_BATCH_BYTES = MiB
/** The page of an experiment is one string of one call. */
export const COMET_PAGE_BYTES_MAX = 16 * MiB
/** Of a confusion matrix, which is sent with all of its cells: 2 MB of JSON. */
export const COMET_CLASSES_MAX = 1000
/** A value waits this long (ms) for others to share its call: seen within 2 s, with the call. */
export const COMET_AGE_MS = 1500
/** Longer names and texts are shortened (characters), as the SDK does. */
export const COMET_NAME_CHARS_MAX = 100
export const COMET_TEXT_CHARS_MAX = 1000
/** Runs that are named to have been in an experiment before: what fits one text. */
export const COMET_EARLIER_RUNS_MAX = 30
/** `doctor` waits so long (ms) for all that it asks a server. */
export const COMET_CHECK_MS = 20_000
/** After a 429 that names no time (ms), as the vendor's client waits. */
export const COMET_THROTTLED_MS = MINUTE
/** Interval of the signs of life (ms) until the server names one, and within which it may. */
export const COMET_BEAT_MS = 10_000
export const COMET_BEAT_MS_MIN = 1000
export const COMET_BEAT_MS_MAX = 60_000
/** The experiment looks at its clock this often (ms). */
export const COMET_TICK_MS = 250
/** Parameters, others and tags that are new are told this often (ms) at most. */
export const COMET_TELL_MS = 2000
/** The end of a run that leaves something behind waits so long (ms) to say at least that it is over. */
export const COMET_LEAVE_MS = 3000
/** The end waits this long (ms) for a heartbeat that is on its way: less than COMET_LEAVE_MS. */
export const COMET_LAST_BEAT_MS = 2000
/** Lines of an archive are written in pieces of so many characters. */
export const COMET_ARCHIVE_CHARS = 64 * KiB
/** `sync` reads so many series back, each again for so long (ms) as it lacks something: reads lag behind. */
export const COMET_VERIFY_SERIES = 100
export const COMET_VERIFY_MS = 20_000
export const COMET_VERIFY_PAUSE_MS = 1000
/** … and waits as often as this when the server wants less: others may use the same key. */
export const COMET_VERIFY_PAUSES = 10
/** An experiment that another run is in is looked at again after this (ms): that run may end. */
export const COMET_HELD_RETRY_MS = 15_000
/** An upload of many files waits this much longer (ms) than the budget says, so that metrics go first. */
export const COMET_GIVE_WAY_MS = 1000
/** References of an artifact in one call; the SDK sends up to 10,000. */
export const COMET_REFERENCES_BATCH = 1000
