import type { Command } from 'commander'
import { RankzeroError } from '../base/errors.ts'
import { printable } from '../base/printable.ts'
import { plural, say } from '../base/terminal.ts'
import { findSetting } from '../config/find.ts'
import { command, dirOf, type Exit, type Shared } from './define.ts'
import { commandSources } from './options/sources.ts'
import { withHome } from '../base/home.ts'

interface Flags extends Shared {
  project?: string
  json?: true
}

export const importCommand = (exit: Exit): Command =>
  command('import')
    .description('Turn the TensorBoard event directories and .wandb files below each PATH into runs.')
    .argument('<PATH...>', 'Directories to search, or .wandb files')
    .option('--project <P>', 'Project of the runs whose source names none (default: RANKZERO_PROJECT)')
    .option(
      '--json',
      'Print one JSON object per run: run, dir, source, format, result, points, warnings, skipped',
    )
    .addHelpText(
      'after',
      `
Runs keep their original steps and times. Importing a source again adds nothing, even if it was moved or
copied; if it has grown, its run is updated. Sources are only read, and nothing is sent to backends.

A truncated or damaged file gives its readable part and a warning. The exit status is 1 if a file or run could
not be imported at all.

Example:
  rankzero import ./runs ./wandb`,
    )
    .action((paths: string[], flags: Flags) => importAll(paths, flags, exit))

async function importAll(paths: string[], flags: Flags, exit: Exit): Promise<void> {
  const { importPaths, skippedText } = await import('../importer/index.ts')
  const project = findSetting('project', { ...commandSources(), flags: { project: flags.project } }).value
  let found = 0
  const onProblem = (text: string): void => {
    found++
    say(printable(text))
    exit(1)
  }
  const onSkipped = (text: string): void => say(printable(`skipped: ${text}`))
  const options = { dir: dirOf(flags), project: project ?? '', onProblem, onSkipped }
  for await (const one of importPaths(paths.map(withHome), options)) {
    found++
    const outcome = one.result === 'unchanged' ? one.result : `${one.result} ${plural(one.points, 'point')}`
    const line =
      flags.json === true ? JSON.stringify(one) : printable(`${one.run}  ${outcome}: ${one.source}`)
    process.stdout.write(`${line}\n`)
    for (const warning of one.warnings) say(printable(`warning: ${warning}`))
    for (const skipped of one.skipped) say(printable(`not imported into ${one.run}: ${skippedText(skipped)}`))
  }
  if (found > 0) return
  throw new RankzeroError(
    'NO_SUCH_RUN',
    `no TensorBoard events or W&B runs in ${paths.join(', ')}`,
    'specify a directory that contains events.out.tfevents.* or run-*.wandb files',
  )
}
