/** Finds the parent of a fork before training starts: for `rankzero run`, and for init(). */
import type { Command } from 'commander'
import { RankzeroError } from '../base/errors.ts'
import { findSetting, type Sources } from '../config/find.ts'
import { findRun, listRuns, newestByKey } from '../reader/find-run.ts'
import { command, dirOf, type Shared } from './define.ts'
import { Catalog } from '../reader/catalog.ts'

/** The variables that tell COMMAND and the aggregator what to fork. @throws RankzeroError. */
export function forkVariables(sources: Sources): NodeJS.ProcessEnv {
  const [from, step] = [findSetting('forkFrom', sources).value, findSetting('forkStep', sources).value]
  if (from === null && step === null) return {}
  if (from === null || step === null) {
    const [given, missing] = from === null ? ['--fork-step', '--fork-from'] : ['--fork-from', '--fork-step']
    throw new RankzeroError(
      'USAGE',
      `${given} is set, but ${missing} is not`,
      'specify both: the run to fork, and the first step that is not copied from it',
    )
  }
  let dir = from
  try {
    dir = findRun(findSetting('dir', sources).value, from).dir
  } catch (error) {
    // A fork that is resumed has its history already, so its parent may be gone.
    if (!isResumed(sources)) throw error
  }
  return { RANKZERO_FORK_FROM: dir, RANKZERO_FORK_STEP: `${step}` }
}

function isResumed(sources: Sources): boolean {
  if (Number(sources.env['SLURM_RESTART_COUNT'] ?? 0) > 0) return true
  const resume = findSetting('resume', sources).value
  if (resume !== 'allow') return resume !== null && resume !== 'never'
  const [dir, key] = [findSetting('dir', sources).value, findSetting('key', sources).value]
  return key !== null && newestByKey(key, listRuns(dir), new Catalog(dir)).size > 0
}

/** Hidden: init() reads the one line of JSON that it prints. */
export const forkParentCommand = (): Command =>
  command('fork-parent')
    .description('Print the directory of the run to fork, or an error, as JSON.')
    .requiredOption('--from <RUN>', 'Run ID, key, name or directory')
    .action((flags: Shared & { from: string }) => {
      process.stdout.write(`${JSON.stringify(answerFor(flags))}\n`)
    })

function answerFor(flags: Shared & { from: string }): object {
  try {
    const { run, dir } = findRun(dirOf(flags), flags.from)
    if (run !== process.env['RANKZERO_RUN']) return { dir }
    throw new RankzeroError(
      'USAGE',
      `cannot fork ${JSON.stringify(flags.from)}, which is this run itself`,
      'specify the ID of the parent run',
    )
  } catch (error) {
    if (!(error instanceof RankzeroError)) throw error
    return { error: { code: error.code, message: error.message, remedy: error.remedy } }
  }
}
