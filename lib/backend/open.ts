/** Opens the backends of a run, or checks them before one. */
import { join } from 'node:path'
import { greatest } from '../base/extremes.ts'
import { findSetting, type Sources } from '../config/find.ts'
import { resolveKeys } from '../config/keys.ts'
import type { BackendSettings } from '../config/settings.ts'
import type { Gate } from '../http/gate.ts'
import { HttpClient, type Connect } from '../http/index.ts'
import { openRequestLog, type RequestLog } from '../http/request-log.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { blockedBackend, checkSettingsOf, deferredPlace, isDeferred, withDeferred } from './blocked.ts'
import { isRefusal, withOwner } from './core-destination.ts'
import type { Driver, PlacedRun, Tools } from './driver.ts'
import {
  backendSettings, isOfEntries, isOfEvents, keysOf, loadDrivers, takesFilesOnly, type Chosen, type Drivers,
} from './index.ts'
import type { Backend, BackendCheck, BackendPlace } from './port.ts'

/** What a backend works with, in this process only. */
export interface Means extends Omit<Tools, 'connect'>, Pick<PlacedRun, 'startedAt'> {
  run: string
  /** Run directory. */
  dir: string
  /** Each call is logged. */
  debug: boolean
  /** Absent: they may be called at any time. */
  gate?: Gate | null
}

/**
 * Opens the backends that the run had before and the new ones in `names`; a run forgets none. One that
 * cannot be opened is blocked. Also returns their places, for the ledger.
 */
export function openBackends(
  drivers: Drivers, before: Chosen, names: readonly string[], means: Means,
): { backends: Backend[]; chosen: Chosen } {
  const { run, dir, keys, debug, gate, choices } = means
  const log = debug ? openRequestLog(join(dir, 'requests.log')) : null
  const chosen = { ...before }
  const open = (name: string, driver: Driver): Backend => {
    const earlier = before[name]
    const isPlaced = earlier !== undefined && !isDeferred(earlier)
    if (!isPlaced) chosen[name] = deferredPlace(name, means.settings, earlier)
    checkSettingsOf(name, means.settings)
    const settings = isPlaced ? means.settings : withDeferred(name, means.settings, earlier)
    const placed = { run, dir, settings, startedAt: means.startedAt }
    const place = isPlaced ? corrected(name, driver, earlier, placed)
      : { ...driver.place(placed), ...addedAtOf(dir) }
    // Events and files in a bucket go by the run's own name, whoever has its key.
    const isKeyless = isOfEvents(name) || takesFilesOnly(name)
    const connect = connectBy(settings, log, isKeyless ? null : gate)
    const backend = driver.open(place, { keys, settings, connect, choices }, dir)
    chosen[name] = place
    const { preflight } = driver
    if (preflight === undefined) return backend
    const tools = { keys, settings, connect: connectBy(settings, log) }
    backend.preflight = async (project) => (await preflight(place, project, tools)).findings
    return backend
  }
  const all = [...new Set([...Object.keys(before), ...names])].filter((name) => drivers.has(name))
  const backends = all.map((name) => {
    try {
      return open(name, drivers.get(name)!)
    } catch (error) {
      return blockedBackend(name, error)
    }
  })
  return { backends, chosen }
}

/** See `Capabilities`. A run without rewinds and restarts is spared the second reading. */
function addedAtOf(dir: string): BackendPlace {
  const { rewinds, launches, ledger } = readStatus(dir) ?? {}
  if ((rewinds ?? launches) === undefined || !ledger) return {}
  const rewoundAt = greatest((rewinds ?? []).map(({ time }) => time), 0)
  return { addedAt: `${ledger.entries}`, rewoundAt: `${rewoundAt}` }
}

function corrected(name: string, driver: Driver, stored: BackendPlace, run: PlacedRun): BackendPlace {
  const { address, owner } = driver
  const status = (address ?? owner) === undefined ? null : readStatus(run.dir)
  if (status?.state !== 'ended' || driver.keepsAddress?.(stored, run.settings) === true) return stored
  const { pending = 0, fault } = status.backends.find((one) => one.name === name) ?? {}
  const isRefused = owner !== undefined && isRefusal(fault)
  const place = isRefused ? withOwner(stored, owner, driver.place(run)[owner] ?? '') : stored
  if (address === undefined) return place
  const { admitted, merged, open } = status.books
  if (pending === 0 || pending < (isOfEntries(name) ? admitted : merged + open)) return place
  const given = Object.entries(driver.place(run))
    .filter(([field, value]) => value !== '' && address.includes(field))
    .filter(([field]) => field !== owner || place['corrected'] === undefined)
  return { ...owner && { initial: stored[owner] ?? '' }, ...place, ...Object.fromEntries(given) }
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
