import { Command, type CommanderError } from 'commander'
import { dirToRead } from '../base/bucket-dir.ts'
import { findSetting } from '../config/find.ts'
import { RankzeroError } from '../base/errors.ts'
import { addShared } from './options/setting-options.ts'
import { commandSources } from './options/sources.ts'

/** Where a command leaves its exit status when it is not 0. */
export type Exit = (status: number) => void

/** Options of every command. */
export interface Shared {
  /** Parent of the run directories. */
  dir?: string
}

/** A command with the options and the manners that all of ours have: it throws, it never exits by itself. */
export function command(name: string): Command {
  return addShared(bare(name))
}

/** Absolute. @throws RankzeroError USAGE. */
export const dirOf = (flags: Shared): string =>
  dirToRead(findSetting('dir', { ...commandSources(), flags: { dir: flags.dir } }).value)

/** Collects the values of an option that may be given several times. */
export const repeated = (value: string, earlier: string[] = []): string[] => [...earlier, value]

export function bare(name: string): Command {
  return new Command(name).exitOverride().configureOutput({ writeErr: () => {} })
    .helpOption('-h, --help', 'Show this help').showHelpAfterError(false).allowExcessArguments(false)
}

/** Commands of other tools, which are too far from ours for commander to suggest them. */
const EQUIVALENTS = new Map(Object.entries({
  watch: 'status --watch', show: 'status', info: 'status', ls: 'runs', list: 'runs', logs: 'console',
  tail: 'console --follow', dashboard: 'ui', serve: 'ui', delete: 'rm', launch: 'run', help: '--help',
}))

const OPTION_REMEDIES = new Map(Object.entries({
  'runs --project': 'use --filter project=NAME',
  'run --nproc-per-node': 'use --nproc N, or put your launcher and its options after --',
}))

/** What commander found wrong, in our words. Null: it only showed help or the version. */
export function usageError(error: CommanderError, argv: readonly string[]): RankzeroError | null {
  if (error.exitCode === 0) return null
  const [first = ''] = argv
  const name = first === '' || first.startsWith('-') ? '' : ` ${first}`
  if (error.code === 'commander.help') {
    return new RankzeroError('USAGE', 'no command given', 'run rankzero --help to list the commands')
  }
  if (error.code === 'commander.unknownCommand' && EQUIVALENTS.has(first)) {
    return new RankzeroError('USAGE', `unknown command '${first}'`, `use rankzero ${EQUIVALENTS.get(first)}`)
  }
  const text = error.message.replace(/^error: /, '').replace(/\n/g, ' ')
  const help = error.code === 'commander.unknownCommand' ? '' : name
  const option = /^unknown option '([^'=]+)/.exec(text)?.[1]?.replaceAll('_', '-')
  const remedy = OPTION_REMEDIES.get(`${first} ${option}`)
  return new RankzeroError('USAGE', text, remedy ?? `run rankzero${help} --help for usage`)
}
