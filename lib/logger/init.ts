/**
 * init(): who am I, and which run is this? A process has one run at a time.
 *
 * After `end()`, init() begins the next run (rank/job.ts). A child that inherited its parent's rank logs into
 * its parent's run, or, if it names another experiment or config, into one of its own (child-run.ts).
 */
import { getCallSites } from 'node:util'
import { isMainThread } from 'node:worker_threads'
import { findSetting } from '../config/find.ts'
import { hostName, pinHostName } from '../base/platform.ts'
import {
  ARGUMENT, configDigest, identify, type Identity, isOwnedTuple, isPool, isSeparateFrom, meetingId, namedOf,
  namesAnother, namesAnotherKey, NO_PALS_SIZE, type Owner, parseOwner, roleOf, SINGLE, TOO_LARGE,
  unexplainedConflicts,
} from '../rank/index.ts'
import { DEFAULT_ROLE } from '../record/index.ts'
import { closeEndedRun } from './exit/after-end.ts'
import { isRestarted } from './selection/attach.ts'
import { ChildRun } from './child-run.ts'
import { DisabledRun } from './disabled-run.ts'
import { readFacts, withoutEndedRun, withSupervisorAbove } from './facts.ts'
import { restoreOpenMpiCopies } from './selection/open-mpi.ts'
import { findParent, forkRequest } from './selection/fork.ts'
import { attachWithLaunch } from './selection/launch-key.ts'
import { parseMesh } from './values/mesh.ts'
import { givenConfig, openChild, openWorker, type Who } from './opening.ts'
import { withHead } from './selection/peers.ts'
import { placementNote } from './selection/placement-notes.ts'
import { plain } from './values/plain.ts'
import { resumeRequest } from './selection/resuming.ts'
import { isDisabled, readSettings } from './settings.ts'
import { SilentRun } from './silent-run.ts'
import { stageOf } from './selection/stages.ts'
import type { InitOptions, Run } from './types.ts'
import { environmentOf, isFirst, programOf, trialOf, whereTo, type Where } from './selection/where.ts'
import { sayLine, WorkerRun } from './worker-run.ts'

const SEPARATE =
  'this process specifies a different run than its parent process, so it logs to a separate run.'

/** A call of `init()`. `site`: its file and line. */
interface Call { site: string; name: string; config: string }

let open: { run: Run; options: string; warned: boolean; call: Call } | null = null
let hasSuperseded = false

function callOf({ name, config, rank }: InitOptions): Call {
  const [, , caller] = getCallSites(3, { sourceMap: false })
  // The members of a pool share their run.
  const site = caller === undefined || rank === 'auto' ? '' : `${caller.scriptName}:${caller.lineNumber}`
  return { site, name: namedOf({ name }), config: configDigest(safely(() => plain(config ?? {}))) }
}

/** Whether the line that opened the run now asks for another training, as in a loop without `end()`. */
const repeats = (call: Call, opener: Call): boolean => call.site !== '' && call.site === opener.site
  && (namesAnother(call.name, opener.name) || !['', opener.config].includes(call.config))

/**
 * Starts a run, or returns the open run of this process. After `end()`, it starts the next run. With a world
 * size of 1, so does a call from the same line with another config or name, once values were logged. A child
 * process or worker thread joins its parent's run, unless it passes a different project, name, key or config.
 * Processes and threads of world size 1 that run at the same time get one run each. If no journal can be
 * created, `init()` warns on stderr, counts logged values as lost, and retries every 2 s.
 * @param options Run metadata and rank overrides. Ignored, with a warning, if a run is open with different
 *   options.
 * @throws RankzeroError `USAGE` if `rank`, `worldSize` and `localRank` are inconsistent, `worldSize`
 *   exceeds 2^20, `role` is not a valid name, `mesh` does not match the world size, or `resume`
 *   cannot be satisfied.
 */
export function init<Config extends object = Record<string, unknown>>(
  options?: InitOptions<Config>,
): Run<Config>
// `ReturnType` and `Parameters` see the last overload.
export function init(options?: InitOptions): Run
export function init(options: InitOptions = {}): Run {
  const given = JSON.stringify(safely(() => plain(options))) ?? ''
  const call = callOf(options ?? {})
  if (open?.run.worldSize === 1 && WorkerRun.hasValues(open.run) && repeats(call, open.call)) {
    if (!hasSuperseded) {
      sayLine(0, 'init() was called from the same line with another config or name, so it starts a new run. '
        + 'To continue the open run instead, use currentRun().')
    }
    hasSuperseded = true
    void open.run.end()
  }
  if (open !== null) {
    if (given !== open.options && Object.keys(options ?? {}).length > 0 && !open.warned) {
      open.warned = true
      sayLine(open.run.rank, 'init() was called again with different arguments, '
        + 'which are ignored because a run is already active. Call run.end() first to start a new run.')
    }
    return open.run
  }
  const run = start(options ?? {})
  open = { run, options: given, warned: false, call }
  return run
}

const close = (): void => { open = null }

/** Returns the open run of this process, or null if there is none. */
export const currentRun = (): Run | null => open?.run ?? null

function start(options: InitOptions): Run {
  closeEndedRun()
  const who = whoAmI(options)
  const { env, facts, identity, say } = who
  const isWindows = process.platform === 'win32'
  if (isWindows) say('Windows is not supported: nothing is recorded. Use Linux or macOS, or WSL.')
  if (isWindows || isDisabled(options, env, say)) {
    const { meeting } = meetingId(env, facts, identity)
    const key = keyOf(who, options)
    return new DisabledRun(meeting, { ...identity, node: who.node, key }, close, givenConfig(options))
  }
  const above = parseOwner(env, facts)
  // In the main thread our own mark is of a run that is over.
  const owner = above !== null && (above.pid !== facts.pid || !isMainThread) ? above : null
  // Only `session.env()` names a process as its own parent. Other variables are those of the whole process.
  const hasOwnRank = options.rank !== undefined || env.RANKZERO_PARENT_PID === String(facts.pid)
  const isPlainThread = !isMainThread && !hasOwnRank
  if (owner !== null && isSeparateFrom(owner, identity)) {
    if (namesAnotherKey(who.named, owner.named)) {
      return begin(withMesh(who, options), programOf(who, owner), options)
    }
  } else if (owner !== null && (hasItsRank(owner, identity) || isPlainThread)) {
    return childOf(who, owner, options)
  } else if (isPlainThread && identity.worldSize > 1) {
    say('init() in a worker thread records nothing because the main thread has no active run. '
      + 'Call init() in the main thread first, or pass rank and worldSize to give the thread its own rank.')
    return new SilentRun({ ...identity, node: who.node }, close, givenConfig(options))
  }
  const { dir } = readSettings({ dir: options.dir }, env, () => {})
  const me = { ...withMesh(who, options), env: withHead({ ...who, env: withoutEndedRun(env, dir, say) }) }
  const key = sharedKey(me, options)
  const where = whereTo(me, owner, key)
  if (where.verdict !== 'key') return begin(me, where, options)
  // As a second rank 0 its values would be rejected.
  const pooled: Who = { ...me, identity: { ...identity, pool: true, source: ARGUMENT } }
  return begin(pooled, where, options)
}

const keyOf = ({ env }: Who, { key }: InitOptions): string | null =>
  readSettings({ key }, env, () => {}).key.value

const withMesh = (who: Who, { mesh }: InitOptions): Who =>
  ({ ...who, mesh: parseMesh(mesh, who.identity.pool ? null : who.identity.worldSize) })

/** What unrelated processes of a role or pool have in common: directory, project and run key. */
function sharedKey({ env, identity }: Who, options: InitOptions): string | null {
  if (!identity.role && !identity.pool) return null
  const { dir, project, key } = readSettings(options, env, () => {})
  return key.value === null ? null : [dir, project.value, key.value].join('\0')
}

function whoAmI(options: InitOptions): Who {
  restoreOpenMpiCopies(process.env)
  pinHostName()
  const facts = readFacts()
  const env = withSupervisorAbove({ ...process.env }, facts)
  const { rank, worldSize, localRank, key, resume } = options
  const pool = isPool(options)
  const role = roleOf(options.role, env, parseOwner(env, facts))
  const explicit = rank === 'auto' ? { rank: 0, worldSize: 1 } : { rank, worldSize, localRank }
  const identity: Identity = {
    ...identify(env, facts, explicit), ...role && role !== DEFAULT_ROLE && { role }, ...pool && { pool },
  }
  const say = (line: string): void => sayLine(identity.rank, line)
  const given = { config: safely(() => plain(options.config ?? {})), key, resume }
  const config = configDigest(given.config)
  return { env, facts, identity, node: hostName(), named: namedOf(options), config, given, say }
}

/**
 * A child that inherited the rank of its parent: pools, scripts that it starts. One that nothing gives a rank
 * has none of its own, whatever rank init() gave its parent.
 */
const hasItsRank = (owner: Owner, identity: Identity): boolean =>
  isOwnedTuple(owner, identity) || identity.source === SINGLE

/** Opens nothing before it logs: some only import the program again. */
function childOf(who: Who, owner: Owner, options: InitOptions): Run {
  const isParents = !namesAnother(who.named, owner.named)
  if (isParents && who.config !== '' && who.config !== (owner.config ?? '')) {
    who.say(SEPARATE)
    // The other ranks of its job know nothing of a trial.
    const alone = { source: ARGUMENT, rank: 0, worldSize: 1, localRank: 0, localWorldSize: 1, conflicts: [] }
    const trial = { ...who, identity: { ...who.identity, ...alone } }
    return begin(trial, trialOf(trial, owner), options)
  }
  const opened = (): Run => {
    if (isParents) return openChild(who, owner, options)
    who.say(SEPARATE)
    return begin(who, programOf(who, owner), options)
  }
  // It may throw, which log() must not.
  if (!isParents && (options.resume ?? options.forkFrom ?? options.forkStep) !== undefined) return opened()
  const lastStep = isParents ? owner.lastStep : undefined
  const key = isParents ? owner.key : keyOf(who, options)
  return new ChildRun({ ...owner, node: who.node, lastStep, key }, givenConfig(options), opened, close)
}

function begin(who: Who, where: Where, given: InitOptions): Run {
  const { identity, say } = who
  // This run will have only the ranks of a node that has not found its head, whose run the key belongs to.
  const isWithoutHead = where.root === where.job && !isFirst(where)
  const options = isWithoutHead ? { ...given, key: undefined, resume: undefined } : given
  const env = environmentOf(where, who.env, identity)
  const settings = readSettings(options, env, say)
  if (where.alone) {
    say(`cannot determine which run this rank belongs to (world size ${identity.worldSize}), `
      + 'so it logs to a separate run. Start the ranks with rankzero run, '
      + 'or set MASTER_ADDR and MASTER_PORT for all of them.')
  }
  if (identity.source !== ARGUMENT) tellIgnored(identity, say)
  if (identity.rank === 0 && findSetting('onHang', { env, onInvalid: () => {} }).value === 'abort') {
    say("onHang is 'abort', but only Python ranks with a process group can be aborted. "
      + 'A Node rank that stops is reported, and the job keeps running. Give the job a time limit instead.')
  }
  if (identity.rank === 0 && identity.source !== ARGUMENT) tellConflicts(who)
  const resume = resumeRequest(options, env, settings, identity.pool === true)
  const fork = forkRequest(options, isFirst(where) ? env : {})
  // Before `attach`, which may create the run.
  const parent = findParent(fork, env, settings.dir, resume.resume !== undefined)
  const asked = { env, identity, where, settings, mode: resume.resume }
  const found = attachWithLaunch(asked, say)
  const stage = stageOf(asked, namedOf({ ...options, key: null }), found)
  const hasOwnKey = isFirst(where) ? options.key != null : settings.key.value !== null
  const other = hasOwnKey || (fork !== null && !isFirst(where)) ? null : stage.find(say)
  const note = placementNote(where.verdict, identity.role)
  if (note !== undefined && (isFirst(where) || !(other ?? found).resumed)) say(note)
  const fields = { ...stage.fields, restarted: isRestarted(asked) }
  if (other !== null) {
    const later = { ...where, meeting: other.meeting }
    const own = environmentOf(later, env, identity)
    const opening = { request: fields, found: other }
    const named = readSettings(options, own, () => {})
    return openWorker({ ...who, env: own }, later, named, options, opening, close)
  }
  if (parent instanceof Error && !found.resumed) throw parent
  const forkFrom = parent instanceof Error ? undefined : parent
  const request = { ...resume, ...fork, forkFrom, ...fields }
  const place = { ...where, meeting: found.meeting }
  return openWorker({ ...who, env }, place, settings, options, { request, found }, close)
}

function tellConflicts({ env, identity, say }: Who): void {
  const conflicts = unexplainedConflicts(env, identity)
  if (conflicts.length === 0) return
  const others = conflicts
    .map((claim) => `${claim.variables.join(', ')} (${claim.source}) `
      + `indicate rank ${claim.rank} of ${claim.worldSize}`)
  say(`using rank ${identity.rank} of ${identity.worldSize} from ${identity.source}, `
    + `but ${others.join('; ')}. If that is wrong, pass rank and worldSize to init(); `
    + 'run rankzero doctor for details.')
}

/** A world without a size, or one that the aggregator would refuse together with the node's agent. */
function tellIgnored({ rejected, rank, worldSize }: Identity, say: (line: string) => void): void {
  const isIgnored = (why: string): boolean =>
    why.startsWith(TOO_LARGE) || (why === NO_PALS_SIZE && worldSize === 1)
  for (const { source, why } of rejected.filter((one) => isIgnored(one.why))) {
    say(`${source}: ${why}. These variables are ignored, so this is rank ${rank} of ${worldSize}. `
      + 'Correct them, or pass rank and worldSize to init().')
  }
}

function safely(read: () => unknown): unknown {
  try {
    return read()
  } catch {
    return undefined
  }
}
