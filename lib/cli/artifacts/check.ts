import type { Command } from 'commander'
import type { Checked } from '../../artifact/references/check.ts'
import { RankzeroError } from '../../base/errors.ts'
import { count, plural } from '../../base/terminal.ts'
import { printableAll } from '../../base/printable.ts'
import { command, dirOf, type Shared } from '../define.ts'
import { checkReferences } from '../../reader/artifacts/references.ts'
import { PROJECT_OPTION, projectOf } from './remote-option.ts'
import { size } from './text.ts'

interface Flags extends Shared {
  run?: string
  project?: string
  json?: true
  exitZero?: true
}

const FILES_SHOWN = 20

export const checkCommand = (): Command => command('check')
  .summary('Check referenced files for changes')
  .description(
    'List the files behind each reference again and report those added (+), removed (-) or changed (~).')
  .argument('[VERSION]', 'NAME, NAME:VERSION or NAME:ALIAS')
  .option(...PROJECT_OPTION)
  .option('--run <RUN>', 'Check the references that this run read with run.use()')
  .option('--json', 'Print one JSON object per line: of, uri, state, added, removed, changed, same, why')
  .option('--exit-zero', 'Exit 0 even if a reference has changed or cannot be checked')
  .addHelpText('after', '\nWithout VERSION or --run, checks the newest versions, versions with an alias,\n'
    + 'and every URI that a run has read.\n\nExample:\n'
    + '  rankzero artifacts check --run latest')
  .action(async (version: string | undefined, flags: Flags) => {
    const dir = dirOf(flags)
    const results = await checkReferences(dir, { version, run: flags.run }, projectOf(flags))
    const lines = flags.json === true ? results.map((one) => JSON.stringify(one))
      : results.length === 0 ? [`no references to check in ${dir}`] : printableAll(results).flatMap(linesOf)
    await new Promise((written) => process.stdout.write(lines.map((line) => `${line}\n`).join(''), written))
    const bad = results.filter(({ state }) => state !== 'same').length
    if (bad === 0 || flags.exitZero === true) return
    const what = `${count(bad)} of ${plural(results.length, 'reference')} changed or could not be checked`
    throw new RankzeroError('CHANGED', what, 'restore the files, or log the reference again as a new version')
  })

function linesOf({ of, uri, state, why, added, removed, changed, same }: Checked): string[] {
  const files = [
    ...removed.map((file) => `  - ${file.uri}`),
    ...added.map((file) => `  + ${file.uri}  ${size(file.size ?? 0)}`),
    ...changed.map(({ before, after }) =>
      `  ~ ${after.uri}  ${size(before.size ?? 0)} → ${size(after.size ?? 0)}`),
  ]
  return [
    `${of}  ${uri}  ${state}: ${why ?? `${plural(same, 'file')} unchanged`}`,
    ...files.slice(0, FILES_SHOWN),
    ...files.length > FILES_SHOWN ? [`  … ${count(files.length - FILES_SHOWN)} more (--json lists all)`] : [],
  ]
}
