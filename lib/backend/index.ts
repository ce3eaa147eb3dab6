/**
 * Room backend: where a session shows itself. One port (port.ts), one file per backend, all of one shape.
 *
 * In: the picture of one session, its rows in batches. Out: what the tracker behind the backend keeps.
 * Invariants: a backend never delays training nor another backend; what it does not take stays in the ledger.
 * It does not merge, does not decide when to send or to try again (delivery/core-outbox.ts), and keeps no
 * books: the ledger does.
 */
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { wallMs } from '../clock.ts'
import { resolveKeys, type KeyName, type Keys } from '../config/keys.ts'
import { findSetting, type Env, type Layer, type Sources } from '../config/find.ts'
import { BACKEND_SETTINGS, type BackendSettings, type Settings } from '../config/settings.ts'
import type { Gate } from '../http/gate.ts'
import { HttpClient, type Connect } from '../http/index.ts'
import { openRequestLog, type RequestLog } from '../http/request-log.ts'
import { checkComet, cometBackend, usableKey, type CometAccess } from './comet/index.ts'
import { jsonlBackend } from './jsonl.ts'
import { checkKafka } from './kafka/check.ts'
import type { KafkaAccess } from './kafka/client.ts'
import { kafkaBackend } from './kafka/index.ts'
import { checkMlflow } from './mlflow/check.ts'
import { mlflowBackend, mlflowServerOf, type MlflowAccess } from './mlflow/index.ts'
import { checkOtlp } from './otlp/check.ts'
import { otlpBackend, otlpPlace } from './otlp/index.ts'
import type { Backend, BackendCheck, BackendPlace } from './port.ts'
import { s3Backend, s3Place } from './s3/index.ts'
import { tensorboardBackend } from './tensorboard/index.ts'
import { checkWandb } from './wandb/check.ts'
import { placeOf, wandbBackend } from './wandb/index.ts'
import type { WandbAccess } from './wandb/login.ts'
import { webhookBackend } from './webhook.ts'

export type {
  Backend, BackendCheck, EntryBody, Finding, JoinFacts, Leftover, Outcome, SentRow, SessionFacts, StreamAsset,
  StreamCounts, StreamEntry, StreamEvent, StreamRow, StreamSystem, StreamText, StreamVersion, Writer,
} from './port.ts'

/** Not by flags, since whoever starts an aggregator again has none. */
export function backendSettings(env: Env, layers: readonly Layer[] = []): BackendSettings {
  const sources = { env, layers }
  const settings = Object.fromEntries(
    BACKEND_SETTINGS.map((name) => [name, findSetting(name, sources).value])) as unknown as BackendSettings
  const isSaid = findSetting('offline', sources).origin.from !== 'default'
  return isSaid ? settings : { ...settings, offline: !findSetting('cometStartOnline', sources).value }
}

export interface PlacedRun {
  run: string
  /** Run directory. */
  dir: string
  settings: BackendSettings
}

/** What a backend works with, in this process only. */
export interface Means {
  /** Run directory. */
  dir: string
  keys: Keys
  /** As they are now, not as the run began with them. */
  settings: BackendSettings
  /** Each call is logged. */
  debug: boolean
  /** Absent: they may be called at any time. */
  gate?: Gate | null
}

/** What a backend of any kind is made with. */
interface Tools extends Pick<Means, 'keys' | 'settings'> {
  /** Calls a server by the CAs and into the request log of the run. */
  connect: Connect
}

interface Kind {
  /** Without these it cannot work. */
  keys?: readonly KeyName[]
  /** It is told of events, and gets no rows. */
  ofEvents?: true
  /** It gets what the ledger takes, and no rows. */
  ofEntries?: true
  /** It has a place for files. */
  ofAssets?: true
  /** It has a place for versions of artifacts. */
  ofVersions?: true
  /** It gets assets and versions, and no rows. */
  filesOnly?: true
  place: (run: PlacedRun) => BackendPlace
  open: (place: BackendPlace, tools: Tools, dir: string) => Backend
  /** Absent: there is nothing that could be asked before a run. */
  check?: (place: BackendPlace, project: string, tools: Tools) => Promise<BackendCheck>
}

/** Those that something is sent to. `local` is always there, and needs nothing. */
const KINDS: Readonly<Record<string, Kind>> = {
  jsonl: {
    place: ({ run, dir, settings: { jsonlDir } }) =>
      ({ file: jsonlDir === null ? join(dir, 'rows.jsonl') : join(jsonlDir, `${run}.jsonl`) }),
    open: ({ file = '' }) => jsonlBackend(file),
  },
  tensorboard: {
    ofAssets: true,
    place: ({ run, dir, settings: { tensorboardDir, rankSeries } }) => ({
      dir: tensorboardDir === null ? join(dir, 'tensorboard') : join(tensorboardDir, run), run, rankSeries,
      logdir: tensorboardDir ?? dirname(dir), at: `${wallMs()}`, ranks: 'runs',
      host: hostname(),
    }),
    open: (place, _, dir) => tensorboardBackend(place, dir),
  },
  comet: {
    keys: ['cometApiKey', 'cometHeaderValue'],
    ofVersions: true,
    ofAssets: true,
    place: ({ settings }) => ({
      server: settings.cometUrl ?? '', workspace: settings.workspace ?? '', tags: settings.tags.join(','),
      rankSeries: settings.rankSeries, offline: settings.offline ? 'yes' : '',
      calls: rateText(settings.cometCalls), metric: rateText(settings.cometMetrics),
      parameter: rateText(settings.cometParameters), output: rateText(settings.cometOutput),
      other: rateText(settings.cometOther), points: `${settings.cometPoints}`,
    }),
    open: (place, tools, dir) => cometBackend(place, dir, accessOf(tools)),
    check: (place, project, tools) => checkComet(place, project, accessOf(tools)),
  },
  mlflow: {
    keys: ['mlflowToken', 'mlflowPassword', 'databricksToken'],
    ofVersions: true,
    ofAssets: true,
    place: ({ settings: { tags, rankSeries, ...settings } }) =>
      ({ server: mlflowServerOf(settings), tags: tags.join(','), rankSeries }),
    // A run that began without a server gets the one that `sync` is told.
    open: (place, tools, dir) => mlflowBackend(
      { ...place, server: place['server'] || mlflowServerOf(tools.settings) }, dir, mlflowAccessOf(tools)),
    check: ({ server = '' }, project, tools) => checkMlflow(server, project, mlflowAccessOf(tools)),
  },
  wandb: {
    keys: ['wandbApiKey'],
    ofAssets: true,
    place: ({ run, dir, settings }) => placeOf(run, settings.wandbDir ?? dir, settings),
    open: (place, tools, dir) => wandbBackend(place, dir, wandbAccessOf(tools)),
    check: (place, project, tools) => checkWandb(place, project, wandbAccessOf(tools)),
  },
  otlp: {
    keys: ['otlpHeaders'],
    place: ({ run, settings }) => otlpPlace(run, settings),
    open: (place, { keys, settings, connect }) =>
      otlpBackend(place, settings, { headers: keys.otlpHeaders, connect }),
    check: (_place, _project, { keys, settings, connect }) =>
      checkOtlp(settings, { headers: keys.otlpHeaders, connect }),
  },
  kafka: {
    keys: ['kafkaPassword'],
    ofEntries: true,
    place: ({ run, settings: { kafkaBrokers, kafkaTopic, kafkaParts } }) =>
      ({ run, servers: (kafkaBrokers ?? []).join(','), topic: kafkaTopic, parts: `${kafkaParts}` }),
    open: (place, tools) => kafkaBackend(
      { ...place, servers: place['servers'] || (tools.settings.kafkaBrokers ?? []).join(',') },
      kafkaAccessOf(tools)),
    check: (place, _, tools) => checkKafka(place, kafkaAccessOf(tools)),
  },
  s3: {
    ofAssets: true,
    ofVersions: true,
    filesOnly: true,
    place: ({ run, settings }) => s3Place(run, settings.s3Url),
    open: (place, { settings, connect }, dir) => s3Backend(place, settings.s3Url ?? '', dir, connect),
    check: async ({ url = '' }, _, { connect }) => (await import('./s3/check.ts')).checkS3(url, connect),
  },
  webhook: {
    keys: ['webhookUrl', 'webhookSecret'],
    ofEvents: true,
    place: () => ({}),
    open: (_place, { keys, connect }) => webhookBackend(keys, connect),
  },
}

function accessOf({ keys, settings: { cometHeaderName: name }, connect }: Tools): CometAccess {
  const value = 'value' in keys.cometHeaderValue ? keys.cometHeaderValue.value : ''
  const header = name === null || value === '' ? null : { name, value }
  return { key: usableKey(keys.cometApiKey), header, connect }
}

const mlflowAccessOf = ({ keys, settings: { mlflowUser: user }, connect }: Tools): MlflowAccess => ({
  token: keys.mlflowToken, user, password: keys.mlflowPassword, databricks: keys.databricksToken, connect,
})

const wandbAccessOf = ({ keys, settings, connect }: Tools): WandbAccess =>
  ({ key: keys.wandbApiKey, server: settings.wandbUrl, connect })

const kafkaAccessOf = ({ keys, settings }: Pick<Tools, 'keys' | 'settings'>): KafkaAccess =>
  ({ password: keys.kafkaPassword, settings })

/** It has all points that the ledger has, whatever rows they are in. */
export const isOfEntries = (name: string): boolean => KINDS[name]?.ofEntries === true

/** It gets no rows, so it has no part in the books of points. */
export const isOfEvents = (name: string): boolean => KINDS[name]?.ofEvents === true

export const takesAssets = (name: string): boolean => KINDS[name]?.ofAssets === true

export const takesVersions = (name: string): boolean => KINDS[name]?.ofVersions === true

export const takesFilesOnly = (name: string): boolean => KINDS[name]?.filesOnly === true

const rateText = ({ max, windowMs }: Settings['cometCalls']): string => `${max}/${windowMs}`

export const BACKENDS: readonly string[] = ['local', ...Object.keys(KINDS)]

/** By name: the backends of a run, with their places. */
export type Chosen = Readonly<Record<string, BackendPlace>>

/** Those of an earlier life of the run, as they were, and new ones; a run forgets none that it began with. */
export function choose(
  before: Chosen, names: readonly string[], run: PlacedRun,
): Chosen {
  const fresh = names.filter((name) => Object.hasOwn(KINDS, name) && !Object.hasOwn(before, name))
  return { ...before, ...Object.fromEntries(fresh.map((name) => [name, KINDS[name]!.place(run)])) }
}

/** One of a newer version is left out: it stays pending. */
export function openBackends(chosen: Chosen, { dir, keys, settings, debug, gate }: Means): Backend[] {
  const log = debug ? openRequestLog(join(dir, 'requests.log')) : null
  // Events and files in a bucket go by the run's own name, whoever has its key.
  const isKeyless = (name: string): boolean => isOfEvents(name) || takesFilesOnly(name)
  const tools = (name: string): Tools =>
    ({ keys, settings, connect: connectBy(settings, log, isKeyless(name) ? null : gate) })
  return Object.entries(chosen).filter(([name]) => Object.hasOwn(KINDS, name))
    .map(([name, place]) => KINDS[name]!.open(place, tools(name), dir))
}

const connectBy = (
  { caBundle }: BackendSettings, log: RequestLog | null, gate: Gate | null = null,
): Connect =>
  (options) => new HttpClient({ caBundle, log, gate, ...options })

/** What these backends log in with. */
export const keysOf = (names: readonly string[]): readonly KeyName[] =>
  names.flatMap((name) => KINDS[name]?.keys ?? [])

/** What would go wrong at each of them, asked now. @throws RankzeroError USAGE for a setting of no use. */
export async function checkBackends(names: readonly string[], sources: Sources): Promise<BackendCheck[]> {
  const run = { run: '', dir: '', settings: backendSettings(sources.env, sources.layers) }
  const project = findSetting('project', sources).value
  const { settings } = run
  const keys = await resolveKeys(sources, keysOf(names))
  const tools = { settings, keys, connect: connectBy(settings, null) }
  return Promise.all(names.flatMap((name) => {
    const { place, check } = KINDS[name] ?? {}
    return check === undefined ? [] : [check(place!(run), project, tools)]
  }))
}

/** As they are kept in the ledger's meta data, under `backends`. */
export const writeChosen = (chosen: Chosen): string => JSON.stringify(chosen)
export function readChosen(meta: Readonly<Record<string, string>>): Chosen {
  try {
    return JSON.parse(meta['backends'] ?? '{}') as Chosen
  } catch {
    return {} // Of a damaged ledger: its points can be read all the same.
  }
}
