/** The log of one node, as simulated processes would write it. */
import {
  commandDigests,
  configDigest,
  describeProgram,
  identify,
  namedOf,
  place,
  startOf,
  type Decision,
  type Env,
  type Facts,
  type JobEvent,
  type Placement,
  type RunClaim,
} from '../../lib/rank/index.ts'

export const HOME = 'f'.repeat(32)
/** As on macOS, nothing is known about other processes. */
export const FACTS: Facts = { pid: 9, procStart: 0, bootId: '', uid: 0, ancestors: [] }

export interface Call extends Partial<Omit<RunClaim, 'config'>> {
  script?: string
  config?: unknown
  env?: Env
  args?: string[]
  code?: { project?: unknown; name?: unknown; key?: unknown }
}

export class JobLog {
  readonly events: JobEvent[] = []
  readonly #name: string
  readonly #named = new Map<string, string>()
  #exited: string[] = []
  /** Gives the first rank of a launch the decision for its Slurm step. */
  decide?: (claim: Extract<JobEvent, RunClaim>) => Decision
  readonly exited: string[] = []

  constructor(name = '') {
    this.#name = name
  }

  /** A process calls `init()` for the first time. */
  init(call: Call, begins = true): Placement & { claim: string } {
    const { env = {}, script = 'train', args = [], code = {}, config, ...fields } = call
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
      command: commandDigests([script, ...args]),
      program: describeProgram([script, ...args], config),
      named: namedOf(code),
      labels: '-.-.-',
      config: configDigest(config),
      resumes: '',
      step: '',
      root: '',
      ...fields,
    }
    this.events.push({ ...claim, exited: this.#exited })
    this.#exited = []
    if (this.decide && place(this.events).get(claim.claim)!.launchId === claim.claim) {
      this.events.push({ decided: claim.claim, decision: this.decide({ ...claim, exited: [] }) })
    }
    const placed = { ...place(this.events).get(claim.claim)!, claim: claim.claim }
    this.#named.set(claim.claim, claim.named)
    if (begins) this.#report(placed, {})
    return placed
  }

  /** @param exit Null: it is killed. */
  exit(placed: Placed, exit: number | null, more: { failed?: true } = {}): void {
    if (exit !== null) this.#report(placed, { exit, ...more })
    this.#exited.push(placed.claim)
    this.exited.push(placed.claim)
  }

  #report({ claim, base, nth }: Placed, end: object): void {
    this.events.push({ claim, base, nth, meeting: base, named: this.#named.get(claim)!, ...end })
  }
}

type Placed = Pick<Placement, 'base' | 'nth'> & { claim: string }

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
