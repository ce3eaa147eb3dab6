/**
 * Backend otlp: a run in whatever takes OpenTelemetry's protocol (OTLP/HTTP, as JSON).
 *
 * In: rows, samples of nodes, histograms; what ranks print, what happens to the run. Out: metrics and logs.
 * Invariants: at least once; a batch has the same bytes whenever it is built, so who tells points by series
 * and time has them once. A correction is thinned: it would be a later point. Keys go into requests only.
 */
import { OTLP_AGE_MS, OTLP_BATCH_BYTES, OTLP_BATCH_LINES, OTLP_BATCH_POINTS } from './limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { BackendSettings } from '../../config/settings.ts'
import { encoded, type RankSeries } from '../core-series.ts'
import type {
  Backend, BackendPlace, Capabilities, Outcome, StreamEvent, StreamText, Writer,
} from '../port.ts'
import { Collector, type OtlpAccess } from './collector.ts'
import { pairsOf, type Pair } from './core-attributes.ts'
import { itemOfEvent, itemOfText, logsBody, type LogItem } from './core-logs.ts'
import { itemsOfCounts, itemsOfNode, itemsOfRow, metricsBody, type Origin } from './core-metrics.ts'
import { placesOf, whyUnusable, type Places } from './core-places.ts'

/** What the ledger keeps: no address that may have a password. */
export function otlpPlace(run: string, settings: BackendSettings): BackendPlace {
  const { metrics, logs } = placesOf(settings)
  const kept = (address: string): string => whyUnusable(address) === null ? address : ''
  return {
    run, metrics: kept(metrics), logs: kept(logs), rankSeries: settings.rankSeries,
    resource: settings.otlpResource ?? '', service: settings.otlpService ?? '',
  }
}

/** `settings`: as they are now. A run that began with another collector, or none, goes on with our own. */
export function otlpBackend(place: BackendPlace, settings: BackendSettings, access: OtlpAccess): Backend {
  const choice = (place['rankSeries'] ?? 'none') as RankSeries
  const { run = '' } = place
  const now = placesOf(settings)
  const addressOf = (kind: keyof Places): string =>
    settings.otlpUrl === null ? place[kind] || now[kind] : now[kind]
  const metrics = new Collector('metrics', addressOf('metrics'), access)
  const logs = new Collector('logs', addressOf('logs'), access)
  const resource = pairsOf(place['resource'] ?? '')
  // Who names an address for metrics alone wants no logs there.
  const hasLogs = logs.wrong === null || metrics.wrong !== null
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
    can,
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
  const logsOf = (items: readonly LogItem[], from: Origin): string => logsBody(items, run, from)
  return {
    name: 'otlp',
    announce() {},
    status(given) {
      picture = given
      return true
    },
    use: () => ({
      fault: '', calls: metrics.client.calls.view(), link: null,
      warning: [
        resource === null ? 'ignoring OTEL_RESOURCE_ATTRIBUTES: it is not a list of KEY=VALUE pairs' : '',
        metrics.client.warning,
      ].filter((text) => text !== '').join('; '),
    }),
    rows: writer(
      metrics, { ...ofPoints, ranks: choice !== 'none' }, (row) => itemsOfRow(row, choice), metricsBody),
    systems: writer(metrics, ofPoints, itemsOfNode, metricsBody),
    counts: writer(metrics, ofPoints, itemsOfCounts, metricsBody),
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
