/**
 * Backend mlflow: a run as one run of an MLflow server, or of what speaks its REST API.
 *
 * In: rows, samples of nodes, the picture of the run. Out: metrics, parameters, tags, an end.
 * Invariants: a batch has the same bytes whenever it is built, and a metric that comes twice is one row
 * there: exactly once. An amendment is a newer value of its step. Keys go into requests only.
 */
import { dirname } from 'node:path'
import type { BackendSettings } from '../../config/settings.ts'
import { HTTP_CALL_MS, HTTP_ISSUER_MS } from '../../http/limits.ts'
import { MLFLOW_AGE_MS, MLFLOW_BATCH_BYTES, MLFLOW_REPEAT_PATIENCE_MS } from './limits.ts'
import { AssetWriter } from '../asset-writer.ts'
import { encoded, onIntegerSteps, pointsOf, type Point, type RankSeries } from '../core-series.ts'
import type {
  Backend, BackendPlace, Capabilities, Encoded, StreamRow, StreamSystem, Writer,
} from '../port.ts'
import { withReceipt } from '../receipt.ts'
import { VersionWriter } from '../version-writer.ts'
import { Job } from '../python-client/job.ts'
import { correctionsOf, optional, withKnownOnly } from './core-corrections.ts'
import { choiceOf } from './core-experiment.ts'
import { MetricKeys } from './core-keys.ts'
import { nameOf } from './core-names.ts'
import { logMetrics } from './core-requests.ts'
import { Destination } from './destination.ts'
import { MlflowFiles } from './files.ts'
import { type MlflowAccess, clientOf } from './login.ts'
import { OutputWriter } from './output.ts'
import { MlflowRun } from './run.ts'
import { mlflowUrlLogin } from '../../config/backend-settings.ts'
import type { Key } from '../../config/keys.ts'
import { ClientStore } from './stores/client.ts'
import { shownRoot } from './stores/core-roots.ts'
import { ArtifactStores } from './stores/index.ts'
import { transportOf, bridgeOf, needsClient } from './transport.ts'
import { VersionUpload } from './version-upload.ts'

/** `now`: the server and destination in this process's settings, for a run that has no usable ones. */
export function mlflowBackend(
  place: BackendPlace, dir: string, login: MlflowAccess, now: BackendPlace = {},
): Backend {
  const server = rootOf(place['server'] || (now['server'] ?? ''))
  const destination = new Destination(dir, place, choiceOf(now))
  const { workspace } = destination.choice
  const access = { ...login, workspace }
  const labels = (place['tags'] ?? '').split(',').filter((tag) => tag !== '')
  const job = new Job()
  const client = transportOf(server, access, job)
  const run = new MlflowRun(client, { labels, destination, colons: place['names'] !== undefined })
  const stores = storesOf(run, access, job, dir)
  const files = new MlflowFiles(run, dirname(dir), stores)
  const assets = new AssetWriter(files, dirname(dir))
  const domain = `mlflow ${server}${workspace === '' ? '' : ` ${workspace}`}`
  let odd = ''
  const metricsOf = (points: readonly Point[], step: number, timestamp: number): object[] => {
    const taken = run.dialect.takesAll ? points : points.filter(([, value]) => typeof value === 'number')
    if (taken.length < points.length) odd =
      'the server does not accept NaN or infinity; those values remain in the run directory'
    // `timestamp`: ms since the epoch; a part of what makes a metric one, so always the same.
    return taken.map(([key, value]) => ({ key, value, timestamp, step }))
  }
  const rows = metricWriter(run, place['passes'] !== undefined, rowEncoder(run, place, metricsOf))
  return {
    name: 'mlflow',
    domain,
    announce() {},
    status(picture) {
      job.update(picture)
      run.status(picture)
      return true
    },
    use() {
      const { fault, page } = run
      const warning = [assets.warning, stores.warning, client.warning, run.warning, run.staleText, odd]
        .filter(Boolean).join('; ')
      return { fault, warning, calls: client.calls.view(), link: page }
    },
    rows: {
      ...rows,
      can: { ...rows.can, addedAt: Number(place['addedAt'] ?? 0) },
      end: (status, signal) => run.end(status, signal),
    },
    systems: metricWriter<StreamSystem>(run, false, (sample) =>
      encoded(metricsOf(systemPointsOf(sample), sample.step, sample.time))),
    assets,
    versions: versionWriter(run, new MlflowFiles(run, dirname(dir), stores), dirname(dir), domain),
    texts: new OutputWriter(dir, async (name, upload, signal) => {
      const opened = await run.open()
      return opened.is === 'done' ? files.store(name, upload, signal) : opened
    }),
    preflight: () => stores.preflight(),
    isStarting: () => job.startingClients > 0,
    leave: (status) => run.leave(status),
    close() {
      client.close()
      stores.close()
    },
  }
}

function rowEncoder(
  run: MlflowRun, place: BackendPlace,
  metricsOf: (points: readonly Point[], step: number, timestamp: number) => object[],
): (row: StreamRow) => Encoded {
  const choice = (place['rankSeries'] ?? 'none') as RankSeries
  const keys = new MetricKeys(run.colons)
  return (streamed) => {
    const placed = onIntegerSteps(streamed)
    const { row: { step, value }, at } = placed
    const keyed = (all: Point[]): Point[] => all.map(([name, one]) => [keys.keyOf(name, placed), one])
    const named = pointsOf(placed, choice)
    const points = keyed(named)
    for (const [key] of points) run.reach(key, step)
    const corrections = 'corrects' in place ? metricsOf(keyed(correctionsOf(placed, named)), step, at) : []
    return encoded([...metricsOf(points, step, at), ...corrections.map(optional)], value !== null)
  }
}

const systemPointsOf = ({ host, values }: StreamSystem): Point[] =>
  values.map(([name, value]) => [nameOf(name.replace(/^sys\//, `system/${host}/`)), value])

const versionWriter = (run: MlflowRun, store: MlflowFiles, parent: string, domain: string): VersionWriter =>
  new VersionWriter({
    get sentBytes() { return store.sentBytes },
    open: () => run.open(),
    send: (stored, signal) => withReceipt(parent, domain, stored.version, (receiptFile) =>
      new VersionUpload({ ...stored, run, store, parent, receiptFile, signal }).send()),
  }, parent)

/** Databricks is what `MLFLOW_TRACKING_URI=databricks` means, and its host may be a bare name; ''. */
export function mlflowServerOf(
  { mlflowUrl: url, databricksHost: host }: Pick<BackendSettings, 'mlflowUrl' | 'databricksHost'>,
): string {
  const profile = process.env['DATABRICKS_CONFIG_PROFILE']
  if (url === 'databricks' && !host && profile) return `databricks://${profile}`
  if ((url && url !== 'databricks') || !host) return url ?? ''
  return /^https?:/i.test(host) ? host : `https://${host}`
}

/** As people copy it from a browser, too. */
export const rootOf = (url: string): string => url.replace(/#.*$/, '').replace(/\/+$/, '')

const capabilitiesOf = (batch: number): Capabilities => ({
  rowsMax: batch, valuesMax: batch, bytesMax: MLFLOW_BATCH_BYTES,
  ageMs: MLFLOW_AGE_MS, amends: true, sendMs: HTTP_CALL_MS + HTTP_ISSUER_MS + MLFLOW_REPEAT_PATIENCE_MS,
})

function metricWriter<Item>(run: MlflowRun, passes: boolean, encode: (item: Item) => Encoded): Writer<Item> {
  let patienceMs = 0
  return {
    can: { ...capabilitiesOf(run.dialect.batchMetrics), eager: true, ranks: true, passes },
    encode,
    pack(parts) {
      const texts = parts.filter(({ length }) => length > 0).map((part) => Buffer.from(part).toString())
      return Buffer.from(texts.join(','))
    },
    open: () => run.open(),
    async write(bytes, signal) {
      const { id } = run
      if (id === null) return { is: 'later', message: 'the MLflow backend is not open' }
      if (bytes.length === 0) return { is: 'done' }
      const metrics = withKnownOnly(Buffer.from(bytes).toString(), (key) => run.hasSeries(key))
      const request = { ...logMetrics(id, metrics), patienceMs }
      const { outcome } = await run.send(request, 'log-batch', signal)
      if (outcome.is !== 'later') patienceMs = outcome.is === 'unsure' ? MLFLOW_REPEAT_PATIENCE_MS : 0
      return outcome
    },
    end: async () => ({ is: 'done' }),
  }
}

// Gives each kind of artifact root its connections and logins.

const NO_KEY: Key = { value: '' }

/** `dir`: the run directory. */
function storesOf(run: MlflowRun, access: MlflowAccess, job: Job, dir: string): ArtifactStores {
  const { server } = run
  return new ArtifactStores(run, {
    needsClient: needsClient(server, access),
    anonymous: (origin) => access.connect({ server: origin }),
    loggedIn: (other) => clientOf(other, accessTo(other, server, access)),
    clientFor(root) {
      const subject = `uploading files to ${shownRoot(root)}`
      const bridge = bridgeOf(server, access, { subject, load: { root }, job })
      return new ClientStore(run, bridge, access.connect, dir)
    },
  })
}

/**
 * MLflow's client sends the MLFLOW_TRACKING_* credentials to any host that an artifact root names, but not
 * the password in the tracking URI or the Databricks token.
 */
function accessTo(other: string, server: string, access: MlflowAccess): MlflowAccess {
  if (new URL(other).origin === new URL(server).origin) return access
  const isInUri = mlflowUrlLogin({ env: process.env }) !== null
  return { ...access, databricks: NO_KEY, ...(isInUri && { user: null, password: NO_KEY }) }
}
