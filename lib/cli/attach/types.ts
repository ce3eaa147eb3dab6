import type { DaemonPlace } from '../../launch/daemons.ts'

/** A supervisor, or a process in `init()`, that may continue a run. */
export interface Caller {
  place: DaemonPlace
  /** `allow`, `must`, `never` or RUN. */
  resume: string | null
  key: string | null
  /** Null: none was named. A supervisor's script may still name one. */
  project: string | null
  /** The project of a run that names none. */
  defaultProject: string
  /** The name that the flags of `rankzero run` give. */
  name: string | null
  role: string
  onCollision: 'fail' | 'wait' | 'rename'
  meeting: string
  /** The same for all processes of its job; '' if no launcher ties them together, as with Ray actors. */
  job: string
  /** Its rank, or the host name of a supervisor that has none. */
  seat: string
  worldSize: number
  /** The ID of its launch, if that is elastic. Its seat and world size may then differ from the others'. */
  elastic?: string | null
  isPool: boolean
  isSupervisor: boolean
  /** It may not see the directory of the head node, so it neither creates a run nor misses one. */
  isRemote: boolean
  /**
   * For a rank under `rankzero run` that does not see the directory of its job's run: resolves to the ID of
   * that run, or to null if the head node stays unknown.
   */
  headRun?: (() => Promise<string | null>) | undefined
  pid: number
  /** See lock/core-requeue.ts. */
  signature: string[]
  /** Those that a supervisor would add to the run that it opens. */
  backends: string[]
  /** See `Placement.earlier`. */
  earlier?: string | null
  /** It asks for the run of one stage, in a job that has found its first run. */
  stage?: StageCall | undefined
}

export interface StageCall {
  /** As in the `open` record. */
  of: string
  label: string
  /** `Attached.stagesSince`, which identifies the job. */
  since: number
  /** In a job of one run, the caller would continue that run. */
  isFirst: boolean
  /** The state in the checkpoint that the caller has loaded. */
  state: string | null
}
