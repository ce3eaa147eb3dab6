/** Finds and completes the parent of a fork before training starts: for `rankzero run`, and for init(). */
import type { Command } from 'commander'
import { RankzeroError } from '../base/errors.ts'
import { findSetting, type Sources } from '../config/find.ts'
import { ownCli } from '../daemon/spawn.ts'
import { readEndpoint, readStatus } from '../ledger/run-directory.ts'
import { lockDirsOf } from '../lock/meeting.ts'
import { findRun, listRuns, newestByKey, parentOf, type FoundRun } from '../reader/find-run.ts'
import { parseState, type RunState } from '../record/run-state.ts'
import { command, dirOf, type Shared } from './define.ts'
import { commandSources } from './options/sources.ts'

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

/** A job that was killed leaves its last values on its nodes. Those of this node are delivered first. */
async function deliverParent(parent: FoundRun, sources: Sources): Promise<void> {
  const { deliverLeftovers } = await import('./attach/look.ts')
  const { env } = sources
  const lockDirs = lockDirsOf(findSetting('lockDir', sources))
  await deliverLeftovers(parent, { cli: ownCli(env), dir: parentOf(parent), lockDirs, env }, null)
}

/** For `rankzero run`, once `forkVariables` has accepted the settings. */
export async function prepareFork(sources: Sources): Promise<void> {
  const from = findSetting('forkFrom', sources).value
  if (from === null || isResumed(sources)) return
  await deliverParent(findRun(findSetting('dir', sources).value, from), sources)
}

function isResumed(sources: Sources): boolean {
  if (Number(sources.env['SLURM_RESTART_COUNT'] ?? 0) > 0) return true
  const resume = findSetting('resume', sources).value
  if (resume !== 'allow') return resume !== null && resume !== 'never'
  const [dir, key] = [findSetting('dir', sources).value, findSetting('key', sources).value]
  return key !== null && newestByKey(key, listRuns(dir), dir).size > 0
}

/** Hidden: init() reads the one line of JSON that it prints. */
export const forkParentCommand = (): Command =>
  command('fork-parent')
    .description('Print the directory of the run to fork, or an error, as JSON.')
    .requiredOption('--from <RUN>', 'Run ID, key, name or directory, or the string of a state')
    .action(async (flags: Shared & { from: string }) => {
      process.stdout.write(`${JSON.stringify(await answerFor(flags))}\n`)
    })

/** A state that was taken in the first second of a job has no run ID. */
function runOfState(dir: string, { run, instance, job }: RunState): FoundRun {
  if (run !== null) return findRun(dir, run)
  const runs = listRuns(dir).toReversed()
  const hasProcess = (one: FoundRun): boolean =>
    readStatus(one.dir)?.members.some((member) => member.instance.startsWith(instance)) === true
  const found = runs.find(hasProcess) ?? runs.find((one) => readEndpoint(one.dir)?.meeting.startsWith(job))
  if (found !== undefined) return found
  throw new RankzeroError(
    'NO_SUCH_RUN',
    `no run in ${dir} has the state to fork from`,
    'set RANKZERO_DIR to the directory of that run; if its job was killed, run rankzero sync --all first',
  )
}

async function answerFor(flags: Shared & { from: string }): Promise<object> {
  try {
    const state = parseState(flags.from)
    const parent = state === null ? findRun(dirOf(flags), flags.from) : runOfState(dirOf(flags), state)
    if (parent.run !== process.env['RANKZERO_RUN']) {
      await deliverParent(parent, commandSources())
      return { dir: parent.dir }
    }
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
