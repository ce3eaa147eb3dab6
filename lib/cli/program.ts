import { CommanderError, type Command } from 'commander'
import { mustAnswer } from '../base/disk-guard.ts'
import { RankzeroError } from '../base/errors.ts'
import { VERSION } from '../base/package.ts'
import { settingOf } from '../config/find.ts'
import { isUrl, NOT_LOCAL } from '../config/values.ts'
import { withoutSecrets } from '../record/secrets.ts'
import { placesOf } from './answers.ts'
import { bare, usageError, type Exit } from './define.ts'
import { tell } from './io/output.ts'
import { commandSources, readSources } from './options/sources.ts'
import { withHome } from '../base/home.ts'
import { explainInterrupt } from './interrupt.ts'
import { addCommands } from './listing.ts'

export type Subcommand = (exit: Exit) => Command

/** For every option that takes a path. @throws RankzeroError USAGE. */
function readPaths(command: Command): void {
  for (const option of command.options.filter(({ flags }) => /<(D|DIR|FILE)>$/.test(flags))) {
    const value: unknown = command.getOptionValue(option.attributeName())
    if (typeof value !== 'string') continue
    if (withHome(value) !== value) command.setOptionValue(option.attributeName(), withHome(value))
    // The setting has its own rules for URLs.
    if (!isUrl(value) || option.flags === settingOf('dir').flag) continue
    throw new RankzeroError('USAGE', `${option.long} is '${withoutSecrets(value)}': ${NOT_LOCAL}`,
      `pass a local path to ${option.long}`)
  }
}

const READERS = ['runs', 'status', 'export', 'compare', 'console']
/** The requests with which Python lists runs, opens one, or looks for a file. The others follow them. */
const FIRST_REQUESTS = ['runs', 'packed-runs', 'assets', 'saved-files']

function beginsRead(command: Command): boolean {
  if (command.name() !== 'columns') return READERS.includes(command.name()) && command.parent?.parent === null
  const { what = '', brief } = command.opts<{ what?: string; brief?: true }>()
  return brief === true || FIRST_REQUESTS.includes(what)
}

/** Runs one command line; the exit status. Never throws, never exits by itself. */
export async function runProgram(argv: readonly string[], commands: readonly Subcommand[]): Promise<number> {
  let status = 0
  const exit = (code: number): void => {
    status = code
  }
  const program = bare('rankzero').enablePositionalOptions()
    .usage('<command> [options]')
    .description('Log metrics from every rank of a distributed training job to one run, exactly once.')
    .version(VERSION, '-V, --version', 'Show the version')
    .helpCommand(false)
    .addHelpText('after', `
RUN is a run ID, a unique prefix or suffix of one, a run key, a name, a run directory, or "latest" (the most
recently started run). The exit status is 0 on success, 2 for wrong usage, and for run that of its command.

Example:
  rankzero run -- torchrun --nproc-per-node 4 train.py
  rankzero ui`)
  addCommands(program, commands.map((make) => make(exit)))
  program.hook('preAction', async (_, command) => {
    readPaths(command)
    explainInterrupt(command)
    await readSources(command)
    await mustAnswer(placesOf(command, commandSources()))
    if (process.env['RANKZERO_SUPERVISOR'] && beginsRead(command)) {
      (await import('../reader/pending-programs.ts')).waitForExitedPrograms(commandSources())
    }
  })
  try {
    await program.parseAsync([...argv], { from: 'user' })
    return status
  } catch (error) {
    if (!(error instanceof CommanderError)) return tell(error)
    const usage = usageError(error, argv)
    return usage === null ? 0 : tell(usage)
  }
}
