/** Opens a run of this process: its journal, who looks after the agent, its first record. */
import { isAbsolute } from 'node:path'
import { wallMs } from '../base/clock.ts'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { newInstanceId, openJournal, pidNamespace } from '../journal/index.ts'
import { TAGS_MAX } from '../artifact/limits.ts'
import { EXIT_TIMEOUT_MS, OVERFLOW_CAP_BYTES } from '../base/limits.ts'
import { CHILD_RING_BYTES, RECORD_BYTES_MAX } from '../journal/limits.ts'
import { AGENT_PATIENCE_MS, BEAT_STALE_MS } from './limits.ts'
import {
  elasticLaunchOf, formatOwner, headCandidates, isPodSource, peerMeeting, type Identity, type Owner,
} from '../rank/index.ts'
import type { Bodies, Mesh, Origin } from '../record/index.ts'
import { cliOf } from '../daemon/spawn.ts'
import { isFacts } from './assets/assets.ts'
import type { Attached } from './selection/attach.ts'
import { addOpenedRun } from './opened-runs.ts'
import { isSupervised } from './facts.ts'
import { AgentKeeper } from './keeper.ts'
import { captureOf } from './capture/output.ts'
import { jsonBytes, placeholderWarning, plain, shrink } from './values/plain.ts'
import { findSetting } from '../config/find.ts'
import type { Runtime } from '../record/provenance.ts'
import { setOpenRun } from './assets/project.ts'
import type { ResumeRequest } from './selection/resuming.ts'
import { readSettings, type NamedSettings } from './settings.ts'
import { loadedSources, SOURCES_MAX } from './capture/sources.ts'
import { variablesOf } from './capture/variables.ts'
import type { InitOptions } from './types.ts'
import { warmUp } from './warm-up.ts'
import { isFirst, tellRun, type Caller, type Where } from './selection/where.ts'
import { sayLine, WorkerRun } from './worker-run.ts'

/** This process, as it was found at init(). */
export interface Who extends Caller {
  mesh?: Mesh | null
  env: NodeJS.ProcessEnv
  node: string
}

export function openWorker(
  who: Who, where: Where, settings: NamedSettings, options: InitOptions,
  { request, found }: { request: ResumeRequest; found: Attached }, onEnd: () => void,
): WorkerRun {
  const { env, facts, identity, node, named, say } = who
  const { rank, worldSize, localRank, localWorldSize, role, pool } = identity
  const { job, nth } = where
  const isPeer = isFirst(where) && where.root !== ''
  const meeting = isPeer ? peerMeeting(job) : where.meeting
  const { resumed, lastStep } = found
  const run = found.run ?? (isFirst(where) ? env.RANKZERO_RUN || null : null)
  const cli = findCli(env, say)
  const isPod = isPodSource(identity.launcher) && where.root === ''
  const elastic = elasticLaunchOf(env, identity)
  const origin: Origin = {
    ...originOf(who, settings.dir, cli), meeting, run, rank, worldSize, localRank, localWorldSize,
    ...traces(env, where), ...headCandidates(env, identity), ...isPod ? { pod: true as const } : {},
    ...role && { jobRole: role }, ...pool && { pool }, ...who.mesh && { mesh: who.mesh },
    ...elastic !== null && { elastic },
    ...found.continuation?.follows && { follows: found.continuation.follows },
  }
  const { overflowCap } = settings
  const journal = openJournal({ origin, env, overflowCap, localWorldSize: localWorldSize ?? worldSize, say })
  // The --key of `rankzero run` overrides the script's.
  const key = (isFirst(where) && env.RANKZERO_RUN_KEY)
    || (found.labels?.key ?? settings.key.value ?? found.storedKey ?? null)
  const before = process.env.RANKZERO_OWNER
  process.env.RANKZERO_OWNER = formatOwner({
    pid: facts.pid, rank, worldSize, localRank, meeting, instance: origin.instance, job, named,
    dir: settings.dir, role, pool, lastStep: lastStep ?? undefined, config: where.config, key,
  })
  tellRun(where, identity, named, found.run, null)
  if (found.run !== null) addOpenedRun(settings.dir, found.run)
  warmUp()
  const runtime = runtimeOf(env)
  const supervised = isSupervised(env)
  // The supervisor starts one itself; else local rank 0 does, the others only if it does not come to log. The
  // agent that served our last run finds this one by itself.
  const hasParent = where.parent !== null && Boolean(pool || role)
  const patience = supervised ? BEAT_STALE_MS : localRank > 0 || nth > 0 || hasParent ? AGENT_PATIENCE_MS : 0
  const announces = rank === 0 && where.parent === null && !(pool || env.RANKZERO_MEETING || env.RANKZERO_RUN)
  const keeper = new AgentKeeper(journal, {
    cli, meeting: job, run: meeting === job ? run : null, dir: settings.dir, env,
    firstStartAt: wallMs() + patience, say, announce: announces ? (line) => sayLine(null, line) : undefined,
    isSupervised: () => supervised && isSupervised(env),
  })
  const opened = new WorkerRun({
    rank, worldSize, localRank, role, node, dir: settings.dir, run, resumed, lastStep, mesh: who.mesh ?? null,
    meeting: isPeer ? where.root : meeting, continuation: found.continuation, key,
    open: {
      ...openBody(identity, settings, options, say), ...request, ...found.labels, ...runtime && { runtime },
    },
    described: describedBy(settings, options, say),
    config: givenConfig(options), exitTimeoutMs: settings.exitTimeoutMs, isPod,
    capture: captureOf(options.capture, env), isSupervised: () => supervised && isSupervised(env),
    onEnd: (exit) => {
      onEnd()
      setOpenRun(null)
      if (before === undefined) delete process.env.RANKZERO_OWNER
      else process.env.RANKZERO_OWNER = before
      tellRun(where, identity, named, found.run, exit)
    },
  }, journal, keeper)
  const { value, origin: { from } } = settings.project
  const project = from === 'default' ? undefined : value ?? undefined
  setOpenRun({ named: project, dir: () => opened.dir, isChild: false })
  return opened
}

/**
 * A further journal of the parent's run, for the parent's rank. Nobody waits for it at the exit.
 */
export function openChild(who: Who, owner: Owner, options: InitOptions): WorkerRun {
  const { env, node, say } = who
  const cli = findCli(env, say)
  const { rank, worldSize, localRank, meeting, instance, role, pool, dir, job } = owner
  if (options.dir != null && readSettings({ dir: options.dir }, {}, () => {}).dir !== dir) {
    say(`init({ dir }) is ignored, because this process logs to its parent's run in ${dir}. `
      + 'Pass another name for a separate run.')
  }
  const origin: Origin = {
    ...originOf(who, dir, cli), meeting, run: null, rank, worldSize, localRank, ...role && { jobRole: role },
    // A pool has no fixed ranks to share, so the child of a pool process is one more member.
    ...pool ? { pool } : { shared: true },
    ...job === meeting ? {} : { job }, ...instance === '' ? {} : { parent: instance },
    ...isSupervised(env) ? { launch: env.RANKZERO_SUPERVISOR } : {},
  }
  const journal = openJournal({
    origin, env, overflowCap: OVERFLOW_CAP_BYTES, localWorldSize: 1, ringBytes: CHILD_RING_BYTES, say,
  })
  const keeper = new AgentKeeper(journal, {
    cli, meeting: job, run: null, dir, env, firstStartAt: wallMs() + BEAT_STALE_MS, say,
    isSupervised: () => true,
  })
  const own = configOf(options.config ?? {}, () => {})
  const tags = tagsOf(options, say)
  const opened = new WorkerRun({
    rank, worldSize, localRank, role, node, dir, run: null, exitTimeoutMs: EXIT_TIMEOUT_MS, capture: false,
    open: { source: 'child', ...own && { config: own } },
    described: tags.length > 0 ? { tags } : {},
    config: givenConfig(options), isSupervised: () => true, onEnd: () => {},
    meeting: owner.meeting, key: owner.key,
    isPod: false, resumed: owner.lastStep !== undefined, lastStep: owner.lastStep ?? null,
  }, journal, keeper)
  setOpenRun({ named: undefined, dir: () => opened.dir, isChild: true })
  return opened
}

/** What is told of any process. */
function originOf(
  { facts, node }: Who, dir: string, cli: string[] | null,
): Omit<Origin, 'meeting' | 'run' | 'rank' | 'worldSize' | 'localRank'> {
  return {
    instance: newInstanceId(), role: 'worker', node, bootId: facts.bootId, pidns: pidNamespace(),
    pid: facts.pid, procStart: facts.procStart, startedAt: wallMs(), dir, cli: cli ? JSON.stringify(cli) : '',
    rewindRules: 4,
    propagatesNonfinite: true,
    mergeRules: 2,
  }
}

/** Whose process it was, and what may tell of it when it is gone. */
function traces(env: NodeJS.ProcessEnv, where: Where): Partial<Origin> {
  const { job, parent, launch } = where
  const { TORCHELASTIC_ERROR_FILE: errorFile, CUDA_VISIBLE_DEVICES: gpus } = env
  return {
    ...isFirst(where) && !where.root ? {} : { job }, ...parent ? { parent } : {}, ...launch ? { launch } : {},
    ...errorFile ? { errorFile } : {}, ...gpus === undefined ? {} : { gpus },
  }
}

function findCli(env: NodeJS.ProcessEnv, say: (line: string) => void): string[] | null {
  try {
    return cliOf(env)
  } catch (error) {
    if (error instanceof RankzeroError && error.code === 'NOT_FOUND') throw error
    say(`${messageOf(error)}; ignored. ${error instanceof RankzeroError ? error.remedy : ''}`)
    return cliOf({ ...env, RANKZERO_CLI: undefined })
  }
}

function openBody(
  identity: Identity, settings: NamedSettings, options: InitOptions, say: (line: string) => void,
): Bodies['open'] {
  const body: Bodies['open'] = { source: identity.source }
  for (const name of ['project', 'name', 'key'] as const) {
    const { value, origin } = settings[name]
    if (value !== null && origin.from !== 'default') body[name] = value
  }
  if (options.config === undefined) return body
  const config = configOf(options.config, say)
  return config === null ? body : { ...body, config }
}

/** As far as there are any. */
function describedBy(
  { group, notes, tags }: NamedSettings, options: InitOptions, say: (line: string) => void,
): Bodies['facts'] {
  const all = [...new Set([...tags, ...tagsOf(options, say)])]
  return {
    ...group !== null && { group }, ...notes !== null && { notes }, ...all.length > 0 && { tags: all },
  }
}

function tagsOf(options: InitOptions, say: (line: string) => void): string[] {
  const given = options.tags ?? []
  const tags = plain(typeof given === 'string' ? [given] : given)
  if (isFacts({ tags }) && jsonBytes(tags) <= RECORD_BYTES_MAX / 2) return tags as string[]
  say(`init({ tags }) is not an array of at most ${TAGS_MAX} strings, `
    + 'so the tags are ignored. Pass an array of strings.')
  return []
}

/** For who reads it; what is no object has nothing to read. */
export const givenConfig = ({ config }: InitOptions): Readonly<Record<string, unknown>> =>
  typeof config === 'object' && config !== null ? config : {}

const WARNINGS_MAX = 100

/** Null: nothing that can be kept. */
function configOf(given: unknown, say: (line: string) => void): Record<string, unknown> | null {
  const reasons = new Set<string>()
  const config = plain(given, (why) => reasons.add(why))
  if (typeof config !== 'object' || config === null || Array.isArray(config)) {
    say('init({ config }) is not a readable object, so the config is not logged. Pass a plain object.')
    return null
  }
  const copy = config as Record<string, unknown>
  shrink(copy, RECORD_BYTES_MAX / 2, (why) => reasons.add(why))
  if (jsonBytes(copy) > RECORD_BYTES_MAX / 2) {
    say(`init({ config }) is larger than ${RECORD_BYTES_MAX / 2} bytes, `
      + 'so the config is not logged. Log it in parts with run.params().')
    return null
  }
  for (const why of [...reasons].slice(0, WARNINGS_MAX)) say(placeholderWarning('init({ config })', why))
  return copy
}

/**
 * What only the trainer knows of what made it; null where the setting says so. The agent of the node finds
 * out the rest (lib/agent/provenance/provenance.ts), once for all its ranks.
 */
function runtimeOf(env: NodeJS.ProcessEnv): Runtime | null {
  if (!findSetting('provenance', { env, onInvalid: () => {} }).value) return null
  const isInline = process.execArgv.some((word) => /^(-[ep]|--eval|--print)/.test(word))
  const main = isInline ? '' : process.argv[1] ?? ''
  const runtime = {
    node: process.versions.node, since: Math.floor(wallMs() - 1000 * process.uptime()),
    sources: loadedSources().slice(0, SOURCES_MAX), variables: variablesOf(process.env),
    ...isAbsolute(main) && !main.includes('/node_modules/') && { script: main },
  }
  try {
    return { ...runtime, directory: process.cwd() }
  } catch {
    // Its directory was removed, and the program goes on without.
    return runtime
  }
}
