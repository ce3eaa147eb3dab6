/**
 * Whether a launch is the same training as the launches of a run, all of which have exited. Pure.
 *
 * Equal commands and configs prove nothing, because a script may read its seed from the environment. So a
 * launch continues a run only if it asks to, and they merely select that run.
 */
import type { RunClaim } from './claim.ts'
import { namesAnother, partOf } from './job.ts'
import { hasFailed, hasSameCommand, peerOf, repeats, memberOfRank, type Launch } from './launch.ts'

export type Difference = 'name' | 'config' | 'script' | 'arguments' | 'repeat' | 'training' | 'drop-in'

/** The earlier launches of the claim's role, oldest first. */
export interface History {
  all: readonly Launch[]
  /** Those in the run that the claim might continue. */
  before: readonly Launch[]
  /** A framework integration has trained in that run. */
  isTrained: boolean
}

const NAMES = ['named', 'labels'] as const
const INTEGRATIONS: readonly RunClaim['kind'][] = ['training', 'continuation', 'evaluation']

/** The script asks to resume this run, by its ID or by a key that one of its ranks has passed. */
export function isDeclared({ before }: History, mine: RunClaim): boolean {
  if (mine.role !== '' || INTEGRATIONS.includes(mine.kind)) return false
  if (mine.resumes !== 'key') return mine.resumes === 'first'
  return before.some(({ members }) => members.some(({ claim }) => hasSameKey(claim, mine)))
}

/** It asks to resume, and repeats a launch that has failed. */
export function isRetry(history: History, mine: RunClaim): boolean {
  const last = ofScript(history, mine).at(-1)
  if (last === undefined) return false
  const addsOption = addsResumeOption(history, mine)
  // The nodes must agree, although only one of them may have seen the failure.
  if (!last.members.some(hasFailed) && !(addsOption && isPartlyElsewhere(last, mine))) return false
  const theirs = peerOf(last, mine).claim
  if (!hasSameKey(theirs, mine)) return false
  if ((mine.kind === 'id' || mine.managed) && repeats(theirs, mine)) return true
  if (!(addsOption || mine.resumes || mine.role !== '') || !repeatsCommand(theirs, mine)) return false
  // The other nodes see no name or config, and will continue.
  if (isPartlyElsewhere(last, mine) && last.members.some(({ claim }) => knowsLess(claim, last))) return true
  if (!repeatsConfig(theirs, mine)) return false
  const isNewName = isRenamed(theirs, mine)
  if (!addsOption && (isNewName || knowsLess(mine, last))) return false
  // A run that fits better, or as well and is newer, has taken the failed one's place.
  const alternatives = ofOtherRuns(
    history.all.slice(isNewName ? 0 : history.all.indexOf(last) + 1),
    last,
    mine,
  )
  return !alternatives.some(
    (other) => !isRenamed(other, mine) && repeatsCommand(other, mine) && repeatsConfig(other, mine),
  )
}

/** It repeats a failed launch without asking to resume, so it may be a retry or the next seed. */
export function repeatsFailure({ all }: History, mine: RunClaim): boolean {
  const last = all.findLast((launch) => {
    const theirs = peerOf(launch, mine).claim
    return repeatsCommand(theirs, mine) && repeatsConfig(theirs, mine) && !isRenamed(theirs, mine)
  })
  const isRepeat = last !== undefined && hasSameCommand(peerOf(last, mine).claim, mine)
  return isRepeat && !mine.resumes && last.members.some(hasFailed)
}

/** For a launch that is no retry. `resume`: it repeats a command to continue. `follows`: another program. */
export function compare(history: History, last: Launch, mine: RunClaim): Difference | 'resume' | 'follows' {
  const same = ofScript(history, mine).at(-1)
  const theirs = peerOf(same ?? last, mine).claim
  if (isRenamed(theirs, mine)) return 'name'
  if (mine.role !== '') return 'follows'
  if (mine.kind === 'drop-in') return 'drop-in'
  // Integrations need no config. A test belongs to the training before it.
  const isOfLaterRun = INTEGRATIONS.includes(mine.kind) && history.all.at(-1) !== last
  if (history.isTrained && (mine.kind === 'training' || isOfLaterRun)) return 'training'
  const isOfParent = mine.config === '' && mine.under !== ''
  if ((mine.config !== theirs.config && !isOfParent) || knowsLess(mine, same ?? last)) return 'config'
  const isOfOneScript = mine.under !== '' || (mine.spawner !== 0 && mine.spawner === theirs.spawner)
  if (isOfParent || mine.kind === 'id' || (isOfOneScript && followsByKind(history, same, mine))) {
    return 'follows'
  }
  if (same === undefined) return 'script'
  if (!mine.resumes) return hasSameCommand(theirs, mine) ? 'repeat' : 'arguments'
  if (!repeatsCommand(theirs, mine)) return 'arguments'
  const isAmbiguous = ofOtherRuns(history.all, last, mine).some(
    (other) => other.config === mine.config && !isRenamed(other, mine) && repeatsCommand(other, mine),
  )
  return isAmbiguous ? 'repeat' : 'resume'
}

/**
 * For the ranks that one script starts for each call of a trainer, as Lightning's `ddp_spawn` does.
 * @param same The last launch of its script.
 */
function followsByKind({ before }: History, same: Launch | undefined, { kind }: RunClaim): boolean {
  // It may yet turn out to be the next training, whose success would hide that failure.
  if (kind === 'evaluation') return same?.members.some(hasFailed) !== true
  if (kind !== 'training') return kind === 'continuation'
  const isPreparation = ({ members }: Launch): boolean =>
    members.every((one) => one.claim.kind !== 'training' && !hasFailed(one))
  return before.every(isPreparation)
}

const ofScript = ({ before }: History, mine: RunClaim): Launch[] =>
  before.filter((launch) => peerOf(launch, mine).claim.program.script === mine.program.script)

/** The other nodes of a launch know nothing of what has run on this one alone. */
const ofOtherRuns = (all: readonly Launch[], own: Launch, mine: RunClaim): RunClaim[] =>
  all
    .flatMap(({ base, members }) => (base === own.base ? [] : members.map(({ claim }) => claim)))
    .filter(({ nodes }) => mine.nodes === 1 || nodes !== 1)

/** A trainer's `fit()` from a checkpoint is a resume option too. */
export const hasResumeOption = ({ kind, program }: RunClaim): boolean =>
  kind === 'continuation' || program.hasResumeOption

/** If the run began with a resume option, that may name the checkpoint that it fine-tunes. */
function addsResumeOption(history: History, mine: RunClaim): boolean {
  const [first] = ofScript(history, mine)
  return first !== undefined && hasResumeOption(mine) && !hasResumeOption(peerOf(first, mine).claim)
}

/** Apart from resume options. */
function repeatsCommand(theirs: RunClaim, mine: RunClaim): boolean {
  // Code from standard input has only its config to be recognized by.
  if (mine.command.length === 0 && mine.config === '') return false
  return mine.program.commands.some((one) => theirs.program.commands.includes(one))
}

const repeatsConfig = (theirs: RunClaim, mine: RunClaim): boolean =>
  theirs.program.config === mine.program.config

const isRenamed = (theirs: RunClaim, mine: RunClaim): boolean =>
  NAMES.some((by) => namesAnother(mine[by], theirs[by]))

/** It has the same project, and no other key. */
const hasSameKey = (theirs: RunClaim, mine: RunClaim): boolean =>
  NAMES.every(
    (by) =>
      partOf(mine[by], 'project') === partOf(theirs[by], 'project') &&
      [null, partOf(theirs[by], 'key')].includes(partOf(mine[by], 'key')),
  )

const givenBy = ({ named, config }: RunClaim): number => named.length + config.length

/** Only other ranks have described the run, so this one cannot tell what they will pass next. */
function knowsLess(mine: RunClaim, launch: Launch): boolean {
  const given = givenBy(memberOfRank(launch, mine.rank)?.claim ?? mine)
  return launch.members.some(({ claim }) => givenBy(claim) > given)
}

const isPartlyElsewhere = ({ members }: Launch, mine: RunClaim): boolean =>
  mine.nodes !== 1 && members.length < members[0].claim.world
