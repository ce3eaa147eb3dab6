/** The log of one node, as simulated processes would write it. */
import {
  commandDigests,
  identify,
  namedOf,
  place,
  startOf,
  type Env,
  type Facts,
  type JobEvent,
  type Placement,
  type RunClaim,
} from '../../lib/rank/index.ts'

export const HOME = 'f'.repeat(32)
/** As on macOS, nothing is known about other processes. */
export const FACTS: Facts = { pid: 9, procStart: 0, bootId: '', uid: 0, ancestors: [] }

export interface Call extends Partial<RunClaim> {
  env?: Env
  args?: string[]
  code?: { project?: unknown; name?: unknown; key?: unknown }
}

export class JobLog {
  readonly events: JobEvent[] = []
  readonly #name: string
  #exited: string[] = []

  constructor(name = '') {
    this.#name = name
  }

  /** A process calls `init()` for the first time. */
  init({ env = {}, args = [], code = {}, ...fields }: Call, begins = true): Placement & { claim: string } {
    const identity = identify(env, FACTS)
    const claim: RunClaim = {
      ...startOf(env, FACTS, identity, true),
      claim: `${this.#name}${this.events.length}`,
      home: HOME,
      under: '',
      role: '',
      rank: identity.rank,
      world: identity.worldSize,
      kind: 'script',
      plain: identity.source === 'single',
      pinned: false,
      spawner: 0,
      command: commandDigests(['train.py', ...args]),
      named: namedOf(code),
      labels: '-.-.-',
      config: '',
      ...fields,
    }
    this.events.push({ ...claim, exited: this.#exited })
    this.#exited = []
    const placed = { ...place(this.events).get(claim.claim)!, claim: claim.claim }
    if (begins)
      this.events.push({ claim: claim.claim, base: placed.base, nth: placed.nth, named: claim.named })
    return placed
  }

  /** @param exit Null: it is killed. */
  exit({ claim, base, nth }: Pick<Placement, 'base' | 'nth'> & { claim: string }, exit: number | null): void {
    if (exit !== null) this.events.push({ claim, base, nth, named: '-.-.-', exit })
    this.#exited.push(claim)
  }
}

export const byHand = (rank: number, world: number, port = 0, local = world): Env => ({
  RANK: `${rank}`,
  WORLD_SIZE: `${world}`,
  LOCAL_RANK: `${rank % local}`,
  LOCAL_WORLD_SIZE: `${local}`,
  MASTER_ADDR: local === world ? '127.0.0.1' : 'node0',
  MASTER_PORT: `${29500 + port}`,
})

/** What torchrun adds. `launcher` numbers its process. */
export const byTorchrun = (env: Env, launcher: number, restarts = 0, id = 'none'): Env => ({
  ...env,
  GROUP_RANK: `${Math.floor(Number(env['RANK']) / Number(env['LOCAL_WORLD_SIZE']))}`,
  TORCHELASTIC_RUN_ID: id,
  TORCHELASTIC_RESTART_COUNT: `${restarts}`,
  TORCHELASTIC_ERROR_FILE: `/tmp/torchelastic_${launcher}/${id}/attempt_${restarts}/0/error.json`,
})

export const byMpirun = (rank: number, world: number, launcher: number, local = world): Env => ({
  OMPI_COMM_WORLD_RANK: `${rank}`,
  OMPI_COMM_WORLD_SIZE: `${world}`,
  OMPI_COMM_WORLD_LOCAL_RANK: `${rank % local}`,
  OMPI_COMM_WORLD_LOCAL_SIZE: `${local}`,
  PMIX_NAMESPACE: `${launcher}`,
})
