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
  bytes, choice, count, digest, flag, host, interval, key, names, notes, path, publicKey, rules, run,
  seconds, servers, text, url, type Setting,
} from './kinds.ts'
import { OF_TRACKERS, TRACKERS } from './settings-trackers.ts'

const OF_RUN = {
  project: text({
    flag: '--project <P>', env: ['RANKZERO_PROJECT', 'COMET_PROJECT_NAME', 'MLFLOW_EXPERIMENT_NAME'],
    code: true, initial: 'default', help: 'project of the experiment',
    more: 'Together with the key it names what one run may hold',
  }),
  name: text({
    flag: '--name <N>', env: ['RANKZERO_NAME', 'COMET_START_EXPERIMENT_NAME'], code: true, initial: null,
    help: 'name of the experiment; without one, the run id',
  }),
  key: text({
    flag: '--key <K>', env: ['RANKZERO_KEY', 'COMET_EXPERIMENT_KEY'], code: true, initial: null,
    help: 'experiment key, held by one run at a time; without one, it is generated',
  }),
  group: text({
    flag: '--group <G>', env: ['RANKZERO_GROUP'], code: true, initial: null, handOn: ['flag', 'file'],
    help: 'group of runs that this one belongs to, such as a sweep',
  }),
  notes: notes({
    flag: '--notes <TEXT>', env: ['RANKZERO_NOTES'], code: true, initial: null, handOn: ['flag', 'file'],
    help: 'what the run is about, for people',
  }),
  onCollision: choice('fail', 'wait', 'rename')({
    flag: '--on-collision <how>', env: ['RANKZERO_ON_COLLISION'], initial: 'fail',
    help: 'what to do when another run holds the key: fail, wait or rename',
  }),
  dir: path({
    flag: '--dir <D>', env: ['RANKZERO_DIR'], initial: (cwd) => join(cwd, 'rankzero'), shown: './rankzero',
    help: 'parent of the run directories',
  }),
  resume: run({
    flag: '--resume <RUN>', env: ['RANKZERO_RESUME'], initial: null,
    help: 'run to go on with, instead of a new one',
  }),
}

const OF_COMMAND = {
  nproc: count({
    flag: '--nproc <N>', env: ['RANKZERO_NPROC'], initial: null,
    help: 'start COMMAND N times, as ranks 0 to N-1',
  }),
  console: choice('collapse', 'prefix', 'raw')({
    flag: '--console <how>', env: ['RANKZERO_CONSOLE'], initial: null,
    shown: 'collapse with --nproc, else raw',
    help: 'with --nproc, show equal lines of several ranks as one (collapse), each line with its rank '
      + '(prefix), or output as it comes (raw)',
  }),
  onFailure: choice('stop', 'continue')({
    flag: '--on-failure <how>', env: ['RANKZERO_ON_FAILURE'], initial: 'stop',
    help: 'with --nproc, when a worker fails: stop the others, or continue',
  }),
  exitTimeoutMs: seconds({
    flag: '--exit-timeout <S>', env: ['RANKZERO_EXIT_TIMEOUT'], initial: EXIT_TIMEOUT_MS, handOn: ['file'],
    help: 'seconds that an exit may wait for what is not delivered yet',
  }),
  forwardSignals: flag({
    flag: '--forward-signals', env: ['RANKZERO_FORWARD_SIGNALS'], initial: null, shown: 'as COMMAND needs',
    help: 'send INT and TERM on to COMMAND, whoever else got them', no: 'never send them on',
  }),
  passKeys: flag({
    flag: '--pass-keys', env: ['RANKZERO_PASS_KEYS'], initial: false,
    help: 'leave variables that hold API keys in the environment of COMMAND',
  }),
  pythonPath: flag({
    flag: '--no-python-path', env: ['RANKZERO_PYTHON_PATH'], initial: true,
    help: 'append our Python client to PYTHONPATH of COMMAND',
    no: 'do not append our Python client to PYTHONPATH of COMMAND',
  }),
  autoLog: flag({
    flag: '--no-auto-log', env: ['RANKZERO_AUTO_LOG'], initial: true, handOn: ['flag', 'file'],
    help: 'log what PyTorch tells by itself, as torch/…: times of a step, learning rate, gradient norm',
    no: 'do not log what PyTorch tells by itself, as torch/…',
  }),
  take: names({
    flag: '--take <T,...>', env: ['RANKZERO_TAKE'], initial: [], handOn: ['flag', 'file'],
    help: 'log what COMMAND says to these trackers, wandb or tensorboard, without a change of its code; with '
      + 'a + behind a name that tracker gets it, too',
  }),
}

const OF_NODES = {
  head: host({
    flag: '--head <HOST>', env: ['RANKZERO_HEAD'], initial: null, shown: 'found', handOn: ['flag', 'file'],
    help: 'host, or host:port, of the head, where other nodes cannot find it otherwise',
  }),
  secretFile: path({
    flag: '--secret-file <FILE>', env: ['RANKZERO_SECRET_FILE'], initial: null, shown: 'in the run directory',
    handOn: ['flag', 'file'],
    help: 'file of mode 0600 with the run secret; needed on each node if nodes share no run directory',
  }),
  systemMetrics: interval({
    flag: '--system-metrics [S]', env: ['RANKZERO_SYSTEM_METRICS'], initial: SYSTEM_INTERVAL_MS,
    handOn: ['flag'],
    help: 'sample CPU, memory, network, disk and GPU of each node every S seconds, into metrics sys/…',
    no: 'do not sample the nodes',
  }),
  provenance: flag({
    flag: '--no-provenance', env: ['RANKZERO_PROVENANCE'], initial: true, handOn: ['flag', 'file'],
    help: 'keep with the run what made it: command, git commit and changes, packages, GPUs',
    no: 'do not keep with the run what made it: command, git commit and changes, packages, GPUs',
  }),
  lockDir: path({
    env: ['RANKZERO_LOCK_DIR'], initial: () => usualLockDirs()[0]!, shown: '~/.rankzero/locks',
    help: 'directory of the locks; runs exclude each other as far as they share it',
    more: 'Where the home directory takes none: one of this node in /tmp, else in /dev/shm',
  }),
  lockServers: servers({
    env: ['RANKZERO_LOCK_SERVERS'], initial: [],
    help: 'client URLs of etcd: runs on hosts that share no lock directory exclude each other by it',
    more: 'A run keeps to those that it began with, unless others are set, or `none`',
  }),
  lockUser: text({
    env: ['RANKZERO_LOCK_USER'], initial: null, help: 'user of lockServers, if etcd has users',
  }),
  lockPassword: key({
    env: ['RANKZERO_LOCK_PASSWORD'], initial: null, optional: true, help: 'password of lockUser',
  }),
  shmDir: path({
    env: ['RANKZERO_SHM_DIR'], initial: null, shown: '/dev/shm/rankzero-UID', handOn: ['file'],
    help: 'directory of the journals, in shared memory',
  }),
  overflowCap: bytes({
    env: ['RANKZERO_OVERFLOW_CAP'], initial: OVERFLOW_CAP_BYTES, handOn: ['file'],
    help: 'per rank: what may wait in overflow segments before loss is counted',
  }),
  spoolCap: bytes({
    env: ['RANKZERO_SPOOL_CAP'], initial: SPOOL_CAP_BYTES,
    help: 'per node: what the agent may spool to disk before loss is counted',
  }),
  sealAfterMs: seconds({
    env: ['RANKZERO_SEAL_AFTER'], initial: SEAL_AFTER_MS,
    help: 'a row waits this long for ranks that never logged its metric',
  }),
  joinTimeoutMs: seconds({
    env: ['RANKZERO_JOIN_TIMEOUT'], initial: JOIN_TIMEOUT_MS,
    help: 'rows wait this long for ranks that have not joined',
  }),
}

/** What backends get (`Means.settings`). */
const OF_BACKENDS = {
  backend: names({
    flag: '--backend <B,...>', env: ['RANKZERO_BACKEND'], initial: ['local'], handOn: ['flag'],
    help: 'where the session is delivered to',
  }),
  debug: flag({
    flag: '--debug', env: ['RANKZERO_DEBUG'], initial: false, handOn: ['flag', 'file'],
    help: 'log each HTTP call of a backend in requests.log of the run directory, without keys',
  }),
  jsonlDir: path({
    env: ['RANKZERO_JSONL_DIR'], initial: null, shown: 'the run directory, as rows.jsonl',
    help: 'directory of the files of backend jsonl, `<run id>.jsonl` each',
  }),
  tensorboardDir: path({
    env: ['RANKZERO_TENSORBOARD_DIR'], initial: null, shown: 'the run directory',
    help: 'directory of the event files of backend tensorboard, a folder per run',
  }),
  webhookUrl: key({
    env: ['RANKZERO_WEBHOOK_URL'], initial: null,
    help: 'where backend webhook posts to; may hold a token, so it is kept as a key is',
  }),
  webhookSecret: key({
    env: ['RANKZERO_WEBHOOK_SECRET'], initial: null, help: 'what backend webhook signs with',
  }),
}

const OF_ARTIFACTS = {
  keep: rules({
    env: ['RANKZERO_KEEP'], initial: [],
    help: 'which versions of artifacts `rankzero artifacts gc` keeps, by name',
    more: 'The first rule that fits a name decides; a name without a rule keeps all',
  }),
}

const OF_CONFIGURATION = {
  config: path({
    flag: '--config <FILE>', env: ['RANKZERO_CONFIG'], own: true, initial: null,
    shown: '~/.rankzero/config.json, if it is there', help: 'configuration file',
  }),
  configUrl: url({
    env: ['RANKZERO_CONFIG_URL'], own: true, initial: null,
    help: 'central configuration: https, or http of this host',
  }),
  configSha256: digest({
    env: ['RANKZERO_CONFIG_SHA256'], own: true, initial: null,
    help: 'digest that the central configuration must have',
  }),
  configPublicKey: publicKey({
    env: ['RANKZERO_CONFIG_PUBLIC_KEY'], own: true, initial: null,
    help: 'who must have signed the central configuration',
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

export type BackendSettings = Pick<Settings, keyof typeof OF_BACKENDS | keyof typeof OF_TRACKERS>
export const BACKEND_SETTINGS =
  Object.keys({ ...OF_BACKENDS, ...OF_TRACKERS }) as (keyof BackendSettings)[]
