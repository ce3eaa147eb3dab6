/** What the room is asked with, and what it answers. */

export type Env = Readonly<Record<string, string | undefined>>

/** A live process above us. `name` is its command name as the kernel has it (≤ 15 bytes). */
export interface ProcessFact {
  pid: number
  /** Clock ticks since boot (field 22 of /proc/<pid>/stat), 0 when unknown. */
  start: number
  name: string
}

/**
 * What a process knows about itself besides its environment. Gathered at the edge, so that this room stays
 * pure.
 */
export interface Facts {
  pid: number
  /** As ProcessFact.start. */
  procStart: number
  bootId: string
  uid: number
  /** Nearest first: parent, its parent, and so on. */
  ancestors: readonly ProcessFact[]
  /** Inodes of the PID and network namespaces, which tell containers of one host apart; 0: unknown. */
  pidns?: number
  netns?: number
  /** How many hosts PBS_NODEFILE lists. It is read only if PALS has set no PMI_SIZE. */
  pbsNodes?: number
  /** The port in the options of a torchrun above that may restart its ranks; absent for its default. */
  rendezvousPort?: string
}

export interface Claim {
  source: string
  /** The variables that made the claim. */
  variables: string[]
  rank: number
  worldSize: number
}

export interface Identity extends Claim {
  /**
   * Whose environment this is, also where an argument gave the tuple: `source`, or what it would have been.
   */
  launcher: string
  localRank: number
  localWorldSize: number | null
  nodeRank: number | null
  /** Complete tuples of other sources that say something else. */
  conflicts: Claim[]
  /** Sources that began a tuple and did not complete it. */
  rejected: { source: string; variables: string[]; why: string }[]
  /** Absent for the default role. */
  role?: string
  /** `rank: 'auto'`: the process reports rank 0 of 1, and the aggregator assigns its rank. */
  pool?: true
}
