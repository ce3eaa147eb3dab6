/** What the dashboard lists of a run besides its summary. Pure. */

/** One sentence on a run. */
export interface Verdict {
  /** `good`: nothing is wrong. */
  is: 'good' | 'odd' | 'bad'
  text: string
  /** Whom it is about, where that is one rank. */
  rank?: number
  /** The step that `text` names for a healthy live run. */
  step?: number
}

export interface Restart {
  role: string
  at: number
  /** What it has changed in the config or the code; absent if nothing. */
  changed?: string
}

export interface RunOutline {
  verdict: Verdict
  /** When each launch after a role's first began, in ms since the epoch. Absent if there is none. */
  restarts?: Restart[]
  /** When the run went back to a step, and the globs that this was limited to. Absent if it never did. */
  rewinds?: { role: string; at: number; step: number; metrics?: string[] }[]
}
