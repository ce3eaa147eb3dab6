/**
 * Room config, first half: every setting, written once. To add one, add an entry here: flag, `--help`,
 * variable, file, check and the page of settings (docs/reference/settings.md) come from it.
 *
 * Invariants: the name says flag and variable (`exitTimeoutMs`: `--exit-timeout`, `RANKZERO_EXIT_TIMEOUT`);
 * it holds no zod (kinds.ts), since trainers read their few settings here.
 */
import { join } from 'node:path'
import { usualLockDirs } from '../base/home.ts'
import {
  EXIT_TIMEOUT_MS, JOIN_TIMEOUT_MS, OVERFLOW_CAP_BYTES, SEAL_AFTER_MS, SPOOL_CAP_BYTES,
} from '../base/limits.ts'
import { SYSTEM_INTERVAL_MS } from './limits.ts'
import {
  bytes, choice, count, digest, flag, host, interval, key, names, notes, path, publicKey, rules, run, runsDir,
  seconds, step, servers, text, url, whole, type Setting,
} from './kinds.ts'
import { OF_TRACKERS, TRACKERS } from './settings-trackers.ts'

const OF_RUN = {
  project: text({
    flag: '--project <P>', env: ['RANKZERO_PROJECT', 'COMET_PROJECT_NAME', 'MLFLOW_EXPERIMENT_NAME'],
    code: true, initial: 'default', help: 'set the project that the run belongs to',
    more: 'A run key is unique within its project',
  }),
  name: text({
    flag: '--name <N>', env: ['RANKZERO_NAME', 'COMET_START_EXPERIMENT_NAME'], code: true, initial: null,
    help: 'set the display name of the run; defaults to the run ID',
  }),
  key: text({
    flag: '--key <K>', env: ['RANKZERO_KEY', 'COMET_EXPERIMENT_KEY'], code: true, initial: null,
    help: 'set the run key, which only one run can hold at a time; generated if omitted',
  }),
  group: text({
    flag: '--group <G>', env: ['RANKZERO_GROUP'], code: true, initial: null, handOn: ['flag', 'file'],
    help: 'add the run to a group, such as a sweep',
  }),
  tags: names({
    flag: '--tags <T,...>', env: ['RANKZERO_TAGS', 'COMET_START_EXPERIMENT_TAGS'], initial: [],
    handOn: ['flag', 'file'], help: 'tag the run',
    more: 'Tags from `init()` and `run.tags()` are added to these',
  }),
  notes: notes({
    flag: '--notes <TEXT>', env: ['RANKZERO_NOTES'], code: true, initial: null, handOn: ['flag', 'file'],
    help: 'describe the run in free text',
  }),
  onCollision: choice('fail', 'wait', 'rename')({
    flag: '--on-collision <how>', env: ['RANKZERO_ON_COLLISION'], initial: 'fail',
    help: 'choose what happens if another run holds the run key: fail, wait or rename',
  }),
  dir: runsDir({
    flag: '--dir <D>', env: ['RANKZERO_DIR'], initial: (cwd) => join(cwd, 'rankzero'), shown: './rankzero',
    code: true, help: 'set the directory or the S3 bucket that contains the runs',
  }),
  resume: run({
    flag: '--resume <how>', env: ['RANKZERO_RESUME'], code: true, initial: null,
    help: 'continue the newest run with this key if there is one (allow), require one (must), or require '
      + 'that there is none (never); any other value is the RUN to continue',
  }),
  forkFrom: run({
    flag: '--fork-from <RUN>', env: ['RANKZERO_FORK_FROM'], code: true, initial: null,
    help: 'start the new run with a copy of the history of RUN before --fork-step',
  }),
  forkStep: step({
    flag: '--fork-step <N>', env: ['RANKZERO_FORK_STEP'], code: true, initial: null,
    help: 'set the first step that is not copied from --fork-from',
  }),
  role: text({
    flag: '--role <R>', env: ['RANKZERO_ROLE'], code: true, initial: null, handOn: ['flag', 'file'],
    help: 'set the role of this job, such as eval; ranks, steps and health are tracked per role',
  }),
}

const OF_COMMAND = {
  nproc: count({
    flag: '--nproc <N>', env: ['RANKZERO_NPROC'], initial: null,
    help: 'start N copies of COMMAND, as ranks 0 to N-1',
  }),
  console: choice('collapse', 'prefix', 'raw')({
    flag: '--console <how>', env: ['RANKZERO_CONSOLE'], initial: null,
    shown: 'collapse with --nproc, else raw',
    help: 'with --nproc, show identical lines from several ranks once (collapse), '
      + 'prefix each line with its rank (prefix), or pass output through (raw)',
  }),
  capture: flag({
    flag: '--no-capture', env: ['RANKZERO_CAPTURE'], initial: true, shown: 'yes under rankzero run',
    help: 'record what each rank prints after init(), for rankzero console and the Logs tab',
    no: 'do not record what ranks print, except with --nproc',
  }),
  onFailure: choice('stop', 'continue')({
    flag: '--on-failure <how>', env: ['RANKZERO_ON_FAILURE'], initial: 'stop',
    help: 'with --nproc, choose what happens to the other ranks when one fails: stop or continue',
  }),
  exitTimeoutMs: seconds({
    flag: '--exit-timeout <S>', env: ['RANKZERO_EXIT_TIMEOUT'], initial: EXIT_TIMEOUT_MS, handOn: ['file'],
    help: 'wait up to this many seconds at exit for pending data to be delivered',
  }),
  forwardSignals: flag({
    flag: '--forward-signals', env: ['RANKZERO_FORWARD_SIGNALS'], initial: null, shown: 'automatic',
    help: 'always forward SIGINT and SIGTERM to COMMAND, even if it also receives them directly',
    no: 'never forward signals to COMMAND',
  }),
  stopSignal: choice('TERM', 'USR1')({
    flag: '--stop-signal <signal>', env: ['RANKZERO_STOP_SIGNAL'], initial: null,
    help: 'withhold this signal from COMMAND, and make should_stop() return true on all ranks instead',
  }),
  passKeys: flag({
    flag: '--pass-keys', env: ['RANKZERO_PASS_KEYS'], initial: false,
    help: 'keep API key variables in the environment of COMMAND',
  }),
  pythonPath: flag({
    flag: '--no-python-path', env: ['RANKZERO_PYTHON_PATH'], initial: true,
    help: 'append the bundled Python client to PYTHONPATH for COMMAND',
    no: 'do not append the bundled Python client to PYTHONPATH',
  }),
  autoLog: flag({
    flag: '--no-auto-log', env: ['RANKZERO_AUTO_LOG'], initial: true, handOn: ['flag', 'file'],
    help: 'log PyTorch step times, learning rate and gradient norm automatically, as torch/*',
    no: 'disable automatic logging of PyTorch metrics (torch/*); '
      + 'with --no-diagnosis, this saves about 0.5 ms per step',
  }),
  take: names({
    flag: '--take <T,...>', env: ['RANKZERO_TAKE'], initial: [], handOn: ['flag', 'file'],
    help: 'intercept wandb, comet or tensorboard calls and log them to this run, without code changes; '
      + 'wandb+ and tensorboard+ keep logging to that tracker too',
  }),
}

const OF_NODES = {
  nodes: whole({
    flag: '--nodes <N>', env: ['RANKZERO_NODES'], initial: null, shown: 'detected from the launcher',
    help: 'declare that N nodes each run this job under rankzero run; requires --node-rank and --head',
  }),
  nodeRank: whole({
    flag: '--node-rank <I>', env: ['RANKZERO_NODE_RANK'], initial: null,
    help: 'with --nodes, set the number of this node; node 0 is the head node',
  }),
  head: host({
    flag: '--head <HOST>', env: ['RANKZERO_HEAD'], initial: null, shown: 'discovered automatically',
    handOn: ['flag', 'file'],
    help: 'set the host or host:port of the head node, if other nodes cannot discover it',
  }),
  secretFile: path({
    flag: '--secret-file <FILE>', env: ['RANKZERO_SECRET_FILE'], initial: null, shown: 'in the run directory',
    handOn: ['flag', 'file'],
    help: 'read the run secret from this file (mode 0600); '
      + 'required on every node if the nodes do not share the run directory',
  }),
  systemMetrics: interval({
    flag: '--system-metrics [S]', env: ['RANKZERO_SYSTEM_METRICS'], initial: SYSTEM_INTERVAL_MS,
    handOn: ['flag'],
    help: 'sample CPU, memory, network, disk and GPU usage on each node every S seconds, as sys/*; '
      + 'a bare 1 means yes, so write 1s for one second',
    no: 'disable system metrics',
  }),
  mode: choice('enabled', 'disabled')({
    env: ['RANKZERO_MODE'], code: true, initial: 'enabled', handOn: ['file'],
    help: 'with disabled, every call succeeds without starting a process or writing a file',
    more: '`rankzero run` then only runs COMMAND',
  }),
  provenance: flag({
    flag: '--no-provenance', env: ['RANKZERO_PROVENANCE'], initial: true, handOn: ['flag', 'file'],
    help: 'record provenance: command, git commit and diff, packages and GPUs',
    no: 'do not record provenance (command, git commit and diff, packages and GPUs)',
  }),
  diagnosis: flag({
    flag: '--no-diagnosis', env: ['RANKZERO_DIAGNOSIS'], initial: true, handOn: ['flag', 'file'],
    help: 'diagnose hangs, stragglers, crashes and numerical faults in Python ranks',
    no: 'disable diagnosis (hangs, stragglers, crashes, numerical faults and goodput); '
      + 'with --no-auto-log, this saves about 0.5 ms per PyTorch step',
  }),
  onHang: choice('report', 'abort')({
    flag: '--on-hang <how>', env: ['RANKZERO_ON_HANG'], initial: 'report', handOn: ['flag', 'file'],
    help: 'choose what happens when the job hangs: report it, or abort the job after saving its stacks',
  }),
  onNan: choice('report', 'abort')({
    flag: '--on-nan <how>', env: ['RANKZERO_ON_NAN'], initial: 'report', handOn: ['flag', 'file'],
    help: 'report the first NaN, or also abort the job once PyTorch weights have stayed NaN for 100 steps',
  }),
  lockDir: path({
    env: ['RANKZERO_LOCK_DIR'], initial: () => usualLockDirs()[0]!, shown: '~/.rankzero/locks',
    help: 'directory for run key locks; collisions are detected between runs that share it',
    more: 'If the home directory cannot hold locks, a node-local directory in /tmp or else /dev/shm is used',
  }),
  lockServers: servers({
    env: ['RANKZERO_LOCK_SERVERS'], initial: [],
    help: 'etcd client URLs, used to lock run keys across hosts that do not share a lock directory',
    more: 'A run keeps the servers it started with, unless you set others or `none`',
  }),
  lockUser: text({
    env: ['RANKZERO_LOCK_USER'], initial: null, help: 'etcd user name, if authentication is enabled',
  }),
  lockPassword: key({
    env: ['RANKZERO_LOCK_PASSWORD'], initial: null, optional: true, help: 'etcd password',
  }),
  shmDir: path({
    env: ['RANKZERO_SHM_DIR'], initial: null, shown: '/dev/shm/rankzero-UID', handOn: ['file'],
    help: 'shared-memory directory for journals',
  }),
  overflowCap: bytes({
    env: ['RANKZERO_OVERFLOW_CAP'], initial: OVERFLOW_CAP_BYTES, handOn: ['file'],
    help: 'maximum size of the journal overflow segments of each rank; '
      + 'further points are dropped and counted as lost',
  }),
  spoolCap: bytes({
    env: ['RANKZERO_SPOOL_CAP'], initial: SPOOL_CAP_BYTES,
    help: 'maximum size of the disk spool of each node; further points are dropped and counted as lost',
  }),
  sealAfterMs: seconds({
    env: ['RANKZERO_SEAL_AFTER'], initial: SEAL_AFTER_MS,
    help: 'how long a row waits for missing ranks before it closes',
  }),
  joinTimeoutMs: seconds({
    env: ['RANKZERO_JOIN_TIMEOUT'], initial: JOIN_TIMEOUT_MS,
    help: 'how long rows wait for ranks that have not joined the run',
  }),
}

/** What backends get (`Means.settings`). */
const OF_BACKENDS = {
  backend: names({
    flag: '--backend <B,...>', env: ['RANKZERO_BACKEND'], initial: ['local'], handOn: ['flag', 'file'],
    help: 'send the run to these backends', more: 'A repeated flag adds to the list',
  }),
  rankSeries: choice('none', 'outliers', 'all')({
    flag: '--rank-series <which>', env: ['RANKZERO_RANK_SERIES'], initial: 'none', handOn: ['flag'],
    help: 'send per-rank series to trackers: none, outliers (lowest, highest and non-finite ranks) or all',
    more: 'Each is named `<metric>/rank/<n>`. With `all`, TensorBoard gets one run per rank',
  }),
  caBundle: path({
    env: ['RANKZERO_CA_BUNDLE', 'COMET_INCLUDE_CUSTOM_CA_BUNDLE'], initial: null,
    help: 'PEM file or directory of additional CA certificates to trust for backends and etcd',
  }),
  debug: flag({
    flag: '--debug', env: ['RANKZERO_DEBUG'], initial: false, handOn: ['flag', 'file'],
    help: 'log backend HTTP requests to requests.log in the run directory, with credentials removed',
  }),
  jsonlDir: path({
    env: ['RANKZERO_JSONL_DIR'], initial: null, shown: 'rows.jsonl in the run directory',
    help: 'output directory of the jsonl backend, with one `<run id>.jsonl` file per run',
  }),
  tensorboardDir: path({
    env: ['RANKZERO_TENSORBOARD_DIR'], initial: null, shown: 'the run directory',
    help: 'output directory of the tensorboard backend, with one subdirectory per run',
  }),
  webhookUrl: key({
    env: ['RANKZERO_WEBHOOK_URL'], initial: null,
    help: 'URL that the webhook backend posts to; treated as a secret because it may contain a token',
  }),
  webhookSecret: key({
    env: ['RANKZERO_WEBHOOK_SECRET'], initial: null, optional: true,
    help: 'secret used to sign webhook requests; without it they are unsigned',
  }),
}

const OF_ARTIFACTS = {
  keep: rules({
    env: ['RANKZERO_KEEP'], initial: [],
    help: 'retention rules that select the artifact versions `rankzero artifacts gc` keeps',
    more: 'The first rule that matches an artifact name applies. If none matches, all versions are kept',
  }),
}

const OF_CONFIGURATION = {
  config: path({
    flag: '--config <FILE>', env: ['RANKZERO_CONFIG'], own: true, initial: null,
    shown: '~/.rankzero/config.json, if it exists', help: 'read settings from this configuration file',
  }),
  configUrl: url({
    env: ['RANKZERO_CONFIG_URL'], own: true, initial: null,
    help: 'URL of the central configuration; must be https, except on localhost',
  }),
  configSha256: digest({
    env: ['RANKZERO_CONFIG_SHA256'], own: true, initial: null,
    help: 'required SHA-256 digest of the central configuration',
  }),
  configPublicKey: publicKey({
    env: ['RANKZERO_CONFIG_PUBLIC_KEY'], own: true, initial: null,
    help: 'public key used to verify the signature of the central configuration',
  }),
}

/** As `--help` and the page of settings have them. */
export const SECTIONS = {
  'Run': OF_RUN, 'COMMAND': OF_COMMAND, 'Nodes and data': OF_NODES, 'Backends': OF_BACKENDS,
  ...TRACKERS, 'Artifacts': OF_ARTIFACTS, 'Configuration': OF_CONFIGURATION,
}

export const SETTINGS = {
  ...OF_RUN, ...OF_COMMAND, ...OF_NODES, ...OF_BACKENDS, ...OF_TRACKERS, ...OF_ARTIFACTS,
  ...OF_CONFIGURATION,
}
export type SettingName = keyof typeof SETTINGS
export type Settings = {
  -readonly [N in SettingName]: typeof SETTINGS[N] extends Setting<infer T> ? T : never
}
export const SETTING_NAMES = Object.keys(SETTINGS) as SettingName[]

const FOR_BACKENDS = { tags: OF_RUN.tags, ...OF_BACKENDS, ...OF_TRACKERS }
export type BackendSettings = Pick<Settings, keyof typeof FOR_BACKENDS>
export const BACKEND_SETTINGS = Object.keys(FOR_BACKENDS) as (keyof BackendSettings)[]
