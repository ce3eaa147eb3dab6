import type { Command } from 'commander'
import { isOfEvents, keysOf } from '../backend/index.ts'
import { ignoringUnused } from '../config/backend-settings.ts'
import { checkKey, keyVariables } from '../config/keys.ts'
import { findSetting, settingOf, variableText, type Sources } from '../config/find.ts'
import { BACKEND_SETTINGS, SETTING_NAMES, type SettingName, type Settings } from '../config/settings.ts'
import { outboxEndMs } from '../delivery/core-retry.ts'
import { RankzeroError } from '../base/errors.ts'
import { supervise, type SuperviseOptions } from '../launch/index.ts'
import { EXIT_TIMEOUT_MS } from '../base/limits.ts'
import { CONSOLE_HOLD_MS, CONSOLE_STALL_MS } from '../launch/limits.ts'
import { lockDirsOf } from '../lock/meeting.ts'
import { ownCli } from '../daemon/spawn.ts'
// Not the room's door: that one loads zeromq, which the supervisor has no use for.
import { readKeys } from '../transport/secret.ts'
import { checkNames } from './options/backend-names.ts'
import { command, type Exit } from './define.ts'
import { findRun, parentOf } from '../reader/find-run.ts'
import { addSettings, typedSettings } from './options/setting-options.ts'
import { commandSources } from './options/sources.ts'

export const runSubcommand = (exit: Exit): Command => addSettings(command('run'))
  .summary('run COMMAND under one session; its exit status is COMMAND\'s')
  .description('Runs COMMAND, or N workers of it, under one session: put it before what you already type.')
  .usage('[options] -- COMMAND...')
  .passThroughOptions()
  .argument('<COMMAND...>', 'the command with its arguments')
  .addHelpText('after', `
Each option has a variable RANKZERO_<OPTION>, for example RANKZERO_EXIT_TIMEOUT. The first line on stderr is
"rankzero: run <id> <directory>"; when COMMAND is done, the first failure and what is still pending follow.

With --nproc, a line that several ranks print within ${CONSOLE_HOLD_MS} ms is shown once, as "ranks 0–7: …"
(--console collapse; prefix: each line with its rank, at once; raw: the ranks have our terminal). All that
they printed is in console/rank-<n>.log of the run directory; rankzero console shows it again. The ranks see
pipes, with PYTHONUNBUFFERED=1 for Python. Output that nobody takes for ${CONSOLE_STALL_MS / 1000} s stops
them no longer: some of it is left out on the terminal, which says so. What a rank leaves running loses its
pipe when the last rank has ended.

Put it where the launcher is typed, torchrun on each node, srun, mpirun or horovodrun once, or in front of
what a launcher starts (srun rankzero run -- python train.py): the supervisors of one job share one run.
A process that ends its run and calls init() again begins the next run, on all ranks: each is named on stderr,
with a directory and a status of its own. --name and --key are those of the first, the rest holds for all.
Child processes log into their parent's run, or, if they name another experiment, into one of their own.
After COMMAND it waits for the end of all runs, whatever hangs at most --exit-timeout
(${EXIT_TIMEOUT_MS / 1000} s, 0: not at all): what is not delivered then is named on stderr and not lost.
How long each other wait may last is in docs/reference/bounds.md.
INT and TERM are sent on as TERM to the launcher, or to the step of srun; not what a terminal or a launcher
above us sends to all by itself.

Exit status: that of COMMAND, 128+n for signal n; before it starts: 2 usage, 75 the key is held,
126 COMMAND cannot be executed, 127 it was not found.

Example:
  rankzero run --nproc 4 --project digits -- node train.js --epochs 3`)
  .action(async (words: string[], _flags: object, own: Command) => {
    const options = superviseOptions(words, typedSettings(own), commandSources())
    // What we start for disks and output has no use for keys; who has, is given its own environment.
    for (const name of options.secrets) delete process.env[name]
    exit(await supervise(options))
  })

/** As in lib/python/take. */
const TAKEN = ['wandb', 'tensorboard']

function checkTaken(names: readonly string[]): void {
  const odd = names.find((name) => !TAKEN.includes(name.replace(/\+$/, '')))
  if (odd === undefined) return
  throw new RankzeroError('USAGE', `--take is '${odd}', which cannot be taken over`,
    `give ${TAKEN.join(' or ')}; MLflow needs only MLFLOW_TRACKING_URI=rankzero://`)
}

/** Everything that can be wrong with the call is found here, before anything starts. */
export function superviseOptions(
  words: readonly string[], flags: NonNullable<Sources['flags']>, known: Sources,
): SuperviseOptions {
  const env = known.env as NodeJS.ProcessEnv
  const sources = ignoringUnused({ ...known, flags })
  const get = <N extends SettingName>(name: N): Settings[N] => findSetting(name, sources).value
  checkNames(get('backend'))
  checkTaken(get('take'))
  // The aggregator reads these; an invalid one is refused here, where its error reaches the user.
  for (const name of BACKEND_SETTINGS) get(name)
  for (const backend of get('backend')) {
    for (const key of keysOf([backend])) checkKey(key, sources, isOfEvents(backend))
  }
  const cli = ownCli(env)
  const forward = get('forwardSignals')
  const nproc = get('nproc')
  const resumed = get('resume') === null ? null : findRun(get('dir'), get('resume') ?? '')
  const sessionArgs: string[] = []
  for (const [name, flag] of [['project', '--project'], ['name', '--name'], ['key', '--key']] as const) {
    const { value, origin } = findSetting(name, sources)
    if (value !== null && origin.from === 'flag') sessionArgs.push(`${flag}=${value}`)
  }
  sessionArgs.push('--on-collision', get('onCollision'))
  // Its directory may have another name by now.
  if (resumed !== null) sessionArgs.push('--run-dir', resumed.dir)
  if (flags.exitTimeoutMs !== undefined && get('backend').some((name) => name !== 'local')) {
    sessionArgs.push('--end-timeout', `${outboxEndMs(get('exitTimeoutMs'))}`)
  }
  const secretFile = get('secretFile')
  if (secretFile !== null) readKeys(secretFile)
  return {
    command: words, nproc, console: consoleOf(nproc, sources), cli, env: { ...env, ...handedOn(sources) },
    // COMMAND needs none: the aggregator delivers, and horovodrun shows its environment to all of the node.
    secrets: keyVariables(sources),
    resume: resumed?.run ?? null, sessionArgs, sessionEnv: sessionEnvOf(sources),
    dir: resumed === null ? get('dir') : parentOf(resumed), key: get('key'),
    lockDirs: lockDirsOf(findSetting('lockDir', sources)),
    onFailure: get('onFailure'), forwardSignals: forward === null ? 'auto' : forward ? 'always' : 'never',
    exitTimeoutMs: get('exitTimeoutMs'), overflowCap: get('overflowCap'), passKeys: get('passKeys'),
    pythonPath: get('pythonPath'), take: get('take'),
  }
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
      `--console ${value} needs --nproc: without it COMMAND keeps its terminal`,
      'leave --console out, and have each rank send its lines: init(capture=True), in Node '
      + 'init({ capture: true }); rankzero console shows them collapsed')
  }
  return 'raw'
}
