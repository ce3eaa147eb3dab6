/** The project of this process's open run, which bare artifact names belong to. */
import { findSetting } from '../../config/find.ts'
import { readConfig } from '../../config/layers.ts'
import { readStatusAside } from '../status-file.ts'

interface OpenRun {
  /** The project that `init()` or the environment names. */
  named: string | undefined
  /** The run directory, once it is known. */
  dir: () => string | null
  /** It logs into its parent's run, whose project its own settings do not tell. */
  isChild: boolean
}

let open: OpenRun | null = null

export function setOpenRun(run: OpenRun | null): void {
  open = run
}

/**
 * Undefined if no run is open, or if it names no project and has not started yet.
 * @throws RankzeroError if the run's disk does not respond: another project may have the same names.
 */
export function openProject(): string | undefined {
  if (open?.named !== undefined) return open.named
  const dir = open?.dir() ?? null
  // A configuration file, another rank or the run that was resumed may have set it.
  return dir === null ? undefined : readStatusAside(dir)?.project
}

/** For `run.use()`, which may be called before the run has started. */
export function projectForUse(): string | undefined {
  const { env } = process
  const known = openProject()
  if (known !== undefined || open?.isChild === true) return known
  const { layers } = readConfig(env)
  return findSetting('project', { env, layers, onInvalid: () => {} }).value ?? undefined
}
