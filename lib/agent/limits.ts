/** Limits, timeouts and defaults of lib/agent. */
import { RING_BYTES } from '../journal/limits.ts'

const KiB = 1024
const MiB = 1024 * 1024

/**
 * The agent reads its journals this often (ms) and sends all that it finds, so this is the age of a batch.
 * With the commit it is what the loss of a node's power may take, 250 ms at most. Waking up is most of its
 * CPU.
 */
export const DRAIN_INTERVAL_MS = 240
/** A large job sends less often (base/cadence.ts), but looks after its processes at least this often (ms). */
export const ROUND_MS_MAX = 1000
/**
 * The agent sends this often (ms) while much comes (a ring is full in 50 ms), or an owner leaves (a run's end
 * waits for it).
 */
export const DRAIN_BUSY_MS = 20
/** While much comes, a round is due when this much may be there: far from a full ring, and few rounds. */
export const DRAIN_ROUND_BYTES = 256 * KiB
/** Journals are looked at for damage, and for filling up, this often (ms): each look is system calls. */
export const JOURNAL_CHECK_MS = 500
/** A batch is cut when it may have this many bytes. */
export const BATCH_BYTES = 96 * KiB
/** Directory scan for new journals (ms). */
export const SCAN_INTERVAL_MS = 250
/** Beat from agent to aggregator and into each journal header (ms). */
export const BEAT_INTERVAL_MS = 500
/** Replaces both while the job is quiet (scan-schedule.ts): every fourth round. */
export const QUIET_INTERVAL_MS = 900
/** Journals on disk are then looked for this often (ms): before their owner misses us (BEAT_STALE_MS). */
export const QUIET_DISK_SCAN_MS = 2500
/** No frame from the aggregator for this long (ms): close the socket, connect anew. */
export const PEER_SILENT_MS = 5000
/** Unacknowledged for this long (ms) while journals fill: spool to disk. */
export const SPOOL_AFTER_MS = 1000
/** Journals delivered and owners gone for this long (ms): the agent leaves. */
export const AGENT_LINGER_MS = 750
/** A connection that does not stand after this (ms) is given up: the next address gets its turn. */
export const CONNECT_MS = 3000
/** How often the signposts of a job are asked for the head, and told where it is (ms). */
export const SIGNPOST_INTERVAL_MS = 1000
export const ANNOUNCE_INTERVAL_MS = 2000
/** What a signpost was told counts this long (ms): five announcements. */
export const SIGNPOST_FRESH_MS = 10_000
/** Names are looked up again after this (ms): a pod's name appears late, and a lookup may block a while. */
export const NAME_FRESH_MS = 10_000
/**
 * Before an agent starts a head in a job of several nodes, it looks this long (ms) for one elsewhere: two
 * heads cannot be made one again.
 */
export const HEAD_SEARCH_MS = 6000
/**
 * A head on another node that is silent this long (ms), and whose lock in the shared run directory is free,
 * is followed by one here: longer than its own node needs to notice (PEER_SILENT_MS) and to start it again.
 */
export const ADOPT_AFTER_MS = 15_000
/** … later by up to this (ms), since all nodes notice at once and one is enough. */
export const ADOPT_SPREAD_MS = 3000
/** That lock is looked at this often (ms): on a network file system each look is a round trip. */
export const FENCE_LOOK_MS = 1000
/**
 * Before an instance is announced, a far head's clock is asked for until a round trip takes this long (ms) at
 * most, as a restarted rank needs longer to come back; for so long (ms) at most, and after such a pause (ms).
 */
export const CLOCK_TRIP_MS = 100
/** How far (ms) the clock of a node that no head has heard may be off: more than any that is kept in step. */
export const CLOCK_UNKNOWN_MS = 86_400_000
export const [CLOCK_ASK_MS, CLOCK_ASK_PAUSE_MS] = [2000, 200] as const
/** Questions for the clock that have no answer yet: beats of 16 s, three times PEER_SILENT_MS. */
export const TRIPS_MAX = 32
/** Names that are asked, and addresses of each: more come from a mistake only. */
export const CANDIDATES_MAX = 8
export const ADDRESSES_MAX = 8
/** Reconnect backoff (ms), randomised between the bounds. */
export const RECONNECT_MS_MIN = 50
export const RECONNECT_MS_MAX = 2000
/** An agent that finds no aggregator starts one after this (ms), then with doubling pauses. */
export const HEAD_START_AFTER_MS = 200
export const HEAD_START_PAUSE_MS_MAX = 30_000
/** A run that was asked for this long (ms) of a process that serves others, in vain, gets one of its own. */
export const HEADS_PATIENCE_MS = 10_000
/** Runs that an agent delivers at a time after their ranks have ended them. Live runs never wait. */
export const ENDED_RUNS_AT_ONCE = 8
/** Connected, something in flight, and no acknowledgement for this long (ms): connect anew and resume. */
export const ACK_STALL_MS = 10_000
/** A repeated acknowledgement rewinds at most this often (ms), so that one gap does not resend in a loop. */
export const REWIND_PAUSE_MS = 500
/** After a refusal the agent asks again this often (ms): another head may hold the meeting by then. */
export const REFUSED_RETRY_MS = 10_000
/** Unacknowledged bytes of one agent, below any credit: 8 ms of round trip at 250 MB/s; bounds memory. */
export const FLIGHT_BYTES_MAX = 2 * MiB
/**
 * After an owner's death the kernel may need this long (ms) until its parent has reaped it and the status is
 * known; half a second was too short on a machine with eight processes a core.
 */
export const DEATH_INFO_WAIT_MS = 2000
/** A head that lives but takes nothing (stopped, a slow disk) gets this long (ms) after the last owner. */
export const HEAD_PATIENCE_MS = 60_000
/** torchelastic's error.json holds one exception with its stack; a larger file (bytes) is not read. */
export const ERROR_FILE_BYTES_MAX = 4 * MiB
/** Bytes that one spool pass of one instance writes before its fsync. */
export const SPOOL_PASS_BYTES = 4 * MiB
/** Samples of a node that wait for the head: a record per worker and GPU, hours of them. */
export const SYSTEM_RECORDS_MAX = 8192
/** Processes of one worker that a sample looks at: data loaders, some dozen; each look costs 40 µs. */
export const SYSTEM_PROCESSES_MAX = 64
/** The node is named by its local rank 0, which may come this much later (ms) than the first of its ranks. */
export const SYSTEM_WAIT_MS = 2000
/** `nvidia-smi` answers within a second, or in some seconds when it has to load the driver. */
export const GPU_QUERY_MS = 8000
/** A lost GPU is queried again after this long (ms): each attempt can start one process per GPU. */
export const GPU_RECHECK_MS = 300_000
/** GPU indexes (count) that are tried if nvidia-smi cannot list them: the largest nodes have 16. */
export const GPU_INDEXES_MAX = 16
/** Length (characters) of an nvidia-smi error in a report: its longest messages fit. */
export const GPU_ERROR_CHARS_MAX = 200
/** RDMA ports (count) that are sampled: nodes have up to 32 adapters, and each read is a firmware call. */
export const INFINIBAND_PORTS_MAX = 64
/**
 * Metric names of one instance that a HELLO tells again, since another ledger may not know them: the points
 * of further names cannot be named there, and are counted as rejected.
 */
export const HELLO_NAMES_MAX = 4096
/** `rankzero run` asks the resolver for the head's name this long (ms) at most, before COMMAND starts. */
export const HOST_LOOKUP_MS = 2000
/** A full disk is given this long (ms) before files are tried again. */
export const ARTIFACT_LATER_MS = 30_000
/** A failed rank waits this long (ms) for live ranks: they may be blocked in a collective until it exits. */
export const EXIT_FAILED_GRACE_MS = 2000
/** While a trainer waits, an agent asks an aggregator on another node this often (ms) about the run. */
export const EXIT_REMOTE_POLL_MS = 200
/** A trainer that has to report an artifact is released this long (ms) before its exit timeout, at most. */
export const EXIT_REPORT_MS = 1000
/**
 * Unacknowledged bytes of one instance while its ring has room. A burst waits in the ring, which is there
 * anyway; decoded and merged at the head it takes ten times its size on the wire.
 */
export const CALM_FLIGHT_BYTES = 128 * 1024
/** With more in the journal, only the credit limits what is sent: a slow disk or link needs all of it. */
export const CALM_BACKLOG_BYTES = 0.875 * RING_BYTES
/** git, and a look at the packages, get this long (ms): a cold repository of 100,000 files needs seconds. */
export const PROVENANCE_MS = 10_000
/** … and the end of a run that was shorter than that waits for them this long (ms). */
export const PROVENANCE_END_MS = 2000
/** A program that began longer ago (ms) may have been changed since: its commit is not asked for. */
export const PROVENANCE_FRESH_MS = 60_000
/** A larger patch (bytes) is data that was committed by mistake, mostly. */
export const PATCH_BYTES_MAX = 1024 * 1024
/** Files go to the aggregator in pieces of this size, with one in flight for each of so many files. */
export const [FILE_PIECE_BYTES, FILES_AT_ONCE] = [128 * 1024, 8]
/** A piece without an answer, or an upload that failed, is tried again after this time (ms). */
export const FILE_RESEND_MS = 2000
/** Files in one order to the uploading subprocess, and names in one message. */
export const [UPLOADS_AT_ONCE, FILE_NAMES_SHOWN] = [192, 5]
/** A node warns after this long (ms) without its head: longer than a failover takes. */
export const HEAD_WARNING_MS = 30_000
/** A version waits this long (ms) for the records of child processes that have exited before its call. */
export const EXITED_CHILDREN_MS = 10_000
/** A parent's calls without a step wait at most this long (ms) until a new child of it is welcomed. */
export const CHILD_WELCOME_MS = 2000
/** A disk that is asked to sync this many files at once takes little longer than for one. */
export const FILES_SYNCED_AT_ONCE = 64
