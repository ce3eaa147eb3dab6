/** What a process tells the others of its node when it first calls `init()`. Pure. */
import { headCandidates } from './candidates.ts'
import { isPodSource, isSlurmStep, jaxCoordinator, LOOPBACK } from './launchers.ts'
import { elasticLaunchOf, launcherAbove, launchOf } from './meeting.ts'
import type { Program } from './program.ts'
import { sha256 } from './sha256.ts'
import type { Env, Facts, Identity, ProcessFact } from './types.ts'

/** Further arguments share one digest, which bounds the size of a claim. */
const COMMAND_WORDS_MAX = 128

/** Who started a process. An empty text is unknown. */
export interface Start {
  /** The launcher's ID of the launch, which is the same on all nodes. */
  id: string
  /** `host:port` of the rendezvous. */
  master: string
  /** The launcher process on this node. */
  launcher: string
  /** The ranks of a launch that have the same number here have the same `launcher`. */
  node: number | null
  /** How many nodes the launch has at most; 0 if the others may not know the job's earlier launches. */
  nodes: number
  /** torchrun's restart count; null under other launchers. */
  restarts: number | null
  /** Under torchrun: its place on the node, and the process that torchrun has started for it. */
  worker: string
  /** Workers join its launch while the others keep running, so their ranks and world sizes may not fit. */
  elastic?: boolean
}

export interface RunClaim extends Start {
  /** Random; later events refer to it. */
  claim: string
  /** The rendezvous ID of the run that the first launch gets. */
  home: string
  /** The instance of the logger that started this rank, if one did. */
  under: string
  /** Empty for the default role. */
  role: string
  rank: number
  world: number
  /**
   * Who calls `init()`. `id`: a drop-in that resumes a run by its ID, and `drop-in` any other. `training`,
   * `continuation` (from a checkpoint) and `evaluation`: a framework integration. `side`: a trial of a
   * search, or a process that has left the job's runs.
   */
  kind: 'script' | 'id' | 'drop-in' | 'training' | 'continuation' | 'evaluation' | 'side' | 'pool'
  /** Nothing gave it a rank. */
  plain: boolean
  /** Its `home` may be that of an unrelated job, so earlier launches prove nothing. */
  pinned: boolean
  /** The PID that started it through `multiprocessing`, or 0. */
  spawner: number
  /** See `commandDigests`. */
  command: string[]
  /** `namedOf` the arguments of `init()`, and of the environment. */
  named: string
  labels: string
  /** See `configDigest`. */
  config: string
  program: Program
  /** `init()` resumes the job's `first` run by its ID, or a `key`; or the whole `job` has a resume mode. */
  resumes: 'first' | 'key' | 'job' | ''
  /** Its `command` is the name of a training that Ray starts and restarts. */
  managed?: boolean
  /** See `stepOf`. */
  step: string
  /** On a peer, the head's `home`. */
  root: string
  /** Its node is undeclared, so the nodes that lack the earlier launches follow rank 0's decision. */
  undeclared?: boolean
}

/** A digest of each word, because arguments may hold secrets. */
export function commandDigests(words: readonly string[]): string[] {
  const rest = words.length > COMMAND_WORDS_MAX ? [words.slice(COMMAND_WORDS_MAX).join('\0')] : []
  return [...words.slice(0, COMMAND_WORDS_MAX), ...rest].map((word) => sha256(word).slice(0, 8))
}

/** @param isSupervised `rankzero run` is on this node. */
export function startOf(env: Env, facts: Facts, identity: Identity, isSupervised: boolean): Start {
  const { launcher, worldSize, conflicts, nodeRank } = identity
  const isElastic = launcher === 'torchelastic'
  // Ranks that number themselves may each have a launcher of their own.
  const isLaunched = !conflicts.some(({ source }) => source === launcher)
  const id = isLaunched ? launchIdOf(env, launcher) : ''
  const local = isPodSource(identity.source) ? null : identity.localWorldSize
  const above = launcherAbove(facts)
  // The error file is in a directory that torchrun creates once, and needs no /proc.
  const directory = isElastic ? /^(.+)\/attempt_/.exec(env.TORCHELASTIC_ERROR_FILE ?? '')?.[1] : undefined
  const count = env.TORCHELASTIC_RESTART_COUNT ?? ''
  // With --virtual-local-rank, LOCAL_RANK is always 0. RANK changes when torchrun numbers its nodes anew.
  const slot = identity.rank % (local || worldSize)
  return {
    id,
    master: id === '' ? masterOf(env) : '',
    launcher: directory ?? (above && above.name !== 'slurmstepd' ? `${above.pid} ${above.start}` : ''),
    node: local === worldSize ? 0 : nodeRank,
    nodes: nodesOf(env, { ...identity, localWorldSize: local }, isSupervised),
    restarts: /^[0-9]{1,9}$/.test(count) ? Number(count) : isElastic ? 0 : null,
    worker: isElastic && above !== null ? `${slot} ${workerBelow(above, facts)}` : '',
    elastic: id !== '' && elasticLaunchOf(env, identity) !== null,
  }
}

function workerBelow(launcher: ProcessFact, { ancestors, pid, procStart }: Facts): string {
  const worker = ancestors[ancestors.indexOf(launcher) - 1] ?? { pid, start: procStart }
  return `${worker.pid} ${worker.start}`
}

/** The Slurm step that a wrapped script has started, if it has all ranks of the launch; otherwise empty. */
export function stepOf(env: Env, { worldSize, launcher }: Identity, { nodes, master }: Start): string {
  if (!env.RANKZERO_STEPS || !isSlurmStep(env) || env.SLURM_STEP_ID === env.RANKZERO_UNDECLARED) return ''
  const isOnOneNode = nodes === 1 || master.startsWith('127.')
  // A script may start each node's torchrun as a step, and mpirun has one only for the other nodes.
  const hasAllNodes = env.SLURM_STEP_NUM_NODES !== '1' && launcher !== 'openmpi'
  const isWhole = isOnOneNode || hasAllNodes || env.SLURM_STEP_NUM_TASKS === `${worldSize}`
  return isWhole ? (env.SLURM_STEP_ID ?? '') : ''
}

function launchIdOf(env: Env, launcher: string): string {
  if (launcher.startsWith('slurm')) return `${env.SLURM_JOB_ID ?? ''}.${env.SLURM_STEP_ID ?? ''}`
  const id = launcher === 'torchelastic' ? env.TORCHELASTIC_RUN_ID : launchOf(launcher, env)
  return id == null || id === 'none' ? '' : id
}

export function masterOf(env: Env): string {
  const [host, port] = env.MASTER_PORT ? [env.MASTER_ADDR, env.MASTER_PORT] : jaxCoordinator(env)
  if (!host || !port) return ''
  return `${['localhost', '0.0.0.0', '::1'].includes(host) ? '127.0.0.1' : host}:${port}`
}

function nodesOf(env: Env, identity: Identity, isSupervised: boolean): number {
  const { worldSize, localWorldSize: local, launcher } = identity
  if (worldSize <= (local ?? 1)) return 1
  const isWide = Boolean(env.RANKZERO_SECRET_FILE) || Object.keys(headCandidates(env, identity)).length > 0
  if (isSupervised && !isWide && (local === null || LOOPBACK.test(env.MASTER_ADDR ?? ''))) return 1
  // Over ssh, Open MPI and DeepSpeed pass on only the variables that the user has listed.
  if ((launcher === 'openmpi' && !env.SLURM_JOB_ID) || env.CROSS_RANK !== undefined) return 0
  return Math.ceil(worldSize / (local || 1))
}
