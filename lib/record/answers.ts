/** What a process asks its aggregator about artifacts, and the answers (journal/answers.ts). */

export interface Question {
  /** The `serial` of a `run.artifact()`, or a random text for a `run.use()`. */
  ask: number | string
  reference?: string | undefined
  project?: string | undefined
}

export interface Answer {
  to: number | string
  /** `name:3` or a digest reference. Null if there is no such version. */
  version?: string | null | undefined
  /** For the stderr of the caller. */
  warning?: string | undefined
  /** A later answer may replace it. */
  isProvisional?: true | undefined
  /** To `use()`: why the aggregator has stopped waiting for an earlier `artifact()` call. */
  stalled?: string | undefined
  /** To `use()`, from the agent: it has no aggregator, and its node has no open `artifact()` call. */
  isAlone?: true | undefined
  /** To `use()`: the ID of the run, which the caller may not know yet. */
  run?: string | undefined
  /** To `use()` in a directory: the digest of the version's files. */
  content?: string | undefined
  /** To `use()` in a bucket: the owner of this job's reservations. */
  owner?: string | undefined
  /** Changes while any node of the job uploads. */
  progress?: number | undefined
}

export type Addressed<Message> = Message & { instance: string }
