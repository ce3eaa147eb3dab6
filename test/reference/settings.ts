/** The page of settings, from the entries of lib/config/settings.ts. */
import { fileNameOf, flagOf, settingOf, shownDefault } from '../../lib/config/find.ts'
import { SECTIONS, type SettingName } from '../../lib/config/settings.ts'

/**
 * Variables that are not settings: `rankzero run` sets them for its children, or they choose a part of ours.
 */
const VARIABLES: readonly (readonly [string, string])[] = [
  ['RANKZERO_RUN', 'Run ID. Processes with this variable log to that run'],
  ['RANKZERO_MEETING', 'Rendezvous ID of the run (32 hex digits). Takes precedence over `RANKZERO_RUN`'],
  ['RANKZERO_CLI', 'Path of the rankzero command that starts the agent, or a JSON array of arguments'],
  ['RANKZERO_NODE', 'For pip installs, the Node executable to use: a path, or a name on `PATH`'],
  ['RANKZERO_SUPERVISOR', 'Supervisor of this node (pid:start time:boot ID). While it runs, '
    + 'ranks exit without waiting for delivery'],
  ['RANKZERO_RANK', 'Global rank. Set together with `RANKZERO_WORLD_SIZE`, '
    + '`RANKZERO_LOCAL_RANK` and `RANKZERO_LOCAL_WORLD_SIZE`'],
  ['RANKZERO_PARENT_PID', 'Process that set the rank variables. They apply only to its descendants'],
  ['RANKZERO_OWNER', 'Set by `init()` to the process that owns this rank. Its children log to its run'],
  ['RANKZERO_PROBE', 'Set by diagnosis in each rank, so that its children are not taken for ranks'],
  ['RANKZERO_WORKDIR', 'Directory where the run started. Daemons read `.env` and `.comet.config` from it'],
  ['RANKZERO_NATIVE', 'Set to `0` to disable the native addon and the Python C writer'],
]

export function settingsPage(): string {
  return [
    '# Settings',
    '',
    'Generated from `lib/config/settings.ts`. Each setting comes from the first source that has a value:',
    '`init()` arguments, `rankzero run` flags, environment variables, the configuration file, the central',
    'configuration, then the default. Under `rankzero run`, flags and environment variables override',
    '`init()` for project, name, key, group, notes and dir. See [Configuration](configuration.md).',
    '',
    '- In a configuration file, use the name in the first column.',
    '- Sizes are in bytes, or have a unit such as `4MiB` (binary) or `4MB` (decimal).',
    '- Seconds can be fractional.',
    '- An empty environment variable counts as unset.',
    '- For a secret, the environment variable holds the value and a configuration file holds a reference.',
    ...Object.entries(SECTIONS).flatMap(([title, section]) => [
      '', `## ${title}`, '',
      '| Setting | Flag | Environment variable | `init()` | Format | Default | Description |',
      '|---|---|---|---|---|---|---|',
      ...Object.keys(section).map((name) => rowOf(name as SettingName)),
    ]),
    '', '## Other variables', '', 'rankzero sets most of these itself, for the processes it starts.', '',
    '| Variable | Description |', '|---|---|',
    ...VARIABLES.map(([variable, about]) => `| \`${variable}\` | ${about} |`),
    '',
  ].join('\n')
}

function rowOf(name: SettingName): string {
  const { env, code, kind, help, more } = settingOf(name)
  const variables = env.map((variable) => `\`${variable}\``).join(', ')
  const flag = flagOf(name)
  const meaning = `${help[0]!.toUpperCase()}${help.slice(1)}${more === undefined ? '' : `. ${more}`}`
  return `| ${[
    fileNameOf(name), flag === undefined ? '' : `\`${flag}\``, variables, code ? 'yes' : '', kind.form,
    shownDefault(name), meaning,
  ].join(' | ')} |`
}
