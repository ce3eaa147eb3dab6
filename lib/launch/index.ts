/**
 * Room launch: the supervisor behind `rankzero run`: one COMMAND, or N workers of it, under one session.
 *
 * In: COMMAND and settings. Out: COMMAND's exit status; journal events (`started`, `worker-exit`, `signal`,
 * `command-exit`, end) that go the road of every rank's values; first failure and what is pending on stderr.
 * Invariants: it never leaves before COMMAND; nothing that happens to us changes COMMAND's status; a run that
 * cannot be opened stops COMMAND only when what was asked for cannot be had (a held key, a wrong option).
 * Nobody needs the supervisor to live: agent and aggregator finish without it.
 * It touches no disk by itself but the program's own: what is there is read aside (aside.ts), so that a disk
 * that hangs delays neither signals nor output nor, beyond docs/reference/bounds.md, the exit.
 * It does not decide how the run ended (session/core-status.ts) and moves no point.
 */
import { constants, networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { wallMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { resumeDir } from '../lock/resume.ts'
import { isSupervised, readFacts, withoutEndedRun } from '../logger/facts.ts'
import { identify } from '../rank/index.ts'
import { callsLauncher, launcherOf, startsRemote, torchNodesOf } from './core-command.ts'
import {
  announceResume, attachedVariable, attachJob, commandSignature, type Attached,
} from './selection/attach.ts'
import { statusOf } from './core-outcome.ts'
import { partOf, slurmNodes, type Part } from './selection/core-part.ts'
import type { DaemonPlace } from './daemons.ts'
import { claimNodeZero, withNodesAdvice } from './selection/declared.ts'
import { leftBefore } from './finish.ts'
import { lookupAside } from '../base/subprocess.ts'
import { HOST_LOOKUP_MS } from '../agent/limits.ts'
import { Job } from './job.ts'
import { supervisorMark, type JobPlace, type SuperviseOptions } from './options.ts'
import { openAs, type Opening } from './open.ts'
import { say } from '../base/terminal.ts'
import type { ChildProcess } from 'node:child_process'
import { subscribe } from 'node:diagnostics_channel'
import { native } from '../base/native.ts'
import { hostName, hostNameVariable, pinHostName } from '../base/platform.ts'
import { whyNotRunnable } from './runnable.ts'
import { isInitProcess, listen, type Heard } from './signals/signals.ts'

export type { SuperviseOptions } from './options.ts'
export { count, plural, progress, say } from '../base/terminal.ts'

/** Runs COMMAND under a session; its exit status. @throws RankzeroError only before COMMAND starts. */
export async function supervise(given: SuperviseOptions): Promise<number> {
  const missing = given.launcher === undefined ? whyNotRunnable(given.command, given.env) : null
  if (missing !== null) throw missing
  pinHostName()
  const options = { ...given, env: { ...withoutEndedRun(given.env, given.dir, say), ...hostNameVariable() } }
  const { cli, dir, lockDirs, env } = options
  const abort = new AbortController()
  let early: Heard | null = null
  let heard = (one: Heard): void => {
    early ??= one
    abort.abort()
  }
  let job: Job | undefined
  let isUndeclared = false
  if (isInitProcess()) reapOrphans()
  const { forwardSignals, stopSignal } = options
  const unlisten = listen(forwardSignals, env, (one) => heard(one), (signal) => {
    if (job !== undefined) job.signals.forward(signal)
    else if (signal === `SIG${stopSignal}`) heard({ signal, passOn: true, again: false, at: wallMs() })
    else say(`${signal} is not forwarded, because the command has not started yet`)
  }, stopSignal)
  // A terminal that went away must not take COMMAND's supervisor with it.
  process.stderr.on('error', () => {})
  try {
    const { part, among } = await placeOf(options)
    const steps = { RANKZERO_STEPS: among.undeclared ? stepsDirOf(options) : undefined }
    const place: DaemonPlace = { cli, dir, lockDirs, env: { ...env, ...options.sessionEnv, ...steps } }
    isUndeclared = Boolean(among.undeclared)
    if (part.kind === 'join' && part.isNodeZero === true && (options.key ?? options.declared)) {
      const waits = options.attach?.['on-collision'] === 'wait'
      await claimNodeZero(place, { meeting: part.meeting, key: options.key, waits }, abort.signal)
    }
    const attached = await attachJob(part, among, place, options, abort.signal)
    const opening = withAttached(options, part, attached)
    const run = abort.signal.aborted ? null : await openAs(part, place, opening, abort.signal)
    if (run === null) return statusOf({ exit: null, signal: early!.signal }, constants.signals)
    if (options.launcher !== undefined && run.guest && run.pid !== null) {
      const message = `key ${options.key} is held by run ${run.run}, which has a session on node 0 already`
      throw new RankzeroError('COLLISION', message, 'use another key, or give each node its own nodeRank')
    }
    const before = run.guest ? await leftBefore({ env, dir, meeting: run.meeting }) : new Set<string>()
    const again = among.again || opening.resume !== null
    const givenKey = opening.givenKey ?? attached?.storedKey ?? null
    const own = { ...part.kind === 'new' ? withoutOwner(opening) : opening, givenKey }
    const [isResumed, hasStages] = [attached?.resumed === true, attached?.stagesSince !== undefined]
    if (attached?.resumed === true) announceResume(attached)
    const history = { again, isResumed, hasStages, earlier: isResumed ? attached?.before : undefined }
    job = new Job({ options: own, run, place, among: { ...among, ...history }, before })
    heard = (one) => job?.signals.heard(one)
    await job.start()
    if (early !== null) job.signals.heard(early)
    return await job.finish()
  } catch (error) {
    throw isUndeclared ? withNodesAdvice(error) : error
  } finally {
    unlisten()
  }
}

/** Where the steps of a script agree on their runs. Nodes that need no secret file share the directory. */
function stepsDirOf({ env, dir }: SuperviseOptions): string | undefined {
  if (!(slurmNodes(env) > 1)) return undefined
  return env['RANKZERO_SECRET_FILE'] ? 'unshared' : join(resumeDir(dir), 'steps', supervisorMark())
}

/** The options with the run that the job continues, and with what a Slurm requeue needs to find a new one. */
function withAttached(
  options: SuperviseOptions, part: Part, attached: Attached | null,
): SuperviseOptions & Opening {
  const { env, role } = options
  const sessionArgs = [...options.sessionArgs]
  if (env['SLURM_JOB_ID']) sessionArgs.push(`--signature=${commandSignature(options)}`)
  if (attached?.run === null && attached.provisional !== undefined) {
    // With the key, a job that fails before init() would leave an empty run as the key's newest.
    const told = { ...env, RANKZERO_ATTACHED: attachedVariable(attached, role) }
    return { ...options, key: null, sessionArgs: [...sessionArgs, '--keyless'], env: told }
  }
  if (attached?.run === null && attached.key !== null && part.kind === 'join' && part.head !== 'here') {
    // Its ranks would look again, and take the run that the head has created meanwhile for an earlier job's.
    return { ...options, sessionArgs, env: { ...env, RANKZERO_ATTACHED: attachedVariable(attached, role) } }
  }
  if (attached?.run == null || attached.dir === null) {
    // A run that a trainer starts inherits nothing of the trainer's.
    const inherited = part.kind === 'new' ? { RANKZERO_ATTACHED: undefined } : {}
    return { ...options, sessionArgs, env: { ...env, ...inherited } }
  }
  return {
    ...options, attached, resume: attached.run, sessionArgs: [...sessionArgs, '--run-dir', attached.dir],
    env: { ...env, RANKZERO_ATTACHED: attachedVariable(attached, role) },
  }
}

/** A trainer may start a run of its own: that one's ranks are not the trainer's silent children. */
const withoutOwner = (options: SuperviseOptions): SuperviseOptions =>
  ({ ...options, env: { ...options.env, RANKZERO_OWNER: undefined } })

/** Where this supervisor stands: alone, the head of several, or a guest. */
async function placeOf(options: SuperviseOptions): Promise<{ part: Part; among: JobPlace }> {
  const { env, command, nproc, launcher, declared, key, attach } = options
  if (launcher !== undefined) {
    const { part, world: sizes } = launcher
    const supervisors = part.kind === 'join' ? part.supervisors : 1
    return { part, among: { task: null, supervisors, again: part.kind === 'new', sizes } }
  }
  const facts = readFacts()
  const identity = identify(env, facts)
  const part = partOf({ env, facts, identity, command, nproc, declared, supervised: isSupervised(env) })
  const again = part.kind === 'new' || !part.reusable
  // What we start ourselves is on this node.
  const alone = { worldSize: 1, localWorldSize: 1 }
  if (part.kind === 'new') {
    const needsDeclaration = key !== null || (attach?.resume ?? 'never') !== 'never'
    const undeclared = nproc === null && !startsRemote(launcherOf(command)) ? { needsDeclaration } : null
    return { part, among: { task: null, supervisors: 1, again, sizes: alone, undeclared } }
  }
  const { head, supervisors } = part
  const here = typeof head === 'object' && await namesThisHost(head.host)
  const isTask = identity.worldSize > 1 && !callsLauncher(command, env)
  const { worldSize, localWorldSize } = identity
  const isTorchHead = part.wide && !isTask && (here || head === 'here')
  const rendezvous = isTorchHead ? torchNodesOf(command, env, true)?.endpoint?.host : undefined
  return {
    part: here ? { ...part, head: 'here' } : part,
    among: { task: isTask ? identity.rank : null, supervisors, again, rendezvous,
      sizes: isTask ? identity : { worldSize, localWorldSize },
    },
  }
}

/**
 * Whether a name or address is this host's: its own name, loopback, or an address of one of its interfaces.
 * A name that nobody resolves in time is somebody else's.
 */
export async function namesThisHost(name: string): Promise<boolean> {
  const own = hostName()
  if (name === '') return false
  if (name === own || name === 'localhost' || isOwnAddress(name)) return true
  return (await lookupAside(name, HOST_LOOKUP_MS) ?? []).some(isOwnAddress)
}

function isOwnAddress(address: string): boolean {
  if (/^127\.[\d.]+$/.test(address) || address === '::1') return true
  const own = Object.values(networkInterfaces()).flatMap((all) => all ?? [])
  return own.some((one) => one.address === address)
}

// As PID 1 of a container, the supervisor inherits every orphaned process. Node only waits for the children
// that it spawned, so the others would stay zombies until the container's PID limit is reached.

/** Reaps orphans for the rest of this process's life. Call it before spawning any child. */
function reapOrphans(): void {
  // Taking the exit status of a spawned child would hide that exit from Node.
  const spawned = new Set<ChildProcess>()
  subscribe('child_process', (message) => {
    const { process: child } = message as { process: ChildProcess }
    spawned.add(child)
    child.once('exit', () => {
      spawned.delete(child)
      reap()
    })
  })

  // The kernel reports one zombie at a time. At a spawned one this stops, and its `exit` event continues.
  function reap(): void {
    for (let pid = native.exitedChild(); pid !== 0; pid = native.exitedChild()) {
      if ([...spawned].some((child) => child.pid === pid) || !native.reap(pid)) return
    }
  }
  process.on('SIGCHLD', reap)
  reap()
}
