/** Generates docs/reference/cli.md from the `--help` output of the built CLI. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import { CLI } from '../scenario/harness.ts'

const ROOT = resolve(import.meta.dirname, '../..')

export interface Help {
  /** The words after `rankzero`; empty for the top level. */
  path: string[]
  text: string
}

/** Returns the help of a command, followed by that of every subcommand it lists, depth first. */
export async function collectHelp(path: string[] = []): Promise<Help[]> {
  // An empty environment keeps the caller's settings and colors out of the page.
  const { stdout } = await promisify(execFile)(process.execPath, [CLI, ...path, '--help'], { env: {} })
  // The top level has a heading for each group of commands.
  const heading = path.length === 0 ? '(?!Options|Example)[A-Z][a-z ]+' : 'Commands'
  const listing = stdout.match(new RegExp(`^${heading}:\\n(?: .*\\n)+`, 'gm'))?.join('') ?? ''
  const names = [...listing.matchAll(/^ {2}([\w-]+)/gm)].map((match) => match[1]!)
  const all = [{ path, text: stdout.replaceAll(ROOT, '<installation>').trimEnd() }]
  for (const name of names) {
    if (name !== 'help') all.push(...(await collectHelp([...path, name])))
  }
  return all
}

/** An argument or option with its continuation lines. */
const ENTRY = /^ {2}(?:-|[A-Z]+ {2}).*(?:\n {4,}\S.*)*\n?/gm
/** An entry that this many commands share is described once. */
const SHARED_FROM = 4

const flat = (entry: string): string => entry.trim().replace(/\s+/g, ' ')
const nameOf = (entry: string): string => entry.trim().replace(/ {2}[^]*/, '')

/** By command: the start of paragraphs that another page has, and the link that replaces them. */
const ELSEWHERE: Record<string, [starts: string[], link: string]> = {
  run: [
    [
      'Run:',
      'COMMAND:',
      'Nodes and data:',
      'Backends:',
      'Comet:',
      'Launchers:',
      'Several runs:',
      'Shutdown:',
      'Exit status:',
    ],
    '[Settings](settings.md) describes each option. See also [launchers](../guide/launchers.md), ' +
      '[signals](ranks.md#signals), ' +
      '[timeouts](bounds.md) and\n[several runs in one job](../guide/which-run.md).',
  ],
  ui: [['The links contain'], 'See [access tokens](dashboard.md#access-tokens).'],
  import: [['Runs keep their', 'A truncated'], 'See [Importing](../guide/importing.md).'],
  runs: [['Filters ('], 'See the [syntax of filters](filters.md).'],
  status: [['States that need'], 'See the [run states](endings.md#states).'],
  export: [
    ['Row columns:', 'Point columns:', 'In CSV,', 'With --with-x:'],
    'See the [columns and formats](rows.md#row-fields), and [x values](../guide/axes.md#read-the-x-values).',
  ],
  artifacts: [['Commands:', 'Refer to a version'], 'See [Artifacts](../guide/artifacts.md#use-a-version).'],
  'artifacts gc': [['The first rule'], 'See the [retention rules](artifacts.md#retention).'],
  sync: [
    ['sync then builds', 'If the head node'],
    'It also builds [derived files](run-directory.md#derived-files), and completes a run ' +
      '[whose head node is lost](failover.md).',
  ],
  doctor: [['To see what each'], 'See [rank detection](../guide/launchers.md#rank-detection).'],
  config: [['Commands:'], ''],
  audit: [['Points per rank', 'Points per backend'], 'See the [counts](rows.md#point-accounting).'],
}

function sectionOf({ path, text }: Help, shared: ReadonlyMap<string, string>): string[] {
  const [starts, link] = ELSEWHERE[path.join(' ')] ?? [[], '']
  const paragraphs = text.split('\n\n')
  const stale = starts.filter((start) => !paragraphs.some((one) => one.startsWith(start)))
  assert.deepEqual(stale, [], `the help of ${path.join(' ')} has no such paragraphs`)
  const shown = paragraphs
    .filter((one) => !starts.some((start) => one.startsWith(start)))
    .map((one) => one.replace(ENTRY, (entry) => (shared.has(flat(entry)) ? '' : entry)).trimEnd())
    .filter((one) => !/^\w+:$/.test(one))
    // The guides have examples of every command.
    .filter((one) => !/^Examples?:/.test(one))
    .join('\n\n')
  const omitted = (text.match(ENTRY) ?? [])
    .filter((entry) => !shown.includes(entry.trimEnd()))
    // A line of prose can begin with a list of options too.
    .flatMap((entry) => /^--(?!dir |config )[\w-]+(?= |$)/.exec(nameOf(entry)) ?? [])
  const options =
    omitted.length > 0 ? `Further options: ${omitted.map((name) => `\`${name}\``).join(', ')}.` : ''
  const heading = `${path.length > 1 ? '###' : '##'} rankzero ${path.join(' ')}`
  return [heading, `\`\`\`text\n${shown}\n\`\`\``, `${options}\n${link}`.trim()].filter(Boolean)
}

export function cliPage(all: readonly Help[]): string {
  const commands = all.filter(({ path }) => path.length > 0)
  const entries = commands.flatMap(({ text }) => text.match(ENTRY) ?? [])
  const shared = new Map(
    entries
      // Other descriptions of it are short, and one name must have one meaning.
      .filter((entry) => nameOf(entry) !== '--json' || entry.includes('archived'))
      .filter((entry) => entries.filter((other) => flat(other) === flat(entry)).length >= SHARED_FROM)
      .map((entry) => [flat(entry), nameOf(entry)]),
  )
  const names = commands.flatMap(({ path }) => (path.length === 1 ? path : []))
  const paragraphs = [
    '# Command line',
    '<!-- Generated from --help. Update with `npx vitest run test/reference -u`. -->',
    names.map((name) => `[${name}](#rankzero-${name})`).join(' · '),
    '`rankzero --version` prints the version, and [Errors](errors.md) lists the exit statuses. Every ' +
      'command has `--help` with examples, and all\n' +
      'that use [runs](ranks.md#naming-a-run) have `--dir` and `--config`. ' +
      'Where a command does not describe one of these, it means:',
    [...shared].map(([entry, name]) => `- \`${name}\`:${entry.slice(name.length)}`).join('\n'),
    ...commands.flatMap((help) => sectionOf(help, shared)),
  ]
  return `${paragraphs.join('\n\n')}\n`
}
