/** The page of settings, from the entries of lib/config/settings.ts. */
import { fileNameOf, flagOf, settingOf, shownDefault } from '../../lib/config/find.ts'
import { SECTIONS, type SettingName } from '../../lib/config/settings.ts'

/**
 * Variables that are not settings: `rankzero run` sets them for its children, or they choose a part of ours.
 */
const VARIABLES: readonly (readonly [string, string])[] = [
  ['RANKZERO_RUN', 'Run ID. Processes with this variable log to that run'],
  ['RANKZERO_STOPPED_FILE', 'Set by `session.run()`. A true result of `should_stop()` creates this file'],
  ['RANKZERO_MEETING', 'Rendezvous ID of the run (32 hex digits). Takes precedence over `RANKZERO_RUN`'],
  ['RANKZERO_CLI', 'Path of the rankzero command that starts the agent, or a JSON array of arguments'],
  ['RANKZERO_NODE', 'For pip installs, the Node executable to use: a path, or a name on `PATH`'],
  ['RANKZERO_SUPERVISOR', 'Supervisor of this node (pid:start time:boot ID). While it runs, '
    + 'ranks exit without waiting for delivery'],
  ['RANKZERO_RANK', 'Global rank. Set together with `RANKZERO_WORLD_SIZE`, '
    + '`RANKZERO_LOCAL_RANK` and `RANKZERO_LOCAL_WORLD_SIZE`'],
  ['RANKZERO_PARENT_PID', 'Process that set the rank variables. They apply only to its descendants'],
  ['RANKZERO_RESUMES', 'Set by `rankzero run --resume`, to the rendezvous ID of its job'],
  ['RANKZERO_RUN_KEY', 'Set by `rankzero run --key`, for `run.key`'],
  ['RANKZERO_RUN_NAME', 'Set by `rankzero run --name`, for `run.name` in Python'],
  ['RANKZERO_UNDECLARED', 'Set by `rankzero run` if it knows no other nodes, to its Slurm step or `none`'],
  ['RANKZERO_PEER_OF', "Set by `init()` for its helpers on such a node, to the head node's rendezvous ID"],
  ['RANKZERO_STEPS', 'Set by `rankzero run` around a batch script: where its steps agree on their runs'],
  ['RANKZERO_STARTUP', 'Set by `rankzero run`. Starts its hooks in Python if a script replaces `PYTHONPATH`'],
  ['RANKZERO_OWNER', 'Set by `init()` to the process that owns this rank. Its children log to its run'],
  ['RANKZERO_HOST_NAME', "Set by a job's first process, so that the job keeps its host name if that changes"],
  ['RANKZERO_PROBE', 'Set by diagnosis in each rank, so that its children are not taken for ranks'],
  ['RANKZERO_WORKDIR', 'Directory where the run started. Daemons read `.env` and `.comet.config` from it'],
  ['RANKZERO_NATIVE', 'Set to `0` to disable the native addon and the Python C writer'],
]

export function settingsPage(): string {
  return [
    '# Settings',
    '',
    'Generated from `lib/config/settings.ts`. [Configuration](configuration.md) says which source wins.',
    '',
    '- The first name of a setting is that in a configuration file. `init()` marks an argument of that call.',
    '- A setting without a default is unset.',
    '- Sizes are in bytes, or have a unit such as `4MiB` (binary) or `4MB` (decimal).',
    '- Seconds can be fractional.',
    '- An empty environment variable counts as unset.',
    '- For a secret, the environment variable holds the value and a configuration file holds a reference.',
    ...Object.entries(SECTIONS).flatMap(([title, section]) => [
      '', `## ${title}`, '',
      '| Setting | Value | Description |',
      '|---|---|---|',
      ...(Object.keys(section) as SettingName[]).flatMap((name, _, all) => rowOf(name, all)),
    ]),
    '', '## Other variables', '', 'rankzero sets most of these itself, for the processes it starts.', '',
    '| Variable | Description |', '|---|---|',
    ...VARIABLES.map(([variable, about]) => `| \`${variable}\` | ${about} |`),
    '',
  ].join('\n')
}

/** The setting that an OpenTelemetry setting replaces for one signal. */
const replacedBy = (name: SettingName): string | undefined =>
  /^Replaces `(\w+)` for \w+$/i.exec(settingOf(name).help)?.[1]

function namesOf(name: SettingName): string {
  const { env, code } = settingOf(name)
  const names = [fileNameOf(name), flagOf(name), ...env, code ? 'init()' : undefined]
  return names.flatMap((one) => (one === undefined ? [] : `\`${one}\``)).join(', ')
}

function rowOf(name: SettingName, section: readonly SettingName[]): string[] {
  if (replacedBy(name) !== undefined) return []
  const { kind, help, more } = settingOf(name)
  const signals = section.filter((other) => replacedBy(other) === name).map(namesOf)
  const sentences = [
    help.charAt(0).toUpperCase() + help.slice(1), more,
    signals.length === 0 ? undefined : `For one signal: ${signals.join('; ')}`,
  ]
  const shown = shownDefault(name)
  const value = kind.form + (shown === 'none' && !kind.form.includes('none') ? '' : `; default: ${shown}`)
  return [`| ${namesOf(name)} | ${value} | ${sentences.filter(Boolean).join('. ')} |`]
}
