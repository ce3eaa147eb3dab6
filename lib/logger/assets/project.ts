/** The project of this process's open run, in which bare artifact names are looked up first. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { findSetting } from '../../config/find.ts'
import { readConfig } from '../../config/layers.ts'
import type { RunStatus } from '../../record/run-status.ts'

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

/** Undefined if no run is open, or if it names no project and has not started yet. */
export function openProject(): string | undefined {
  if (open?.named !== undefined) return open.named
  const dir = open?.dir() ?? null
  if (dir === null) return undefined
  try {
    // A configuration file, another rank or the run that was resumed may have set it.
    return (JSON.parse(readFileSync(join(dir, 'status.json'), 'utf8')) as RunStatus).project
  } catch {
    return undefined
  }
}

/** For `run.use()`, which may be called before the run has started. */
export function projectForUse(): string | undefined {
  const { env } = process
  const known = openProject()
  if (known !== undefined || open?.isChild === true) return known
  const { layers } = readConfig(env)
  return findSetting('project', { env, layers, onInvalid: () => {} }).value ?? undefined
}
