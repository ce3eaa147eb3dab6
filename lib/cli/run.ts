import type { Command } from 'commander'
import { ignoringBackends } from '../config/backend-settings.ts'
import { keyVariables } from '../config/keys.ts'
import { findSetting, settingOf, variableText, type Sources } from '../config/find.ts'
import { BACKEND_SETTINGS, SETTING_NAMES, type SettingName, type Settings } from '../config/settings.ts'
import { SYSTEM_INTERVAL_MS } from '../config/limits.ts'
import { outboxEndMs } from '../delivery/core-end.ts'
import { isBucketDir } from '../base/bucket-dir.ts'
import { refuseBucketMount } from '../base/bucket-mounts.ts'
import { RankzeroError } from '../base/errors.ts'
import { say } from '../base/terminal.ts'
import { RESUME_MODES } from '../launch/selection/attach.ts'
import type { Declared } from '../launch/selection/core-part.ts'
import { DECLARE_NODES, integerOption } from '../launch/selection/declared.ts'
import { runDisabled } from '../launch/disabled.ts'
import { supervise, type SuperviseOptions } from '../launch/index.ts'
import { EXIT_TIMEOUT_MS } from '../base/limits.ts'
import { CONSOLE_HOLD_MS, CONSOLE_STALL_MS } from '../launch/limits.ts'
import { lockDirsOf } from '../lock/meeting.ts'
import { parseHost } from '../rank/index.ts'
import { secretsOf } from '../record/secret-names.ts'
import { withoutSecrets } from '../record/secrets.ts'
import { ownCli } from '../daemon/spawn.ts'
// Not the room's door: that one loads zeromq, which the supervisor has no use for.
import { readKeys } from '../transport/secret.ts'
import { checkNames } from './options/backend-names.ts'
import { command, type Exit } from './define.ts'
import { parentOf } from '../reader/find-run.ts'
import { runToResume } from '../reader/run-to-resume.ts'
import { forkVariables, prepareFork } from './fork.ts'
import { addSettings, typedSettings } from './options/setting-options.ts'
import { commandSources } from './options/sources.ts'

export const runSubcommand = (exit: Exit): Command => addSettings(command('run'))
  .description('Run COMMAND, or N copies of it, and collect what all ranks log in one run.')
  .usage('[options] -- COMMAND...')
  .passThroughOptions()
  .argument('<COMMAND...>', 'The training command and its arguments')
  .addHelpText('after', `
Every option can also be set with a variable RANKZERO_<OPTION>, for example RANKZERO_EXIT_TIMEOUT.
The first line on stderr is "rankzero: run <id> <directory>". A job that continues a run then prints
"rankzero: resuming run <id>". After COMMAND exits, rankzero reports the first failure and any pending data.

Launchers:
  Put rankzero run in front of the launcher: on each node for torchrun, once for srun, mpirun or
  horovodrun. It also works inside a launcher (srun rankzero run -- python train.py); the supervisors
  of one job share one run. With --key, if each node runs a script or accelerate launch, also pass
  --nodes, --node-rank and --head.

Output with --nproc:
  A line that several ranks print within ${CONSOLE_HOLD_MS} ms is shown once, as "ranks 0–7: …". The full
  output is saved to console/rank-<n>.log in the run directory; view it with rankzero console. Except
  with --console raw, ranks write to pipes, with PYTHONUNBUFFERED=1, which close when the last rank
  exits. If the terminal blocks for ${CONSOLE_STALL_MS / 1000} s, output is skipped there, with a notice, so
  that training continues.

Several runs:
  Calling init() after end() starts the next run on all ranks, with its own directory, status and line
  on stderr. --name and --key apply to the first run, other options to all. Child processes log to
  their parent's run, unless they pass a different project, name, key or config. Processes of world
  size 1 that run at the same time get one run each.

Shutdown:
  After COMMAND exits, rankzero waits up to --exit-timeout (${EXIT_TIMEOUT_MS / 1000} s; 0 disables the wait)
  for all runs to end. Undelivered data is kept and reported on stderr. Other timeouts are listed in
  the manual, under Timeouts. SIGINT and SIGTERM are forwarded as SIGTERM to the launcher or the srun
  step, and SIGUSR1 and SIGUSR2 as they are, unless COMMAND has already received them.

Exit status:
  That of COMMAND, or 128+n for signal n. Before COMMAND starts: 2 for a usage error, 75 if the run key
  is held or the bucket is unavailable, 126 if COMMAND cannot be executed, 127 if it was not found.

Examples:
  rankzero run --project digits -- torchrun --nproc-per-node 4 train.py --epochs 3
  rankzero run --nproc 4 -- python3 train.py`)
  .action(async (words: string[], _flags: object, own: Command) => {
    const [flags, sources] = [typedSettings(own), commandSources()]
    for (const name of SETTING_NAMES.filter((one) => one !== 'resume' && flags[one] === '--')) {
      say(`${settingOf(name).flag} has no value, so it takes the '--' that follows it; pass one, or omit it`)
    }
    const options = superviseOptions(words, flags, sources)
    if (flags.systemMetrics === '1') {
      say(`--system-metrics 1 means yes, which samples every ${SYSTEM_INTERVAL_MS / 1000} s; `
        + 'for every second, pass --system-metrics 1s')
    }
    if (findSetting('mode', sources).value === 'disabled') return exit(await runDisabled(options))
    refuseBucketMount(options.dir)
    await prepareFork({ ...sources, flags })
    // What we start for disks and output has no use for keys; who has, is given its own environment.
    for (const name of options.secrets) delete process.env[name]
    exit(await supervise(options))
  })

/** As in lib/python/take. */
const TAKEN = ['wandb', 'tensorboard', 'comet']

function checkTaken(names: readonly string[]): void {
  if (names.includes('comet+')) {
    throw new RankzeroError('USAGE', '--take comet+ is not supported', 'use --take comet --backend comet')
  }
  const odd = names.find((name) => !TAKEN.includes(name.replace(/\+$/, '')))
  if (odd === undefined) return
  throw new RankzeroError('USAGE', `--take is '${odd}', which cannot be intercepted`,
    `use ${TAKEN.join(' or ')}; for MLflow, set MLFLOW_TRACKING_URI=rankzero://`)
}

/** Everything that can be wrong with the call is found here, before anything starts. */
export function superviseOptions(
  words: readonly string[], flags: NonNullable<Sources['flags']>, known: Sources,
): SuperviseOptions {
  const env = known.env as NodeJS.ProcessEnv
  const sources = ignoringBackends({ ...known, flags })
  const get = <N extends SettingName>(name: N): Settings[N] => findSetting(name, sources).value
  checkNames(get('backend'))
  checkTaken(get('take'))
  // An invalid flag is a usage error. The aggregator reports invalid variables, and training continues.
  for (const name of BACKEND_SETTINGS) get(name)
  const cli = ownCli(env)
  const forward = get('forwardSignals')
  const nproc = get('nproc')
  const resume = get('resume')
  if (resume?.startsWith('--')) {
    throw new RankzeroError('USAGE', `--resume needs a value, but is followed by '${resume}'`,
      'pass --key KEY --resume allow to continue the run with that key, or --resume RUN')
  }
  const resumed = resume === null || RESUME_MODES.includes(resume) ? null : runToResume(get('dir'), resume)
  // init() overrides what a file says.
  const final = (name: 'project' | 'name'): string | null => {
    const { value, origin } = findSetting(name, sources)
    return origin.from === 'flag' || origin.from === 'environment' ? value : null
  }
  const attach = {
    resume: resumed?.dir ?? resume, project: final('project'),
    name: withoutSecrets(final('name'), secretsOf(process.env)),
    'on-collision': get('onCollision'), backends: get('backend').join(),
  }
  const sessionArgs: string[] = []
  for (const [name, flag] of [['project', '--project'], ['name', '--name'], ['key', '--key']] as const) {
    const { value, origin } = findSetting(name, sources)
    if (value === null || origin.from !== 'flag') continue
    sessionArgs.push(`${flag}=${name === 'name' ? attach.name : value}`)
  }
  sessionArgs.push('--on-collision', get('onCollision'))
  // The script finds the run of an experiment key, which may be the digest of a run key.
  const isCometKey = findSetting('key', sources).origin.place === 'COMET_EXPERIMENT_KEY'
  const isKeyless = isCometKey && resume === null && get('take').includes('comet')
  if (isKeyless) sessionArgs.push('--keyless')
  // Its directory may have another name by now.
  if (resumed !== null) sessionArgs.push('--run-dir', resumed.dir)
  if (flags.exitTimeoutMs !== undefined && get('backend').some((name) => name !== 'local')) {
    sessionArgs.push('--end-timeout', `${outboxEndMs(get('exitTimeoutMs'))}`)
  }
  const secretFile = get('secretFile')
  if (secretFile !== null) readKeys(secretFile)
  const output = consoleOf(nproc, sources)
  // Unless output is raw, the supervisor records it from pipes. Only the ledger reaches a bucket in time.
  const capture = variableText('capture', get('capture') && (output === 'raw' || isBucketDir(get('dir'))))
  return {
    command: words, nproc, declared: declaredOf(sources), console: output, cli,
    env: { ...env, ...handedOn(sources), ...forkVariables(sources), RANKZERO_CAPTURE: capture },
    // COMMAND needs none: the aggregator delivers, and horovodrun shows its environment to all of the node.
    secrets: keyVariables(sources),
    attach, role: get('role'),
    resume: resumed?.run ?? null, sessionArgs, sessionEnv: sessionEnvOf(sources),
    dir: resumed === null ? get('dir') : parentOf(resumed), key: isKeyless ? null : get('key'),
    givenKey: isKeyless ? null : get('key'), lockDirs: lockDirsOf(findSetting('lockDir', sources)),
    onFailure: get('onFailure'), forwardSignals: forward === null ? 'auto' : forward ? 'always' : 'never',
    exitTimeoutMs: get('exitTimeoutMs'), overflowCap: get('overflowCap'), passKeys: get('passKeys'),
    pythonPath: get('pythonPath'), take: get('take'), diagnosis: get('diagnosis'),
    stopSignal: get('stopSignal'),
  }
}

/** Null for one node. A nested command may inherit the variables, so only flags contradict other options. */
function declaredOf(sources: Sources): Declared | null {
  const get = <N extends SettingName>(name: N): Settings[N] => findSetting(name, sources).value
  const [nodes, nodeRank, head] = [get('nodes'), get('nodeRank'), get('head')]
  const isFlag = (sources.flags?.nodes ?? sources.flags?.nodeRank) !== undefined
  if (!isFlag && (nodes === null || sources.env['RANKZERO_SUPERVISOR'])) return null
  if (get('nproc') !== null) {
    throw new RankzeroError('USAGE', '--nodes cannot be used with --nproc, which starts a job on one node',
      'remove --nproc, and start the ranks of each node with a launcher such as torchrun')
  }
  if (nodes === 1 && !nodeRank) return null
  if (nodes === null || nodeRank === null || head === null) {
    throw new RankzeroError('USAGE', '--nodes, --node-rank and --head are needed together', DECLARE_NODES)
  }
  integerOption('--node-rank', nodeRank, 0, integerOption('--nodes', nodes, 1) - 1)
  const labels = [get('key'), get('project'), get('role')]
  return { nodes, nodeRank, host: parseHost(head)?.host ?? head, labels }
}

/** What COMMAND, and whatever starts there, is to know of flags and files: as variables. */
const handedOn = (sources: Sources): NodeJS.ProcessEnv =>
  variablesOf(sources, SETTING_NAMES, (name) => settingOf(name).handOn ?? [])

/** The aggregators of later runs are started by the agent, which has no flags. */
const sessionEnvOf = (sources: Sources): NodeJS.ProcessEnv =>
  variablesOf(sources, ['project', 'onCollision', 'exitTimeoutMs'], () => ['flag'])

/** What a variable says is as good as what a file says, with its relative paths made absolute. */
function variablesOf(
  sources: Sources, names: readonly SettingName[],
  from: (name: SettingName) => readonly ('flag' | 'file')[],
): NodeJS.ProcessEnv {
  return Object.fromEntries(names.filter((name) => from(name).length > 0).flatMap((name) => {
    const { origin, value } = findSetting(name, sources)
    const kind = origin.from === 'flag' ? 'flag' : 'file'
    return origin.from !== 'default' && from(name).includes(kind)
      ? [[settingOf(name).env[0]!, variableText(name, value)]] : []
  }))
}

/** COMMAND alone keeps its terminal; a variable that is meant for jobs with --nproc does not forbid it. */
function consoleOf(
  nproc: number | null, sources: Sources,
): SuperviseOptions['console'] {
  const { value, origin } = findSetting('console', sources)
  if (nproc !== null) return value ?? 'collapse'
  if (value !== null && value !== 'raw' && origin.from === 'flag') {
    throw new RankzeroError('USAGE',
      `--console ${value} needs --nproc: without it, COMMAND writes directly to the terminal`,
      'remove --console, and view the output of each rank with rankzero console')
  }
  return 'raw'
}
