/**
 * Backend otlp: a run in whatever takes OpenTelemetry's protocol (OTLP/HTTP, as protobuf or JSON).
 *
 * In: rows, samples of nodes, histograms; what ranks print, what happens to the run. Out: metrics and logs.
 * Invariants: at least once; a batch has the same bytes whenever it is built, so who tells points by series
 * and time has them once. A correction is thinned: it would be a later point. Keys go into requests only.
 */
import { OTLP_AGE_MS, OTLP_BATCH_BYTES, OTLP_BATCH_LINES, OTLP_BATCH_POINTS } from './limits.ts'
import { HTTP_CALL_MS } from '../../http/limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { BackendSettings } from '../../config/settings.ts'
import { encoded, type RankSeries } from '../core-series.ts'
import type {
  Backend, BackendPlace, Capabilities, Outcome, StreamCounts, StreamEvent, StreamText, Writer,
} from '../port.ts'
import { Collector, type OtlpAccess } from './collector.ts'
import { pairsOf, type Pair } from './core-attributes.ts'
import { itemOfEvent, itemOfText, logsBody, type LogItem } from './core-logs.ts'
import {
  itemsOfCounts, itemsOfNode, itemsOfRow, metricsBody, withDistinctTimes, type MetricItem, type Origin,
} from './core-metrics.ts'
import { optionsOf, STORED_SETTINGS, type Signal } from './core-options.ts'
import { placesOf, whyUnusable } from './core-places.ts'

/** What the ledger keeps: no address that may have a password. */
export function otlpPlace(run: string, settings: BackendSettings): BackendPlace {
  const { metrics, logs } = placesOf(settings)
  const kept = (address: string): string => whyUnusable(address) === null ? address : ''
  return {
    run, metrics: kept(metrics), logs: kept(logs), rankSeries: settings.rankSeries,
    resource: settings.otlpResource ?? '', service: settings.otlpService ?? '',
    ...Object.fromEntries(STORED_SETTINGS.flatMap((name) => settings[name] ? [[name, settings[name]]] : [])),
  }
}

/** `settings`: as they are now. A run that began with another collector, or none, goes on with our own. */
export function otlpBackend(place: BackendPlace, settings: BackendSettings, access: OtlpAccess): Backend {
  const choice = (place['rankSeries'] ?? 'none') as RankSeries
  const { run = '' } = place
  const metrics = collectorOf('metrics', place, settings, access)
  const logs = collectorOf('logs', place, settings, access)
  const resource = pairsOf(place['resource'] ?? '')
  // Who names an address for metrics alone wants no logs there.
  const hasLogs = logs.wrong === null || metrics.wrong !== null
  const notice = noticeOf(hasLogs ? [metrics, logs] : [metrics])
  let picture: RunStatus | null = null
  let origin: Origin | null = null
  const open = async (to: Collector): Promise<Outcome> => {
    if (picture === null) return { is: 'later', message: "the run's metadata is not available yet" }
    // It stays, so that a run that is renamed goes on in its series.
    origin ??= originOf(place, resource ?? [], picture)
    return to.open()
  }
  const writer = <Item, Part extends object>(
    to: Collector, can: Capabilities, partsOf: (item: Item) => Part[],
    bodyOf: (parts: readonly Part[], origin: Origin) => string,
  ): Writer<Item> => ({
    can: withTimeout(can, to),
    encode: (item) => encoded(partsOf(item)),
    pack: (parts) => joined(parts),
    open: () => open(to),
    async write(bytes, signal) {
      if (origin === null) return open(to)
      const parts = JSON.parse(`[${Buffer.from(bytes).toString()}]`) as Part[]
      return parts.length === 0 ? { is: 'done' } : to.send(bodyOf(parts, origin), parts.length, signal)
    },
    end: async () => ({ is: 'done' }),
  })
  const pointsOf = (items: readonly MetricItem[], from: Origin): string =>
    metricsBody(items, from, metrics.options.temporality)
  const logsOf = (items: readonly LogItem[], from: Origin): string => logsBody(items, run, from)
  return {
    name: 'otlp',
    announce() {},
    status(given) {
      picture = given
      return true
    },
    use: () => ({
      fault: '', calls: metrics.client.calls.view(), link: null, notice,
      warning: [
        resource === null ? 'ignoring OTEL_RESOURCE_ATTRIBUTES: it is not a list of KEY=VALUE pairs' : '',
        metrics.client.warning, metrics.warning, logs.warning,
      ].filter((text) => text !== '').join('; '),
    }),
    rows: writer(
      metrics, { ...ofPoints, ranks: choice !== 'none', addedAt: Number(place['addedAt'] ?? 0) },
      (row) => itemsOfRow(row, choice), pointsOf),
    systems: writer(metrics, ofPoints, itemsOfNode, pointsOf),
    counts: histogramWriter((retime) =>
      writer(metrics, ofPoints, itemsOfCounts, (items, from) => pointsOf(retime(items), from))),
    ...hasLogs ? {
      texts: writer(logs, ofLines, (text: StreamText) => [itemOfText(text)], logsOf),
      events: writer(logs, ofLines, ({ event }: StreamEvent) => [itemOfEvent(event)], logsOf),
    } : {},
    close() {
      metrics.client.close()
      logs.client.close()
    },
  }
}

/** A variable that is set now replaces what the run stored for that option, for both signals. */
function collectorOf(
  kind: Signal, place: BackendPlace, settings: BackendSettings, { keys, connect }: OtlpAccess,
): Collector {
  const now = placesOf(settings)[kind]
  const stored = STORED_SETTINGS.filter((name) => {
    const general = name.replace(/Metrics|Logs/, '') as typeof name
    return settings[name] === null && settings[general] === null
  }).map((name) => [name, { value: place[name] ?? null }] as const)
  // A copy would read every setting, and fail on an invalid one of another backend.
  const merged = Object.create(settings, Object.fromEntries(stored)) as BackendSettings
  const options = optionsOf(kind, merged, keys)
  return new Collector(kind, settings.otlpUrl === null ? place[kind] || now : now, options, connect)
}

/** The variables that do not have the effect they ask for; ''. */
function noticeOf(collectors: readonly Collector[]): string {
  const sentences = collectors.flatMap(({ options: { ignored, grpc } }) => [
    ...grpc === null ? [] : [`${grpc.what}; trying OTLP/HTTP`],
    ...ignored.map(({ what, remedy }) => `${what}: ${remedy}`),
  ])
  return [...new Set(sentences)].join('; ')
}

const withTimeout = (can: Capabilities, { options: { timeout } }: Collector): Capabilities =>
  timeout === null ? can : { ...can, sendMs: timeout.ms + HTTP_CALL_MS }

/** The cursor keeps the last timestamp, so a batch that is resent after a restart gets the same ones. */
function histogramWriter(
  make: (retime: (items: readonly MetricItem[]) => MetricItem[]) => Writer<StreamCounts>,
): Writer<StreamCounts> {
  let [delivered, sent] = [0, 0]
  const plain = make((items) => {
    const distinct = withDistinctTimes(items, delivered)
    sent = distinct.last
    return distinct.items
  })
  return {
    ...plain,
    open(cursor) {
      delivered = sent = Number(cursor?.['time'] ?? 0)
      return plain.open(cursor)
    },
    async write(bytes, signal) {
      const outcome = await plain.write(bytes, signal)
      if (outcome.is !== 'done') return outcome
      delivered = sent
      return { ...outcome, cursor: { time: delivered } }
    },
  }
}

const ofPoints: Capabilities = {
  rowsMax: OTLP_BATCH_POINTS, valuesMax: OTLP_BATCH_POINTS, bytesMax: OTLP_BATCH_BYTES, ageMs: OTLP_AGE_MS,
  amends: false,
}
const ofLines: Capabilities = { ...ofPoints, rowsMax: OTLP_BATCH_LINES }

/** Some items have no parts: a matrix, a row without a value. */
const joined = (parts: readonly Uint8Array[]): Uint8Array =>
  Buffer.from(parts.filter(({ length }) => length > 0).map((part) => Buffer.from(part).toString()).join(','))

/** What the user says of the service counts before what we say. */
function originOf(
  { run = '', service = '' }: BackendPlace, resource: readonly Pair[], { project, name }: RunStatus,
): Origin {
  const about = new Map<string, Pair[1]>([
    ['service.name', 'rankzero'], ['service.instance.id', run], ...resource,
    ...service === '' ? [] : [['service.name', service] as const],
  ])
  return { resource: [...about], point: [['run', run], ['project', project], ['name', name]] }
}
