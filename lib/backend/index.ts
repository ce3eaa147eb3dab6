/**
 * Room backend: where a session shows itself. One port (port.ts), one file per backend, all of one shape.
 *
 * In: the picture of one session, its rows in batches. Out: what the tracker behind the backend keeps.
 * Invariants: a backend never delays training nor another backend; what it does not take stays in the ledger.
 * It does not merge, does not decide when to send or to try again (delivery/core-outbox.ts), and keeps no
 * books: the ledger does.
 */
import { join } from 'node:path'
import type { RankzeroError } from '../base/errors.ts'
import { isAboutBackend, isUnused, mlflowUrlLogin } from '../config/backend-settings.ts'
import type { KeyName } from '../config/keys.ts'
import { findSetting, type Env, type Layer } from '../config/find.ts'
import { BACKEND_SETTINGS, type BackendSettings } from '../config/settings.ts'
import type { CompleteVersion } from '../record/artifact.ts'
import type { CountsType } from '../record/index.ts'
import { withoutSecrets } from '../record/secrets.ts'
import type { Driver } from './driver.ts'
import { jsonlBackend } from './jsonl.ts'
import type { BackendPlace } from './port.ts'
import { checkWebhook, webhookBackend } from './webhook.ts'

export type {
  Backend, BackendCheck, EntryBody, Finding, JoinFacts, Leftover, Outcome, SentRow, SessionFacts, StreamAsset,
  StreamCounts, StreamEntry, StreamEvent, StreamRow, StreamSystem, StreamText, StreamVersion, Writer,
} from './port.ts'

/**
 * Not by flags, since whoever starts an aggregator again has none. Each setting is checked when it is read,
 * so an invalid one affects only its own backend.
 *
 * @param problems What is wrong in the configuration files. Such a setting is invalid, not absent.
 */
export function lazySettings(
  env: Env, layers: readonly Layer[] = [], problems: readonly RankzeroError[] = [],
): BackendSettings {
  const sources = { env, layers }
  const find = (name: keyof BackendSettings): unknown => {
    const { value, origin } = findSetting(name, sources)
    const problem = problems.find((one) => one.detail['setting'] === name && isAboutBackend(one))
    if (problem !== undefined && origin.from !== 'environment') throw problem
    const isDefault = origin.from === 'default'
    if (name === 'offline' && isDefault) return !findSetting('cometStartOnline', sources).value
    if (name === 'mlflowUser') return mlflowUrlLogin(sources)?.user ?? value
    return name === 'tags' ? withoutSecrets(value) : value
  }
  const properties = BACKEND_SETTINGS.map((name) => [name, { get: () => find(name), enumerable: true }])
  return Object.defineProperties({}, Object.fromEntries(properties)) as BackendSettings
}

/**
 * The same, with the settings of the backends in RANKZERO_BACKEND or a file checked now.
 * @throws RankzeroError USAGE.
 */
export function backendSettings(env: Env, layers: readonly Layer[] = []): BackendSettings {
  const settings = lazySettings(env, layers)
  for (const name of BACKEND_SETTINGS) if (!isUnused(name, settings.backend)) void settings[name]
  return settings
}

interface Traits {
  /** Without these it cannot work. */
  keys?: readonly KeyName[]
  /** It is told of events, and gets no rows. */
  ofEvents?: true
  /** It gets what the ledger takes, and no rows. */
  ofEntries?: true
  /** It has a place for files, or only for images. */
  ofAssets?: true | 'images'
  /** The kinds of counts that it has a place for. */
  ofCounts?: readonly CountsType[]
  /** It has a place for versions of artifacts. `own`: it gets those that were logged through its API. */
  ofVersions?: true | 'own'
  /** It gets the points that have no rows. */
  ofPoints?: true
  /** It gets assets and versions, and no rows. */
  filesOnly?: true
  /** A script chooses its destination, so it gets nothing before `init()`. */
  ofChoices?: true
  /** See `Backend`. */
  isStorage?: true
}

/** Those that something is sent to. `local` is always there, and needs nothing. */
const TRAITS = {
  jsonl: {},
  tensorboard: { ofAssets: 'images', ofCounts: ['histogram'] },
  comet: {
    keys: ['cometApiKey', 'cometHeaderValue'],
    ofVersions: true, ofAssets: true, ofPoints: true, ofChoices: true, ofCounts: ['histogram', 'confusion'],
  },
  mlflow: {
    keys: ['mlflowToken', 'mlflowPassword', 'databricksToken'],
    ofVersions: true, ofAssets: true, ofChoices: true,
  },
  wandb: {
    keys: ['wandbApiKey'], ofVersions: 'own', ofAssets: true, ofChoices: true, ofCounts: ['histogram'],
  },
  otlp: { keys: ['otlpHeaders', 'otlpMetricsHeaders', 'otlpLogsHeaders'], ofCounts: ['histogram'] },
  kafka: { keys: ['kafkaPassword', 'kafkaToken'], ofEntries: true },
  s3: { ofAssets: true, ofVersions: true, filesOnly: true },
  bucket: { ofAssets: true, ofVersions: true, filesOnly: true, isStorage: true },
  webhook: { keys: ['webhookUrl', 'webhookSecret'], ofEvents: true },
} satisfies Record<string, Traits>
const KINDS: Readonly<Record<string, Traits>> = TRAITS

/**
 * A run pays for the code of a large backend only if it has that one. The table is separate from the traits,
 * so that the bundle of a process that delivers nothing contains no driver.
 */
const DRIVERS: Readonly<Record<keyof typeof TRAITS, Driver | (() => Promise<{ driver: Driver }>)>> = {
  jsonl: {
    place: ({ run, dir, settings: { jsonlDir } }) =>
      ({ file: jsonlDir === null ? join(dir, 'rows.jsonl') : join(jsonlDir, `${run}.jsonl`) }),
    open: ({ file = '' }) => jsonlBackend(file),
  },
  tensorboard: () => import('./tensorboard/driver.ts'),
  comet: () => import('./comet/driver.ts'),
  mlflow: () => import('./mlflow/driver.ts'),
  wandb: () => import('./wandb/driver.ts'),
  otlp: () => import('./otlp/driver.ts'),
  kafka: () => import('./kafka/driver.ts'),
  s3: async () => (await import('./s3/driver.ts')).loadS3(),
  bucket: () => import('./s3/bucket.ts'),
  webhook: {
    place: () => ({}),
    open: (_place, { keys, connect }) => webhookBackend(keys, connect),
    preflight: async (_place, _project, { keys }) => checkWebhook(keys),
  },
}

const isKnown = (name: string): name is keyof typeof TRAITS => Object.hasOwn(TRAITS, name)

/** It has all points that the ledger has, whatever rows they are in. */
export const isOfEntries = (name: string): boolean => KINDS[name]?.ofEntries === true

/** It gets no rows, so it has no part in the books of points. */
export const isOfEvents = (name: string): boolean => KINDS[name]?.ofEvents === true

export const takesAssets = (name: string): boolean => KINDS[name]?.ofAssets !== undefined

export const takesImagesOnly = (name: string): boolean => KINDS[name]?.ofAssets === 'images'

export const takesCounts = (name: string, type: CountsType): boolean =>
  KINDS[name]?.ofCounts?.includes(type) === true

export const takesRows = (name: string): boolean =>
  !isOfEntries(name) && !isOfEvents(name) && !takesFilesOnly(name)

export const takesVersions = (name: string): boolean => KINDS[name]?.ofVersions !== undefined

/** Of a run's versions, those that the backend gets. */
export function versionsFor(name: string, all: readonly CompleteVersion[]): readonly CompleteVersion[] {
  if (!takesVersions(name)) return []
  return KINDS[name]?.ofVersions === 'own' ? all.filter(({ api }) => api === name) : all
}

export const takesPoints = (name: string): boolean => KINDS[name]?.ofPoints === true

export const takesChoices = (name: string): boolean => KINDS[name]?.ofChoices === true

export const isStorage = (name: string): boolean => KINDS[name]?.isStorage === true

export const takesFilesOnly = (name: string): boolean => KINDS[name]?.filesOnly === true

export type BackendName = 'local' | Exclude<keyof typeof TRAITS, 'bucket'>

/** Those that users can name. A run gets `bucket` by its directory. */
export const BACKENDS: readonly string[] = ['local', ...Object.keys(KINDS).filter((one) => one !== 'bucket')]

/** By name: the backends of a run, with their places. */
export type Chosen = Readonly<Record<string, BackendPlace>>

export type Drivers = ReadonlyMap<string, Driver>

/** A name that only a newer version knows is left out: its backend stays pending. */
export async function loadDrivers(names: readonly string[]): Promise<Drivers> {
  const drivers = new Map<string, Driver>()
  for (const name of names.filter(isKnown)) {
    const one = DRIVERS[name]
    drivers.set(name, typeof one === 'function' ? await one().then(({ driver }) => driver, unloadable) : one)
  }
  return drivers
}

/** A missing library blocks its backend, not the run. */
function unloadable(error: unknown): Driver {
  const fail = (): never => { throw error }
  return { place: fail, open: fail, check: fail }
}

/** What these backends log in with. */
export const keysOf = (names: readonly string[]): readonly KeyName[] =>
  names.flatMap((name) => KINDS[name]?.keys ?? [])

/** As they are kept in the ledger's meta data, under `backends`. */
export const writeChosen = (chosen: Chosen): string => JSON.stringify(chosen)
export function readChosen(meta: Readonly<Record<string, string>>): Chosen {
  try {
    return JSON.parse(meta['backends'] ?? '{}') as Chosen
  } catch {
    return {} // Of a damaged ledger: its points can be read all the same.
  }
}
