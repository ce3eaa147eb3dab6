/** What the detectors know of a rank from the times at which it logs. This needs no probe. */

/** A set of metrics that are logged together. Only its identity matters. */
type Shape = object

/** When a rank first logged each of its newest steps. See `Pace` in state/membership/pace.ts. */
export interface LoggedSteps {
  readonly top: number
  readonly topAt: number
  commonestShape(): Shape | undefined
  stepsPerRecord(shape: Shape): number
  slowStretch(usualMs: number, stepMs: number): { slowSince: number | null; steps: number; ms: number }
}

/** A rank that has logged enough steps to be judged. */
export interface LoggedRank {
  /** Of its logger. */
  instance: string
  role: string
  rank: number
  host: string
  isLive: boolean
  /** False if it has only automatic metrics, whose steps may be numbered differently from the script's. */
  callsLog: boolean
  pace: LoggedSteps
  /** The aggregator's clock minus the node's, in ms. */
  offset: number
  /** Usual time of one step, and between two records, in ms. */
  stepMs: number
  pauseMs: number
  /** When it wrote its newest record, by the aggregator's clock. */
  loggedAt: number
  /** The highest step of each shape that it logs. */
  tracks: ReadonlyMap<Shape, { progress: number }>
  /** Its agent knows of more records than have arrived. */
  isOnItsWay: boolean
  /** Whether its agent still sends heartbeats. */
  isHeard: (now: number) => boolean
}

/** The ranks of one pipeline stage, in order. Stages do different work, and log a step at different times. */
export type LoggedStage = readonly LoggedRank[]
