/**
 * Recognizes a launch that spans nodes, each of which may have a supervisor that knows no other. Pure.
 *
 * Such a node is a peer if rank 0 is elsewhere. Its supervisor joins the run of rank 0
 * (launch/selection/peers.ts).
 */
import { masterOf } from './claim.ts'
import { trialBase } from './job.ts'
import { LOOPBACK } from './launchers.ts'
import { launcherAbove, masterAddress, meetingAt } from './meeting.ts'
import type { Env, Facts, Identity } from './types.ts'

/** Their launchers start the ranks of all nodes, so one supervisor is above all of them. */
const CLUSTER_RANKS = [
  'OMPI_COMM_WORLD_RANK',
  'PMI_RANK',
  'MV2_COMM_WORLD_RANK',
  'HOROVOD_RANK',
  'JSM_NAMESPACE_RANK',
  'PALS_RANKID',
  'FLUX_TASK_RANK',
]

/** What a rank tells its supervisor about its launch. */
export interface NodeClaim {
  /** The same on all nodes, and for a later job on the same port. */
  rendezvous: string
  /** Of rank 0. */
  host: string
  isHead: boolean
  rank: number
  world: number
  /** The lowest rank of its launcher and the number of its ranks. If unknown, its own rank and 1. */
  first: number
  count: number
  pid: number
  /** The launch lasts as long as this process: the launcher, or else the rank. */
  holder: [pid: number, start: number]
  /** Open MPI starts the other nodes' ranks, which know the run already. It only has to accept them. */
  isOpenMpi?: true
}

/** The rendezvous ID in a peer's journals. Its agent replaces it with the head's, once that is known. */
export const peerMeeting = (job: string): string => trialBase(job, 'peer')

/** Whether the head's `Decision`, as JSON, puts the launch into another run than the one with this ID. */
export const isLaterRun = (decision: string | undefined, meeting: string): boolean =>
  ((JSON.parse(decision ?? 'null') as { base: string } | null)?.base ?? meeting) !== meeting

/** Null if the launch has one node, or its supervisor knows the others. */
export function nodeClaimOf(
  env: Env,
  facts: Facts,
  identity: Identity,
  isOwnHost: (host: string) => boolean,
): NodeClaim | null {
  const { rank, localRank, worldSize: world, localWorldSize: local } = identity
  if (env.RANKZERO_UNDECLARED !== (env.SLURM_STEP_ID || 'none') || world <= (local ?? 1)) return null
  const [, host = '', port = ''] = /^(.+):(.+)$/.exec(masterOf(env)) ?? []
  const mark = env.RANKZERO_SUPERVISOR ?? ''
  // On another host, an ancestor may have the supervisor's PID.
  const isBelow =
    mark.endsWith(`:${facts.bootId}`) && facts.ancestors.some((one) => mark.startsWith(`${one.pid}:`))
  if (!isBelow) return null
  const { pid, start } = launcherAbove(facts) ?? { pid: facts.pid, start: facts.procStart }
  const own = {
    rank,
    world,
    first: local === null ? rank : rank - localRank,
    count: local ?? 1,
    pid: facts.pid,
    holder: [pid, start] as NodeClaim['holder'],
  }
  // In a Slurm allocation of several nodes, the run accepts them from the start.
  if (env.OMPI_COMM_WORLD_RANK !== undefined && !env.RANKZERO_STEPS) {
    const rendezvous = meetingAt('master', 'openmpi', mark, facts.uid)
    return { ...own, rendezvous, host: '', isHead: true, isOpenMpi: true }
  }
  if (host === '' || (local === null && LOOPBACK.test(host))) return null
  if (CLUSTER_RANKS.some((name) => env[name] !== undefined)) return null
  const address = `${masterAddress(host, port, facts)} ${world}`
  return {
    ...own,
    rendezvous: meetingAt('master', env.TORCHELASTIC_RUN_ID ?? '', address, facts.uid),
    host,
    isHead: rank === 0 || (local === null ? isOwnHost(host) : rank === localRank),
  }
}
