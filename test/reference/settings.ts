/** The page of settings, from the entries of lib/config/settings.ts. */
import { fileNameOf, flagOf, settingOf, shownDefault } from '../../lib/config/find.ts'
import { SECTIONS, type SettingName } from '../../lib/config/settings.ts'

/**
 * Variables that are not settings: `rankzero run` sets them for its children, or they choose a part of ours.
 */
const VARIABLES: readonly (readonly [string, string])[] = [
  ['RANKZERO_RUN', 'Run id. Processes that have it belong to that run'],
  ['RANKZERO_MEETING', 'Where the processes of one run find each other (32 hex digits); before RANKZERO_RUN'],
  ['RANKZERO_CLI', 'How to start an agent: a JSON array of arguments, or the path of the rankzero command'],
  ['RANKZERO_NODE', 'After pip install: another Node for the command, by its path or its name on PATH'],
  ['RANKZERO_SUPERVISOR', 'Supervisor of this node (pid:start time:boot id); while it lives, no exit waits'],
  ['RANKZERO_RANK', 'Global rank; with RANKZERO_WORLD_SIZE, RANKZERO_LOCAL_RANK, RANKZERO_LOCAL_WORLD_SIZE'],
  ['RANKZERO_PARENT_PID', 'Who set RANKZERO_RANK; they count only below that process'],
  ['RANKZERO_OWNER', 'Set by init(): which process logs for this rank; its children log into its run'],
  ['RANKZERO_WORKDIR', 'Where a run was started: its daemons read `.env` and `.comet.config` there'],
  ['RANKZERO_NATIVE', '0: do without the native addon and the C writer for Python'],
]

export function settingsPage(): string {
  return [
    '# Settings',
    '',
    'This file is generated from `lib/config/settings.ts`; a test holds them equal. The first source that',
    'has a value decides: code (`init`), flags of `rankzero run`, environment, configuration file, central',
    'configuration, default ([Configuration](configuration.md) says more). Below `rankzero run`, flags and',
    'environment come before code for project, name, key, group, notes and dir. In a file a setting has the',
    'name of the first column. Sizes are bytes, or `4MiB` (binary) or `4MB` (decimal); seconds may have a',
    'fraction. An empty variable counts as not set. A variable of a key holds the key, a file a reference to',
    'it.',
    ...Object.entries(SECTIONS).flatMap(([title, section]) => [
      '', `## ${title}`, '',
      '| setting | flag | environment | code | form | default | meaning |',
      '|---|---|---|---|---|---|---|',
      ...Object.keys(section).map((name) => rowOf(name as SettingName)),
    ]),
    '', '## Other variables', '', '| variable | meaning |', '|---|---|',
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
