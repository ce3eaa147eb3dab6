/**
 * Stands in for a backend that cannot be opened, for example because a setting is invalid. It takes nothing,
 * so everything stays pending in the ledger until `sync` opens the real backend.
 */
import { isDeepStrictEqual } from 'node:util'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { isSettingOf } from '../config/backend-settings.ts'
import { isKey } from '../config/find.ts'
import { BACKEND_SETTINGS, type BackendSettings } from '../config/settings.ts'
import { withoutSecrets } from '../record/secrets.ts'
import { problemText } from './core-outcome.ts'
import {
  isOfEntries,
  isOfEvents,
  isStorage,
  lazySettings,
  takesAssets,
  takesRows,
  takesVersions,
} from './index.ts'
import type { Backend, BackendPlace, Outcome, Writer } from './port.ts'

type Name = keyof BackendSettings

const namesOf = (backend: string): Name[] =>
  BACKEND_SETTINGS.filter((name) => name === 'tags' || isSettingOf(name, backend))

/** @throws RankzeroError for the first invalid setting of the backend. */
export function checkSettingsOf(backend: string, settings: BackendSettings): void {
  // Each setting is parsed when it is first read.
  for (const name of namesOf(backend)) Reflect.get(settings, name)
}

/** The valid settings of the backend that differ from their defaults, without secrets. */
function givenSettings(backend: string, settings: BackendSettings): Partial<BackendSettings> {
  const defaults = lazySettings({})
  const entries = namesOf(backend).flatMap((name): [Name, unknown][] => {
    try {
      const value = settings[name]
      const isStorable = !isKey(name) && isDeepStrictEqual(withoutSecrets(value), value)
      return isStorable && !isDeepStrictEqual(value, defaults[name]) ? [[name, value]] : []
    } catch {
      return []
    }
  })
  return Object.fromEntries(entries)
}

/**
 * What the ledger stores while a backend has no destination. It keeps the valid settings, because `sync` has
 * neither the flags nor the variables of the run.
 */
export const deferredPlace = (
  backend: string,
  settings: BackendSettings,
  earlier?: BackendPlace,
): BackendPlace => ({
  deferred: JSON.stringify({ ...storedSettings(earlier), ...givenSettings(backend, settings) }),
})

export const isDeferred = (place: BackendPlace): boolean => place['deferred'] !== undefined

const storedSettings = (place?: BackendPlace): Record<string, unknown> =>
  JSON.parse(place?.['deferred'] ?? '{}') as Record<string, unknown>

/** The current settings, with those of a deferred place where none is given now. */
export function withDeferred(
  backend: string,
  settings: BackendSettings,
  place?: BackendPlace,
): BackendSettings {
  if (place === undefined) return settings
  const values = Object.entries(storedSettings(deferredPlace(backend, settings, place)))
  return Object.defineProperties({} as BackendSettings, {
    ...Object.getOwnPropertyDescriptors(settings),
    ...Object.fromEntries(values.map(([name, value]) => [name, { value, enumerable: true }])),
  })
}

export function blockedBackend(name: string, error: unknown): Backend {
  const [what, remedy] = [messageOf(error), error instanceof RankzeroError ? error.remedy : '']
  const outcome: Outcome = { is: 'later', stuck: true, message: problemText({ what, remedy }) }
  const refuse = (): Promise<Outcome> => Promise.resolve(outcome)
  // It never opens, so the outbox makes no batch of these empty parts.
  const writer: Writer<unknown> = {
    can: { rowsMax: 1, bytesMax: 1, ageMs: 0, amends: true, eager: true },
    encode: () => ({ data: new Uint8Array(), values: 0 }),
    pack: () => new Uint8Array(),
    open: refuse,
    write: refuse,
    end: refuse,
  }
  return {
    name,
    rows: takesRows(name) ? writer : null,
    ...(isOfEntries(name) && { entries: writer }),
    ...(isOfEvents(name) && { events: writer }),
    ...(takesAssets(name) && { assets: writer }),
    ...(takesVersions(name) && { versions: writer }),
    ...(isStorage(name) && { isStorage: true }),
    announce() {},
    status: () => true,
    preflight: () => Promise.resolve([{ level: 'error', what, remedy }]),
  }
}
