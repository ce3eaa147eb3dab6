/**
 * Which part a supervisor has in its job: the only one, the head among several, or a guest. Pure.
 *
 * In: who we are, what COMMAND is, the environment. Out: the part; whether a host name is ours is asked at
 * the edge (index.ts).
 * Invariant: supervisors of one job come to the same meeting id from what each of them sees, and at most the
 * supervisors of one host take themselves for the head.
 */
import {
  isPodSource, masterAddress, meetingAt, meetingId, parseHost, type Env, type Facts, type Identity,
} from '../../rank/index.ts'
import { callsLauncher, launcherOf, startsRemote, torchNodesOf, type TorchNodes } from '../core-command.ts'

/** Where the head is: `here`; `away`, unnamed; or on a host that may be ours. */
export type HeadPlace = 'here' | 'away' | { host: string }

export interface Joining {
  kind: 'join'
  meeting: string
  head: HeadPlace
  /** Ranks of other nodes may come. */
  wide: boolean
  /** A next job may come to the same meeting id, which is a name or a port of the user's. */
  reusable: boolean
  /** Supervisors that belong to this job, as far as is known: the session waits for them. */
  supervisors: number
  /** It has declared itself as node 0, which a job has only once. */
  isNodeZero?: true
}

export interface Declared {
  nodes: number
  nodeRank: number
  /** Host of node 0. */
  host: string
  /** Key, project and role, which tell the jobs of one host apart. */
  labels: readonly (string | null)[]
}

export function declaredPart({ nodes, nodeRank, host, labels }: Declared, uid: number): Joining {
  const meeting = meetingAt('key', 'session', [host, ...labels].join('\0'), uid)
  const seat = nodeRank === 0 ? { head: 'here', isNodeZero: true } as const : { head: { host } }
  return { kind: 'join', meeting, ...seat, wide: true, reusable: true, supervisors: nodes }
}

export const slurmNodes = (env: Env): number => Number(env.SLURM_JOB_NUM_NODES ?? env.SLURM_NNODES ?? 1)

export interface Starting {
  kind: 'new'
  wide: boolean
}

export type Part = Starting | Joining

export interface PartFacts {
  env: Env
  facts: Facts
  identity: Identity
  command: readonly string[]
  nproc: number | null
  declared?: Declared | null | undefined
  /** A live supervisor of this node is above us. */
  supervised: boolean
}

export function partOf({ env, facts, identity, command, nproc, declared, supervised }: PartFacts): Part {
  // Whoever numbers workers himself begins a world of his own.
  if (nproc !== null) return { kind: 'new', wide: false }
  if (declared && !supervised) return declaredPart(declared, facts.uid)
  const named = Boolean(env.RANKZERO_RUN || env.RANKZERO_MEETING)
  const call = launcherOf(command)
  // RANK alone numbers the node where COMMAND starts the processes of its own.
  const isNodes = isPodSource(identity.source) && callsLauncher(command, env)
  const tasks = identity.worldSize > 1 && !isNodes
  // Below another launcher or supervisor, PET_* variables are inherited and say nothing about COMMAND.
  const torch = torchNodesOf(command, env, !tasks && !supervised && identity.source !== 'torchelastic')
  if (!tasks && torch === null && (!named || supervised)) {
    return { kind: 'new', wide: slurmNodes(env) > 1 || startsRemote(call) }
  }

  const above = named && (tasks || !supervised)
  const own = tasks || above ? meetingId(env, facts, identity).meeting : null
  const { uid } = facts
  const master = masterAddress(`${torch?.endpoint?.host}`, `${torch?.endpoint?.port}`, facts)
  // Scripts often hard-code the ID. The nodes may spell the endpoint's host differently, but not its port.
  const meeting = own ?? (torch!.runId !== null
    ? meetingAt('torchelastic', 'torchelastic', `${torch!.runId} ${torch!.endpoint?.port ?? ''}`, uid)
    : meetingAt('master', 'torchelastic', master, uid))
  const oneNode = tasks && torch === null && identity.localWorldSize === identity.worldSize
  return {
    kind: 'join', meeting, wide: !oneNode, reusable: own === null,
    head: headOf({ env, above, rank: tasks ? identity.rank : null, torch }),
    supervisors: Math.max(torch?.nodes ?? 1, tasks ? identity.worldSize : 1),
    ...!above && (tasks ? identity.rank : torch?.nodeRank) === 0 && { isNodeZero: true },
  }
}

interface HeadFacts {
  env: Env
  /** Someone above opened the run already, here or on another host. */
  above: boolean
  /** Among the launcher's tasks. */
  rank: number | null
  torch: TorchNodes | null
}

function headOf({ env, above, rank, torch }: HeadFacts): HeadPlace {
  const named = env.RANKZERO_HEAD?.trim()
  if (named) return { host: parseHost(named)?.host ?? named }
  if (above) return 'away'
  if (rank !== null) return rank === 0 ? 'here' : 'away'
  if (torch === null || torch.endpoint === null) return 'away'
  if (torch.nodeRank === 0) return 'here'
  return { host: torch.endpoint.host }
}
