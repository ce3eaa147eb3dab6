/** What made a run, as agents tell it and as a status shows it. Types only. */

export interface LeftOut {
  path: string
  why: string
}

/** Of one process. What is absent is not known. */
export interface MadeBy {
  /** As it can be pasted into a shell, without secrets. */
  command?: string
  /** Its login name. */
  user?: string
  /** Working directory. */
  directory?: string
  /** Null: the repository has none yet. */
  commit?: string | null
  branch?: string
  /** URL of `origin`, or of the first remote. */
  remote?: string
  /** So many files that git knows differ from the commit. */
  changed?: number
  /**
   * Files beside the script that git neither knows nor ignores (`./`: the whole folder), and source files
   * that the script imported and git does not have.
   */
  untracked?: string[]
  /** File of the run directory that has what differs from the commit. */
  patch?: string
  /** What the patch lacks, or may have in another version than the one that ran. */
  leftOut?: LeftOut[]
  /** Versions. */
  python?: string
  node?: string
  packages?: Record<string, string>
  /** The environment variables that change how a training behaves, as they were at `init()`. */
  variables?: Record<string, string>
  os?: string
  /** How many of each model the node has. */
  gpus?: Record<string, number>
  gpuDriver?: string
}

/** Facts are those of most ranks (of the lowest rank on a tie). */
export interface Provenance extends MadeBy {
  /** What `rankzero run` was given to start, where ranks say another command: a launcher, mostly. */
  launch?: string
  /** What other ranks have instead; of packages and variables, those that differ (null: absent). */
  differs?: { fact: keyof MadeBy; ranks: string; value: unknown }[]
}

/** Body field `provenance` of an agent's `facts` record: what some instances of its node have in common. */
export type Told = { of: string[]; facts: MadeBy }[]

/** Field `runtime` of an `open` record: what only the trainer knows of itself. */
export interface Runtime {
  directory?: string
  python?: string
  node?: string
  variables?: Record<string, string>
  /** Where Python imports from. */
  path?: string[]
  /** Absolute. Absent for an installed command, a notebook and `-c`. */
  script?: string
  /** Files that it has loaded, except the standard library and installed packages. Later ones are `facts`. */
  sources?: string[]
  /** When the process started (ms since the epoch). */
  since?: number
  /** When its commit was current, if that is later than `since`. */
  loadedAt?: number
  /** How many packages enclose the script, if it ran with `python -m`. */
  depth?: number
}
