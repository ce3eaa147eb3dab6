/** The hidden command `rankzero attach`. It prints its answer, usually an `Attached`, or `{error}`. */
import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { errnoOf, messageOf, RankzeroError } from '../../base/errors.ts'
import { say } from '../../base/terminal.ts'
import { readConfig } from '../../config/layers.ts'
import { ownCli } from '../../daemon/spawn.ts'
import type { Attached } from '../../launch/selection/attach.ts'
import type { NodeLaunch } from '../../launch/selection/peers.ts'
import { makeLockDir } from '../../lock/election.ts'
import { findMeeting, lockDirsOf, readShared, writeBegun } from '../../lock/meeting.ts'
import { findSetting } from '../../config/find.ts'
import { signatureOfProcess } from '../../lock/resume.ts'
import { parseJson } from '../../base/subprocess.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { moveConsole, type ConsoleMove } from '../attach/console.ts'
import { discardUnused } from '../attach/discard.ts'
import { earlierRuns } from '../attach/find.ts'
import { headRunOf } from '../attach/head-run.ts'
import { attach, type Opened } from '../attach/index.ts'
import { placeStep, type StepRequest } from '../attach/step.ts'
import type { Caller } from '../attach/types.ts'
import { runToExit } from '../to-exit.ts'
import { locksOf, meetingOf, numberOf, read, setting, sources, text, type Flags } from './flags.ts'

/** Sources of a rendezvous ID that do not tell one job from another. */
const UNTIED = ['alone', 'parent', 'key']

/** What the supervisor of this rendezvous ID found. */
const toldIn = (env: NodeJS.ProcessEnv, meeting: string): Attached | null =>
  env['RANKZERO_MEETING'] === meeting ? parseJson<Attached>(env['RANKZERO_ATTACHED'] ?? '') : null

function callerOf(flags: Flags): Caller {
  const { env } = process
  const [meeting, source, seat] = [meetingOf(flags), text(flags, 'source') ?? '', text(flags, 'rank') ?? '0']
  const [isSupervisor, isTied] = [source === 'supervisor', !UNTIED.includes(source)]
  const isGuest = isSupervisor ? flags['guest'] === true : isTied && seat !== '0'
  const pid = numberOf(flags, 'pid') ?? process.ppid
  const lockDirs = lockDirsOf(findSetting('lockDir', sources))
  const told = isSupervisor || flags['later'] === true ? null : toldIn(env, meeting)
  // A script that asks for another key has no use for the supervisor's request.
  const open = [null, told?.key].includes(text(flags, 'key')) ? told?.provisional : undefined
  const dir = setting(flags, 'dir')
  return {
    place: { cli: ownCli(env), dir, lockDirs, env },
    resume: text(flags, 'resume') ?? open?.resume ?? null,
    key: open === undefined ? text(flags, 'key') : told!.key,
    project: text(flags, 'project'),
    defaultProject: findSetting('project', sources).value,
    name: text(flags, 'name') ?? open?.name ?? null,
    role: text(flags, 'role') ?? DEFAULT_ROLE,
    onCollision: setting({ 'on-collision': open?.['on-collision'], ...flags }, 'onCollision', 'on-collision'),
    meeting,
    job: isTied ? meeting : '',
    seat: basename(seat),
    worldSize: numberOf(flags, 'world-size') ?? 1,
    elastic: text(flags, 'elastic'),
    isPool: flags['pool'] === true,
    isSupervisor,
    isRemote: isGuest && (setting(flags, 'secretFile') !== null || (isSupervisor && isBucketDir(dir))),
    pid,
    signature: text(flags, 'signature')?.split(',') ?? signatureOfProcess(pid),
    backends: text(flags, 'backends')?.split(',') ?? [],
    earlier: text(flags, 'earlier'),
    stage: stageOf(flags),
  }
}

function stageOf(flags: Flags): Caller['stage'] {
  const [label, of, since] = [text(flags, 'stage'), text(flags, 'of'), numberOf(flags, 'since')]
  if (label === null || of === null || since === null) return undefined
  return { label, of, since, isFirst: flags['later'] !== true, state: text(flags, 'state') }
}

function openedOf({ place: { env, dir, lockDirs }, meeting, isSupervisor }: Caller): Opened | null {
  const isSupervised = !isSupervisor && env['RANKZERO_MEETING'] === meeting
  if (!isSupervised && (isSupervisor || !(Number(env['TORCHELASTIC_RESTART_COUNT']) > 0))) return null
  const endpoint = findMeeting(lockDirs, meeting) ?? readShared(dir, meeting)
  const run = (isSupervised && env['RANKZERO_RUN']) || endpoint?.run
  if (run === undefined) return null
  const runDir = endpoint?.run === run ? endpoint.dir : join(dir, run)
  const told = parseJson<Attached>(env['RANKZERO_ATTACHED'] ?? '')
  return existsSync(runDir) ? { run, dir: runDir, attached: told?.run === null ? null : told } : null
}

async function answer(argv: readonly string[]): Promise<object> {
  const texts = [
    'dir',
    'meeting',
    'source',
    'rank',
    'world-size',
    'pid',
    'role',
    'key',
    'project',
    'name',
    'resume',
    'signature',
    'backends',
    'on-collision',
    'discard',
    'move-console',
    'stage',
    'of',
    'since',
    'state',
    'earlier',
    'elastic',
    'step',
    'find-head',
    'before',
  ]
  const flags = read(argv, texts, ['pool', 'later', 'guest'])
  const unused = text(flags, 'discard')
  if (unused !== null) return { kept: await discardUnused(unused) }
  const move = parseJson<ConsoleMove>(text(flags, 'move-console') ?? '')
  if (move !== null) return moveConsole(move).then(() => ({}))
  const step = parseJson<StepRequest>(text(flags, 'step') ?? '')
  if (step?.[2]) return placeStep(step)
  sources.layers = readConfig(process.env).layers
  const before = text(flags, 'before')
  if (before !== null) return earlierRuns(setting(flags, 'dir'), text(flags, 'key') ?? '', before)
  const launch = parseJson<NodeLaunch>(text(flags, 'find-head') ?? '')
  const request = launch ?? step
  if (request === null) return attachAsHead(flags)
  const own = join(setting(flags, 'dir'), text(flags, 'of') ?? process.env['RANKZERO_RUN'] ?? '')
  const { findHead, followHead } = await import('../attach/find-head.ts')
  const search = { own, secretFile: setting(flags, 'secretFile'), head: setting(flags, 'head') }
  return Array.isArray(request) ? followHead(request, search) : findHead({ ...search, launch: request })
}

/**
 * The ranks of a peer (logger/selection/peers.ts) must get the answer of the head's, so they ask under its
 * ID.
 */
async function attachAsHead(flags: Flags): Promise<Partial<Attached>> {
  const { RANKZERO_PEER_OF: head, RANKZERO_MEETING: own } = process.env
  if (head === undefined || meetingOf(flags) !== own) return attachCaller(flags)
  if (head === own) {
    say(
      'the run of rank 0 is not known yet, so run.resumed is false and calls without a step start at 0 here',
    )
    return {}
  }
  process.env['RANKZERO_MEETING'] = head
  const attached = await attachCaller({
    ...flags,
    meeting: head,
    ...(flags['earlier'] === own && { earlier: head }),
  })
  return attached.meeting === head ? { ...attached, meeting: own } : attached
}

async function attachFirst(caller: Caller): Promise<Attached> {
  const headRun = caller.resume === null ? undefined : headRunOf(caller, () => openedOf(caller)?.run)
  // A new key goes to the head's run. A remote node reserves none, and waits only if it finds a run.
  if (caller.key !== null && !caller.isRemote && caller.stage === undefined) await headRun?.()
  return attach({ ...caller, headRun }, openedOf(caller))
}

async function attachCaller(flags: Flags): Promise<Attached> {
  const caller = callerOf(flags)
  const attached = await (flags['later'] === true ? attach(caller, null) : attachFirst(caller))
  const { run, dir, meeting } = attached
  // The aggregator that an agent starts would not find a renamed directory.
  if (run !== null && dir !== null && basename(dir) !== run && !caller.isSupervisor) {
    const lockDir = locksOf(meeting).dir
    makeLockDir(lockDir)
    writeBegun(lockDir, meeting, { run, dir })
  }
  if (caller.stage !== undefined) return attached
  const { key, name, isSupervisor } = caller
  const isSupervisors = !isSupervisor && key !== null && key === toldIn(process.env, caller.meeting)?.key
  return isSupervisors ? { ...attached, labels: { key, ...(name !== null && { name }) } } : attached
}

/** Going on without permission would split the run's history. */
const classify = (error: unknown): Pick<RankzeroError, 'code' | 'remedy'> =>
  ['EACCES', 'EPERM'].includes(errnoOf(error))
    ? {
        code: 'NOT_WRITABLE',
        remedy: 'ask its owner for write permission, or set --dir to another directory',
      }
    : { code: 'INTERNAL', remedy: '' }

void runToExit(async () => {
  const line = await answer(process.argv.slice(3)).catch((error: unknown) => {
    const { code, remedy } = error instanceof RankzeroError ? error : classify(error)
    const detail = error instanceof RankzeroError ? error.detail : undefined
    return { error: { code, message: messageOf(error), remedy, detail } }
  })
  // Unanswered questions to other addresses must not delay the caller.
  process.stdout.write(`${JSON.stringify(line)}\n`, () => 'isSameHost' in line && process.exit(0))
  return 0
})
