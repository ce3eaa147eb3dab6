/** A failed process, as listed in `failed` of the status and in a crash finding. */

export interface Failure {
  /** Absent for the default role. */
  role?: string
  /** -1: COMMAND itself. */
  rank: number
  host: string
  pid: number
  /** Only if several attempts have this PID, as threads and restarted containers do. */
  attempt?: number
  exit: number | null
  signal: string | null
  /** Who knew. */
  cause: string
  error?: { type: string; message: string }
  /** Where its output, or its exception, is; on `host`. */
  log?: string
  lastStep: number | null
  at: number
  /** A later attempt of the rank went well. */
  recovered: boolean
  /** It does not affect the run's status: the process was in a pool, or not of a main role. */
  tolerated?: true
  /** Its launch ended long ago, so only the first failures of it are listed. */
  summarized?: true
}

/** The failures from `since` on. That is a time of the head node, but a failure has the time of its own. */
export function failuresSince(
  since: number,
  { failed, clocks }: { failed: Failure[]; clocks?: { host: string; offsetMs: number | null }[] },
): Failure[] {
  const offsets = new Map(clocks?.map(({ host, offsetMs }) => [host, offsetMs]))
  return failed.filter(({ at, host }) => at + (offsets.get(host) ?? 0) >= since)
}
