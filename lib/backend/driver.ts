/** How a backend is made from the settings of a run. */
import type { Keys } from '../config/keys.ts'
import type { BackendSettings } from '../config/settings.ts'
import type { Connect } from '../http/index.ts'
import type { TrackerChoices } from '../record/destination.ts'
import type { OwnerField } from './core-destination.ts'
import type { Backend, BackendCheck, BackendPlace } from './port.ts'

export interface PlacedRun {
  run: string
  /** Run directory. */
  dir: string
  settings: BackendSettings
  /** In ms since the epoch, if the run began before this backend was added. */
  startedAt?: number | undefined
}

/** What a backend of any kind is made with. */
export interface Tools {
  keys: Keys
  /** As they are now, not as the run began with them. */
  settings: BackendSettings
  /** Calls a server by the CAs and into the request log of the run. */
  connect: Connect
  /** Of the run's script, which may start after the backend. They are known before anything is sent. */
  choices?: (() => TrackerChoices) | undefined
}

export interface Driver {
  /** If `place` or `open` throws, the backend is blocked (blocked.ts) and the run goes on. */
  place: (run: PlacedRun) => BackendPlace
  open: (place: BackendPlace, tools: Tools, dir: string) => Backend
  /** Absent: there is nothing that could be asked before a run. */
  check?: (place: BackendPlace, project: string, tools: Tools) => Promise<BackendCheck>
  /**
   * Like `check`, but cheap and read-only. It runs in the background when a run starts, and its errors are
   * printed on the job's stderr. `project` may still be changed by `init()`.
   */
  preflight?: Driver['check']
  /**
   * The fields of the place that name the server. While it has received nothing of a run, `sync` replaces
   * them by what is set then, so that a mistyped address can be corrected.
   */
  address?: readonly string[]
  /** The field of the place that the script may override, and that `sync` corrects after a refusal. */
  owner?: OwnerField
  /** Whether these settings are no correction of the place, although they name another server. */
  keepsAddress?: (place: BackendPlace, settings: BackendSettings) => boolean
}
