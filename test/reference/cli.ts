/** Generates docs/reference/cli.md from the `--help` output of the built CLI. */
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

/** With their continuation lines. `drill` has another `--dir`. */
const COMMON = /^ {2}(--dir <D> +Set the|--config <FILE>|-h, --help).*\n?(?: {4,}\S.*\n?)*/gm

const withoutCommon = (text: string): string =>
  text
    .replace(COMMON, '')
    .replace(/^Options:\n(\n|$(?![^]))/m, '')
    .trimEnd()

export function cliPage(all: readonly Help[]): string {
  const commands = all.filter(({ path }) => path.length === 1).map(({ path }) => path[0]!)
  const common = all.find(({ path }) => path[0] === 'status')?.text.match(COMMON) ?? []
  return [
    '# Command line',
    '',
    'This page is generated from `--help` output. To update it, run `npx vitest run test/reference -u`.',
    '[Settings](settings.md) lists the matching environment variables and defaults, and [Errors](errors.md)',
    'lists the exit statuses.',
    '',
    commands.map((name) => `[${name}](#rankzero-${name})`).join(' · '),
    '',
    'These options are listed only here. Every command has `--help`, and all that use runs have the others:',
    '',
    `\`\`\`text\n${common.join('')}\`\`\``,
    '',
    ...all.flatMap(({ path, text }) => [
      `${path.length > 1 ? '###' : '##'} ${['rankzero', ...path].join(' ')}`,
      '',
      '```text',
      withoutCommon(text),
      '```',
      '',
    ]),
  ].join('\n')
}
