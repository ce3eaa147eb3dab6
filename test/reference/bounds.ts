/**
 * Every wait, with its timeout, outcome and test. docs/reference/bounds.md lists those that users can set or
 * notice. The seconds are computed from the limits in lib/, so the docs cannot disagree with the code.
 */
import {
  CONNECT_MS, EXIT_FAILED_GRACE_MS, HEAD_PATIENCE_MS, HOST_LOOKUP_MS, PROVENANCE_END_MS,
} from '../../lib/agent/limits.ts'
import { MEMBER_SILENT_MS, TRACKER_STALL_MS } from '../../lib/aggregator/limits.ts'
import { ANSWER_SILENCE_MS } from '../../lib/artifact/limits.ts'
import { COMET_CHECK_MS } from '../../lib/backend/comet/limits.ts'
import {
  DISK_ANSWER_MS, EXIT_TIMEOUT_MS, JOIN_TIMEOUT_MS, UPLOAD_STALL_MS, VERSION_STALL_MS,
} from '../../lib/base/limits.ts'
import {
  ATTACH_GRACE_MS, ATTACH_REMOTE_MS, FOREIGN_HEAD_MS, SYNC_FULL_DISK_MS, SYNC_STALL_MS,
} from '../../lib/cli/limits.ts'
import { CONFIG_FETCH_MS, KEY_COMMAND_MS } from '../../lib/config/limits.ts'
import { END_LOOK_MS } from '../../lib/delivery/limits.ts'
import { MLFLOW_REPEAT_PATIENCE_MS } from '../../lib/backend/mlflow/limits.ts'
import { HTTP_CALL_MS, HTTP_ISSUER_MS, HTTP_RATE_MIN, HTTP_UNSENT_BYTES_MAX } from '../../lib/http/limits.ts'
import {
  CONSOLE_DRAIN_MS, CONSOLE_STALL_MS, DAEMON_READY_MS, LATE_SIGNAL_MS, MEETING_GONE_MS, SLURM_ANSWER_MS,
  STOPPED_WAIT_MS, STOP_GRACE_MS, WATCH_CLOSELY_MS,
} from '../../lib/launch/limits.ts'
import { KEY_FREE_MS, LOCK_POLL_MS, LOCK_SERVERS_MS } from '../../lib/lock/limits.ts'
import { BEAT_STALE_MS, HEAD_WAIT_MS, ID_WAIT_MS, SHELL_MS, STEP_WAIT_MS } from '../../lib/logger/limits.ts'
import { RUN_LINGER_MS } from '../../lib/session/limits.ts'

/** How long (ms), of what it is made, what is left when it is hit, and the test that holds it. */
export interface Bound {
  path: string
  ms: number
  made: string
  left: string
  test: string
}

/** Keeps a row off the page: users neither set nor notice the wait, or another page states it. */
const INTERNAL = true

type Row = readonly [path: string, ms: number, made: string, left: string, test: string, isInternal?: true]
interface Part { title: string; rows: readonly Row[] }

const DISK = 'test/bounds/disk.alone.long.test.ts'
const HEAD = 'test/bounds/head.long.test.ts'
const REPLAY = 'test/scenario/long-replay.long.test.ts'
const PEERS = 'test/launchers/peers.long.test.ts'
const NET = 'test/bounds/network.long.test.ts'
/** Journals in RANKZERO_SHM_DIR, the run directory and HOME are asked for in turn. */
const PLACES = 3

const START: Part = {
  title: '`rankzero run`, before COMMAND starts',
  rows: [
    ['Disk holding the `--resume` run or the secret', DISK_ANSWER_MS, 'DISK_ANSWER_MS',
      'Exit 1 (`TIMEOUT`); COMMAND does not start', DISK, INTERNAL],
    ['Configuration files set by RANKZERO_CONFIG and COMET_CONFIG', DISK_ANSWER_MS, 'DISK_ANSWER_MS',
      'Exit 1 (`TIMEOUT`); COMMAND does not start', DISK, INTERNAL],
    ['… configuration files in HOME', DISK_ANSWER_MS, 'DISK_ANSWER_MS', 'Ignored, with a warning', DISK,
      INTERNAL],
    ['Central configuration', CONFIG_FETCH_MS, 'CONFIG_FETCH_MS',
      'The cached copy is used, with a warning; exit 2 if there is none', 'test/config/config.test.ts'],
    ['State of the run in RANKZERO_RUN', DISK_ANSWER_MS, 'DISK_ANSWER_MS', 'The run is assumed to be live',
      DISK, INTERNAL],
    ['DNS lookup of the head node (MASTER_ADDR, RANKZERO_HEAD)', HOST_LOOKUP_MS, 'HOST_LOOKUP_MS',
      'The head node is assumed to be another host', NET, INTERNAL],
    ['Aggregator startup: election, run directory, ledger, run key', DAEMON_READY_MS, 'DAEMON_READY_MS',
      'COMMAND runs with the same run ID; its data waits on this node', HEAD],
    ['… ledger replay (`--resume`), since its last progress', DAEMON_READY_MS, 'DAEMON_READY_MS', 'As above',
      REPLAY, INTERNAL],
    ['… another supervisor on this host opening the same run', DAEMON_READY_MS + MEETING_GONE_MS,
      'DAEMON_READY_MS + MEETING_GONE_MS', 'COMMAND runs without knowing its run yet', HEAD, INTERNAL],
    ['… a run key held by another run, with `--on-collision fail`', DAEMON_READY_MS, 'DAEMON_READY_MS',
      'Exit 75; COMMAND does not start', 'test/scenario/collisions.long.test.ts'],
    ['… the previous job of a run that `--resume` continues, however many jobs wait', ATTACH_GRACE_MS,
      'ATTACH_GRACE_MS', 'Exit 75; COMMAND does not start', 'test/cli/attach.long.test.ts'],
    ['… the same, if that job is on another node and logs nothing', ATTACH_REMOTE_MS, 'ATTACH_REMOTE_MS',
      'As above', 'test/cli/attach.long.test.ts'],
    ['… lock servers (RANKZERO_LOCK_SERVERS)', LOCK_SERVERS_MS, 'LOCK_SERVERS_MS',
      'COMMAND runs; trackers get nothing until the servers respond', 'test/trackers/etcd.long.test.ts',
      INTERNAL],
    ['… an unlocked run key whose last run did not end cleanly', KEY_FREE_MS + LOCK_POLL_MS,
      'KEY_FREE_MS + LOCK_POLL_MS', 'The key is acquired', 'test/lock/key.test.ts', INTERNAL],
    ['Creating the supervisor\'s journal', PLACES * DISK_ANSWER_MS, '3 × DISK_ANSWER_MS',
      'Exit statuses are not recorded, with a warning', DISK, INTERNAL],
    ['Creating the console directory (`--nproc`)', DISK_ANSWER_MS, 'DISK_ANSWER_MS',
      'Output is shown but not saved, with a warning', DISK, INTERNAL],
  ],
}

const DURING: Part = {
  title: '`rankzero run`, while COMMAND runs',
  rows: [
    ['Forwarding a signal to an srun step', 2 * SLURM_ANSWER_MS, '2 × SLURM_ANSWER_MS (scontrol, scancel)',
      'The signal is sent to srun itself', 'test/launchers/slurm.long.test.ts', INTERNAL],
    ['`--nproc` workers stopping after a failure or a second signal', STOP_GRACE_MS, 'STOP_GRACE_MS',
      'SIGKILL', 'test/launch/supervise.long.test.ts'],
    ['Other programs of a stopped `--nproc` script, after the script and its rank have exited', STOP_GRACE_MS,
      'STOP_GRACE_MS',
      'SIGKILL for those programs; [a rank that is saving](endings.md#stopping-workers) has no timeout',
      'test/launch/stopped-scripts.test.ts', INTERNAL],
    ['Blocked output (terminal, pipe or disk)', CONSOLE_STALL_MS, 'CONSOLE_STALL_MS',
      'Some output is dropped, with a warning', 'test/launch/console.long.test.ts'],
    ['Restart of a dead agent or aggregator', BEAT_STALE_MS + 2 * WATCH_CLOSELY_MS,
      'BEAT_STALE_MS + 2 * WATCH_CLOSELY_MS', 'Training is not delayed', 'test/scenario/deaths.long.test.ts',
      INTERNAL],
  ],
}

const AFTER: Part = {
  title: '`rankzero run`, after COMMAND exits',
  rows: [
    ['A SIGTERM for the supervisor, if COMMAND or a worker has died of one', LATE_SIGNAL_MS, 'LATE_SIGNAL_MS',
      'The run is not `preempted`; a worker has failed', 'test/scenario/endings.long.test.ts', INTERNAL],
    ['Output pipes held open by other processes (`--nproc`)', CONSOLE_DRAIN_MS, 'CONSOLE_DRAIN_MS',
      'Later output is lost', 'test/launch/console.long.test.ts', INTERNAL],
    ['… flushing output to readers and files', 2 * CONSOLE_STALL_MS, '2 × CONSOLE_STALL_MS',
      'The files are incomplete', DISK, INTERNAL],
    ['An undeclared node that has not found the head node', EXIT_TIMEOUT_MS / 2,
      'half of `--exit-timeout` (EXIT_TIMEOUT_MS)', 'Its data goes to its own run', PEERS],
    ['… the delivery of that data', EXIT_TIMEOUT_MS, '`--exit-timeout` (EXIT_TIMEOUT_MS)',
      'stderr reports pending data; `sync` delivers it', PEERS],
    ['End of the run, or this node\'s delivery if it joined the run', EXIT_TIMEOUT_MS + END_LOOK_MS,
      '`--exit-timeout` (EXIT_TIMEOUT_MS) + END_LOOK_MS', 'stderr reports pending data; `sync` delivers it',
      `${DISK}, ${HEAD}, ${NET}`],
    ['… files for the run\'s bucket or head node, without progress or after Ctrl-C', UPLOAD_STALL_MS,
      'UPLOAD_STALL_MS, or an `--exit-timeout` that is set', 'stderr lists them; they stay pending',
      'test/bucket/files.long.test.ts'],
    ['… versions for the run\'s bucket, without progress', VERSION_STALL_MS,
      'VERSION_STALL_MS, or an `--exit-timeout` that is set', 'stderr lists them; they stay pending',
      'test/bucket/exit-wait.test.ts'],
    ['… files for a tracker, without progress', TRACKER_STALL_MS,
      'TRACKER_STALL_MS, or an `--exit-timeout` that is set', 'stderr counts them; they stay pending',
      'test/delivery/tracker-uploads.test.ts'],
    ['… after a signal from a launcher that is stopping its tasks', STOPPED_WAIT_MS + END_LOOK_MS,
      'STOPPED_WAIT_MS + END_LOOK_MS', 'The agent and aggregator continue',
      'test/launchers/jobs.long.test.ts'],
  ],
}

const TRAINER: Part = {
  title: 'Training process',
  rows: [
    ['`init()` without a supervisor: state of the run in RANKZERO_RUN', DISK_ANSWER_MS, 'DISK_ANSWER_MS',
      'The run is assumed to be live', DISK, INTERNAL],
    ['`init()` of a resumed or later run on an undeclared node: the head node', HEAD_WAIT_MS, 'HEAD_WAIT_MS',
      'The node chooses its run without the head node', PEERS],
    ['`init(key=…, resume=…)` on a declared node: the head node\'s run', HEAD_WAIT_MS, 'HEAD_WAIT_MS',
      'The node chooses the run by its key alone, and warns', 'test/launchers/keys.long.test.ts'],
    ['`init()` in a step of a wrapped Slurm script: the choice of its run', STEP_WAIT_MS, 'STEP_WAIT_MS',
      'The node chooses the run itself, and warns', 'test/launchers/steps.long.test.ts'],
    ['`init()`: creating the journal in /dev/shm', 0, 'No disk access', '—', DISK, INTERNAL],
    [
      '… if /dev/shm is full, or RANKZERO_SHM_DIR is on a disk',
      PLACES * DISK_ANSWER_MS,
      '3 × DISK_ANSWER_MS',
      'Points are dropped and counted until a background retry creates the journal',
      DISK,
      INTERNAL,
    ],
    [
      '`log()`, `params()` and `text()` with a mapped journal',
      0,
      'Memory writes only',
      '—',
      `${DISK}, ${HEAD}`,
      INTERNAL,
    ],
    [
      'First access to `run.id` or `run.dir` in unsupervised Python',
      ID_WAIT_MS,
      'ID_WAIT_MS',
      'The value is `None` until the agent has found the run',
      'test/python/handle.test.ts',
    ],
    [
      '`wait()` and `use()` of an artifact, without progress',
      ANSWER_SILENCE_MS,
      'ANSWER_SILENCE_MS',
      '`wait()` warns and returns no version; `use()` raises',
      'test/artifact/answers.long.test.ts',
    ],
    [
      '`artifacts()`, `use()`, `read()` and `runs()`: the first answer of the disk',
      DISK_ANSWER_MS,
      'DISK_ANSWER_MS',
      'The call raises `TIMEOUT`',
      'test/bounds/status.alone.long.test.ts',
    ],
    ['`end()`', 0, 'Process exit waits instead', '—', HEAD],
    ['… in Python, with values still pending on a device', EXIT_TIMEOUT_MS, 'RANKZERO_EXIT_TIMEOUT',
      'The values are counted as lost', 'test/python/device.long.test.ts'],
    ['Exit under `rankzero run`', 0, 'The supervisor waits instead', '—', HEAD, INTERNAL],
    ['Exit without a supervisor (Node)', EXIT_TIMEOUT_MS, 'RANKZERO_EXIT_TIMEOUT',
      'stderr reports undelivered data; the agent or `sync` delivers it', `${DISK}, ${HEAD}, ${NET}`],
    ['… in Python: exit, `sys.exit`, exception, multiprocessing children', EXIT_TIMEOUT_MS + SHELL_MS,
      'RANKZERO_EXIT_TIMEOUT + SHELL_MS', 'As above', `${DISK}, ${HEAD}`],
    ['… ranks that never joined', EXIT_TIMEOUT_MS / 2, 'RANKZERO_EXIT_TIMEOUT / 2',
      'The run ends without them, unless they are alive on this node', 'test/scenario/exit.long.test.ts'],
    ['… ranks still running after a failure', EXIT_FAILED_GRACE_MS, 'EXIT_FAILED_GRACE_MS',
      'The last rank ends the run', 'test/agent/core-exit.test.ts', INTERNAL],
    ['SIGTERM without a supervisor, to a container\'s command or a Python rank', EXIT_TIMEOUT_MS,
      'RANKZERO_EXIT_TIMEOUT', 'As for exit', 'test/scenario/exit.long.test.ts'],
    ['Any other fatal signal', 0, 'No exit hook runs', 'The agent delivers the remaining records',
      'test/scenario/deaths.long.test.ts', INTERNAL],
    ['Exit of a child process without a rank', 0, 'Its parent waits instead', '—',
      'test/python/children.long.test.ts', INTERNAL],
  ],
}

const DAEMONS: Part = {
  title: 'Agent and aggregator (in the background)',
  rows: [
    ['Agent: delivery after SIGTERM', EXIT_TIMEOUT_MS, 'RANKZERO_EXIT_TIMEOUT',
      'Remaining data stays in the spool', 'test/agent/process.long.test.ts'],
    ['Agent: trainers have exited and there is no aggregator', EXIT_TIMEOUT_MS,
      'RANKZERO_EXIT_TIMEOUT since the last progress', 'Remaining data stays in the spool',
      'test/agent/process.long.test.ts'],
    ['Agent: trainers have exited and the aggregator accepts no data', HEAD_PATIENCE_MS, 'HEAD_PATIENCE_MS',
      'As above', 'test/agent/core-leave.test.ts', INTERNAL],
    ['… ledger replay, since its last progress', HEAD_PATIENCE_MS, 'HEAD_PATIENCE_MS', 'As above',
      'test/agent/replay.test.ts', INTERNAL],
    ['Agent in a Kubernetes pod: search for the other pods', JOIN_TIMEOUT_MS, 'JOIN_TIMEOUT_MS',
      'The pod logs to a separate run', 'test/agent/core-pod.test.ts'],
    ['Agent: git and package provenance after a short run', PROVENANCE_END_MS, 'PROVENANCE_END_MS',
      'That provenance is missing', 'test/agent/provenance.long.test.ts', INTERNAL],
    ['Aggregator: central configuration and API key commands', CONFIG_FETCH_MS + KEY_COMMAND_MS,
      'CONFIG_FETCH_MS + KEY_COMMAND_MS', 'It continues without them and logs the failure',
      'test/config/config.test.ts', INTERNAL],
    ['Aggregator: all ranks ended, and no supervisor or trainer is waiting', RUN_LINGER_MS, 'RUN_LINGER_MS',
      'The run ends', 'test/scenario/leaving.long.test.ts', INTERNAL],
    ['Aggregator: a silent node, after all others have ended', MEMBER_SILENT_MS, 'MEMBER_SILENT_MS',
      'The run ends; use `sync` on that node', 'test/state/members.test.ts'],
    ['Aggregator: ranks that never joined', JOIN_TIMEOUT_MS, 'JOIN_TIMEOUT_MS', 'Rows close without them',
      'test/state/seal.test.ts'],
    ['Aggregator: a backend request, with the lookup of an untrusted certificate\'s issuer',
      HTTP_CALL_MS + HTTP_ISSUER_MS, 'HTTP_CALL_MS + HTTP_ISSUER_MS',
      'It is retried with backoff', 'test/comet/http.long.test.ts', INTERNAL],
    ['… a repeated batch of MLflow metrics', HTTP_CALL_MS + HTTP_ISSUER_MS + MLFLOW_REPEAT_PATIENCE_MS,
      'HTTP_CALL_MS + HTTP_ISSUER_MS + MLFLOW_REPEAT_PATIENCE_MS', 'It is retried with backoff',
      'test/backend/mlflow-repeat.test.ts', INTERNAL],
    ['… an upload whose last bytes are in socket buffers',
      HTTP_CALL_MS + HTTP_UNSENT_BYTES_MAX / HTTP_RATE_MIN + HTTP_ISSUER_MS,
      'HTTP_CALL_MS + HTTP_UNSENT_BYTES_MAX / HTTP_RATE_MIN + HTTP_ISSUER_MS',
      'It is retried, unless the server has the file', 'test/comet/http.long.test.ts', INTERNAL],
    ['… an upload in progress, since its last progress', HTTP_CALL_MS + HTTP_ISSUER_MS,
      'HTTP_CALL_MS + HTTP_ISSUER_MS', 'It is retried, unless the server has the file',
      'test/comet/http.long.test.ts', INTERNAL],
  ],
}

const COMMANDS: Part = {
  title: 'Other commands',
  rows: [
    ['Any command: each disk that it reads', DISK_ANSWER_MS, 'DISK_ANSWER_MS',
      'Exit 1 (`TIMEOUT`); nothing is changed', DISK],
    ['A read under `rankzero run`: each program that has exited, then its status', EXIT_TIMEOUT_MS,
      'RANKZERO_EXIT_TIMEOUT', 'The read warns. Later reads warn without waiting for that program',
      'test/reader/pending-programs.test.ts'],
    ['`sync`: checking for a live aggregator on another host', FOREIGN_HEAD_MS, 'FOREIGN_HEAD_MS',
      '`sync` takes over the run', 'test/scenario/nodes.long.test.ts', INTERNAL],
    ['`sync`: aggregator startup, since the replay\'s last progress', DAEMON_READY_MS, 'DAEMON_READY_MS',
      'Exit 4', REPLAY, INTERNAL],
    ['`sync`: a run whose disk is full', SYNC_FULL_DISK_MS, 'SYNC_FULL_DISK_MS', 'Exit 4',
      'test/scenario/full-disk.long.test.ts', INTERNAL],
    ['`sync`: a run that makes no progress', SYNC_STALL_MS, 'SYNC_STALL_MS', 'Exit 4',
      'test/scenario/leaving.long.test.ts'],
    ['`doctor`: resolving and connecting to the head node', HOST_LOOKUP_MS + 2 * CONNECT_MS,
      'HOST_LOOKUP_MS + 2 × CONNECT_MS (two ports)', 'Reported as a problem', NET, INTERNAL],
    ['`doctor --backend comet`: all server checks', COMET_CHECK_MS + HTTP_ISSUER_MS,
      'COMET_CHECK_MS + HTTP_ISSUER_MS', 'Reported as a problem', 'test/comet/doctor.long.test.ts', INTERNAL],
  ],
}

const PARTS = [START, DURING, AFTER, TRAINER, DAEMONS, COMMANDS]

export const BOUNDS: readonly Bound[] = PARTS.flatMap(({ rows }) =>
  rows.map(([path, ms, made, left, test]) => ({ path, ms, made, left, test })))

const NO_BOUND = [
  '`--on-collision wait` waits until the run key is free, or until a signal arrives.',
  '`status --watch` and `console --follow` continue until the run ends.',
  '`rankzero run` never exits before COMMAND. A COMMAND on a hung disk starts when the disk recovers.',
  'If shared memory is full, or RANKZERO_SHM_DIR is on a disk, `log()` writes to disk. A disk that starts to',
  '  hang then blocks the call and the exit of the process.',
  '`asset()` and the file methods of the `comet_ml` drop-in copy in the calling thread, so a hung disk',
  '  blocks them.',
  'An upload that makes progress may take up to an hour. `sync` and the end of the run wait',
  '  for it. Uploads to W&B continue in the background instead of delaying the end.',
  'A command that is already reading when its disk hangs is blocked by the kernel until the disk recovers.',
  '  This also blocks the agent and the aggregator, but training does not wait for them.',
  'The disk on which rankzero, Node or Python is installed is assumed to respond.',
]

const GENERATED =
  '<!-- Generated by test/reference/bounds.ts. Update with `npx vitest run test/reference -u`. -->'

const tableOf = ({ rows }: Part): string[] => [
  '| Waiting for | Seconds | On timeout |',
  '|---|---|---|',
  ...rows.filter(([, , , , , isInternal]) => !isInternal).map(([path, ms, made, left]) => {
    const seconds = Number((ms / 1000).toFixed(2))
    const setting = /RANKZERO_\w+|--[a-z-]+/.exec(made)?.[0]
    return `| ${path} | ${seconds}${setting === undefined ? '' : ` (\`${setting}\`)`} | ${left} |`
  }),
]

export function boundsPage(): string {
  return [
    '# Timeouts',
    '',
    GENERATED,
    '',
    'These tables give the longest time that rankzero waits when a network, disk or process hangs. They',
    'assume the default `--exit-timeout` and a machine that is not overloaded. COMMAND is your training',
    'command. A row that begins with `…` is a case of the row above.',
    '',
    'A timeout with a [setting](settings.md) in parentheses can be changed; 0 disables the wait. Requests',
    'to trackers have [their own timeouts](tracker-support.md#timeouts-and-retries), and',
    '`test/reference/bounds.ts` also lists the internal ones.',
    '',
    'The *supervisor* is `rankzero run`, and [Concepts](../concepts.md) explains the other processes. A node',
    'is [undeclared](../guide/nodes.md#a-script-on-each-node) if its supervisor knows of no other nodes.',
    ...PARTS.flatMap((part) => ['', `## ${part.title}`, '', ...tableOf(part)]),
    '',
    '## Waits without a timeout',
    '',
    ...NO_BOUND.map((line) => line.startsWith(' ') ? line : `- ${line}`),
    '',
  ].join('\n')
}
