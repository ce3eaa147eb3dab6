/** Opens the backends of a run, or checks them before one. */
import { join } from 'node:path'
import { findSetting, type Sources } from '../config/find.ts'
import { resolveKeys } from '../config/keys.ts'
import type { BackendSettings } from '../config/settings.ts'
import type { Gate } from '../http/gate.ts'
import { HttpClient, type Connect } from '../http/index.ts'
import { openRequestLog, type RequestLog } from '../http/request-log.ts'
import type { PlacedRun, Tools } from './driver.ts'
import {
  backendSettings, isOfEvents, keysOf, loadDrivers, takesFilesOnly, type Chosen, type Drivers,
} from './index.ts'
import type { Backend, BackendCheck } from './port.ts'

/** What a backend works with, in this process only. */
export interface Means extends Omit<Tools, 'connect'> {
  /** Run directory. */
  dir: string
  /** Each call is logged. */
  debug: boolean
  /** Absent: they may be called at any time. */
  gate?: Gate | null
}

/** Those of an earlier life of the run, as they were, and new ones; a run forgets none that it began with. */
export function choose(
  drivers: Drivers, before: Chosen, names: readonly string[], run: PlacedRun,
): Chosen {
  const fresh = names.filter((name) => drivers.has(name) && !Object.hasOwn(before, name))
  return { ...before, ...Object.fromEntries(fresh.map((name) => [name, drivers.get(name)!.place(run)])) }
}

export function openBackends(drivers: Drivers, chosen: Chosen, means: Means): Backend[] {
  const { dir, keys, settings, debug, gate } = means
  const log = debug ? openRequestLog(join(dir, 'requests.log')) : null
  // Events and files in a bucket go by the run's own name, whoever has its key.
  const isKeyless = (name: string): boolean => isOfEvents(name) || takesFilesOnly(name)
  const tools = (name: string): Tools =>
    ({ keys, settings, connect: connectBy(settings, log, isKeyless(name) ? null : gate) })
  return Object.entries(chosen).filter(([name]) => drivers.has(name))
    .map(([name, place]) => drivers.get(name)!.open(place, tools(name), dir))
}

const connectBy = (
  { caBundle }: BackendSettings, log: RequestLog | null, gate: Gate | null = null,
): Connect =>
  (options) => new HttpClient({ caBundle, log, gate, ...options })

/** What would go wrong at each of them, asked now. @throws RankzeroError USAGE for a setting of no use. */
export async function checkBackends(names: readonly string[], sources: Sources): Promise<BackendCheck[]> {
  const run = { run: '', dir: '', settings: backendSettings(sources.env, sources.layers) }
  const project = findSetting('project', sources).value
  const { settings } = run
  const keys = await resolveKeys(sources, keysOf(names))
  const tools = { settings, keys, connect: connectBy(settings, null) }
  return Promise.all([...(await loadDrivers(names)).values()]
    .flatMap(({ place, check }) => check === undefined ? [] : [check(place(run), project, tools)]))
}
