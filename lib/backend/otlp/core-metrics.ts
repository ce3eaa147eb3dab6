/**
 * Points of metrics, and the request that brings them (opentelemetry-proto: metrics.proto, in JSON). Pure.
 *
 * In: rows, samples of nodes, histograms. Out: items, each as JSON; of items and what is said of the run, the
 * body of a call. Invariants: the same items and run give the same bytes. A step is no attribute, since each
 * would begin a series of its own: it is in the exemplar, where OpenTelemetry has what series leave out.
 */
import { greatest, least } from '../../base/extremes.ts'
import type { Histogram } from '../../record/histogram.ts'
import { jsonText } from '../../record/row.ts'
import { pointsOf, seriesName, type RankSeries } from '../core-series.ts'
import type { StreamCounts, StreamRow, StreamSystem } from '../port.ts'
import { attributesText, type Pair } from './core-attributes.ts'
import type { Temporality } from './core-options.ts'

/** A metric, and one point of it without its attributes. */
export interface MetricItem {
  name: string
  unit?: string
  /** Of the point alone. */
  pairs?: readonly Pair[]
  /** Of a node: its name. */
  host?: string
  /** Fields of the point, as they go out. */
  gauge?: string
  histogram?: string
}

/** What is said of the run: of its resource, and of each point. */
export interface Origin {
  resource: readonly Pair[]
  point: readonly Pair[]
}

/** Nanoseconds of a time in ms, as a text: they have 64 bits. */
export const nanos = (ms: number): string => `${Math.round(ms)}000000`

const gaugeOf = (time: number, value: number | string, step: number): string => {
  const told = `"timeUnixNano":"${nanos(time)}","asDouble":${jsonText(value)}`
  return `${told},"exemplars":[{${told},"filteredAttributes":[${attributesText([['step', step]])}]}]`
}

/** Each rank's own value is a point of one more metric, so that a mean over all points of a metric is one. */
export function itemsOfRow(row: StreamRow, choice: RankSeries): MetricItem[] {
  const [{ time, row: { step } }, metric] = [row, seriesName(row)]
  return pointsOf(row, choice).map(([series, value]) => {
    const rank = /^\/rank\/(\d+)$/.exec(series.slice(metric.length))?.[1]
    const gauge = gaugeOf(time, value, step)
    return rank === undefined ? { name: series, gauge }
      : { name: `${metric}/rank`, gauge, pairs: [['rank', Number(rank)]] }
  })
}

/** `of`: what ours is divided by. */
type Convention = readonly [name: string, unit: string, pairs?: readonly Pair[], of?: number]

/** Where OpenTelemetry has a metric for it. Its counters of bytes are none: ours are rates. */
const OF_NODES: Readonly<Record<string, Convention>> = {
  'sys/cpu': ['system.cpu.utilization', '1', [], 100],
  'sys/load': ['system.cpu.load_average.1m', '{thread}'],
  'sys/memory': ['system.memory.usage', 'By', [['system.memory.state', 'used']]],
  'sys/memory/total': ['system.memory.limit', 'By'],
  'sys/network/rx': ['sys/network/rx', 'By/s'],
  'sys/network/tx': ['sys/network/tx', 'By/s'],
  'sys/infiniband/rx': ['sys/infiniband/rx', 'By/s'],
  'sys/infiniband/tx': ['sys/infiniband/tx', 'By/s'],
  'sys/disk/read': ['sys/disk/read', 'By/s'],
  'sys/disk/write': ['sys/disk/write', 'By/s'],
}
const OF_GPUS: Readonly<Record<string, Convention>> = {
  'utilization': ['hw.gpu.utilization', '1', [], 100],
  'memory': ['hw.gpu.memory.usage', 'By'],
  'memory/total': ['hw.gpu.memory.limit', 'By'],
  'power': ['hw.power', 'W', [['hw.type', 'gpu']]],
  'temperature': ['hw.temperature', 'Cel', [['hw.type', 'gpu']]],
}

export const itemsOfNode = ({ host, time, values }: StreamSystem): MetricItem[] => values.map((one) => {
  const [name, value] = one
  const [, gpu, what = ''] = /^sys\/gpu\/(\d+)\/(.*)$/.exec(name) ?? []
  const known = gpu === undefined ? OF_NODES[name] : OF_GPUS[what]
  const [shown, unit, pairs = [], of = 1] = known ?? [name, '']
  const own: Pair[] = [...pairs, ...gpu === undefined ? [] : [['hw.id', gpu] as const]]
  const gauge = `"timeUnixNano":"${nanos(time)}","asDouble":${jsonText(value / of)}`
  return { name: shown, unit, host, pairs: own, gauge }
})

/** What is not finite has no bucket: it is counted beside them. */
export function itemsOfCounts(each: StreamCounts): MetricItem[] {
  if (each.type !== 'histogram') return []
  const { name, time, step, nan, inf } = each
  const odd = [['nan', nan], ['inf', inf]] as const
  return [
    { name, histogram: histogramOf(each, time, step) },
    ...odd.filter(([, count]) => count > 0)
      .map(([what, count]) => ({ name: `${name}/${what}`, gauge: gaugeOf(time, count, step) })),
  ]
}

/**
 * Our bins are evenly wide, by a power of two, so each lies in one bucket from one power of two to the next:
 * exactly scale 0. The two bins at zero are the zero bucket. A value that is a power of two itself, and above
 * zero, counts one bucket higher than it would elsewhere.
 */
function histogramOf(histogram: Histogram, time: number, step: number): string {
  const { e, first, counts, min, max, sum } = histogram
  const [positive, negative] = [new Map<number, number>(), new Map<number, number>()]
  let zeros = 0
  counts.forEach((count, i) => {
    const bin = first + i
    if (bin === 0 || bin === -1) zeros += count
    else if (count > 0) {
      const [buckets, place] = bin > 0 ? [positive, bin] : [negative, -bin - 1]
      const index = e + exponentOf(place)
      buckets.set(index, (buckets.get(index) ?? 0) + count)
    }
  })
  const count = counts.reduce((all, one) => all + one, 0)
  const exemplar = {
    timeUnixNano: nanos(time), asDouble: max,
    filteredAttributes: [{ key: 'step', value: { intValue: `${step}` } }],
  }
  const fields = {
    startTimeUnixNano: nanos(time - 1), timeUnixNano: nanos(time), count: `${count}`,
    // Of negative values it says nothing to those who take it for a counter.
    ...min !== null && min >= 0 ? { sum } : {}, ...min === null ? {} : { min, max, exemplars: [exemplar] },
    scale: 0, zeroCount: `${zeros}`, ...zeros > 0 ? { zeroThreshold: 2 ** e } : {},
    positive: bucketsOf(positive), negative: bucketsOf(negative),
  }
  return JSON.stringify(fields).slice(1, -1)
}

/** The logarithm may be off by one. */
function exponentOf(place: number): number {
  const exponent = Math.round(Math.log2(place))
  return 2 ** exponent > place ? exponent - 1 : exponent
}

function bucketsOf(counts: ReadonlyMap<number, number>): { offset: number; bucketCounts: string[] } {
  if (counts.size === 0) return { offset: 0, bucketCounts: [] }
  const offset = least(counts.keys())
  const length = greatest(counts.keys()) - offset + 1
  return { offset, bucketCounts: Array.from({ length }, (_, i) => `${counts.get(offset + i) ?? 0}`) }
}

const TIMES = /(imeUnixNano":")(\d+)000000"/g

/**
 * Histograms of several steps can complete in the same millisecond, but Prometheus refuses a request with two
 * points of one series at one time. Moves each item past `after` (ms) and past the previous one of its name.
 */
export function withDistinctTimes(
  items: readonly MetricItem[], after: number,
): { items: MetricItem[]; last: number } {
  const latest = new Map<string, number>()
  let last = after
  const moved = items.map((item) => {
    const kind = item.gauge === undefined ? 'histogram' : 'gauge'
    const fields = item[kind]!
    const given = Number(/"timeUnixNano":"(\d+)000000"/.exec(fields)![1])
    const time = Math.max(given, (latest.get(item.name) ?? after) + 1)
    latest.set(item.name, time)
    last = Math.max(last, time)
    const shifted = (_: string, name: string, ms: string): string =>
      `${name}${nanos(Number(ms) + time - given)}"`
    return { ...item, [kind]: fields.replace(TIMES, shifted) }
  })
  return { items: moved, last }
}

/**
 * By metrics.proto. A histogram describes one step and has its own start time, so the same point is valid in
 * both: as a cumulative point, it follows a reset.
 */
const TEMPORALITIES = { delta: 1, cumulative: 2 } as const

export function metricsBody(
  items: readonly MetricItem[], { resource, point }: Origin, temporality: Temporality = 'cumulative',
): string {
  const ofHistograms = `"exponentialHistogram":{"aggregationTemporality":${TEMPORALITIES[temporality]},`
  const hosts = new Map<string, Map<string, { head: string; points: string[] }>>()
  for (const { name, unit, pairs = [], host, gauge, histogram } of items) {
    const own = host === undefined ? pairs : [['host.name', host] as const, ...pairs]
    const data = `{${gauge ?? histogram},"attributes":[${attributesText([...point, ...own])}]}`
    const metrics = entryOf(hosts, host ?? '', () => new Map<string, { head: string; points: string[] }>())
    const kind = gauge === undefined ? ofHistograms : '"gauge":{'
    const head = `${JSON.stringify({ name, unit }).slice(0, -1)},${kind}`
    entryOf(metrics, head, () => ({ head, points: [] })).points.push(data)
  }
  const parts = [...hosts].map(([host, metrics]) => {
    const rest = resource.filter(([key]) => key !== 'host.name')
    const about = host === '' ? resource : [...rest, ['host.name', host] as const]
    const all = [...metrics.values()].map(({ head, points }) => `${head}"dataPoints":[${points.join(',')}]}}`)
    return `{"resource":{"attributes":[${attributesText(about)}]},"scopeMetrics":[`
      + `{"scope":{"name":"rankzero"},"metrics":[${all.join(',')}]}]}`
  })
  return `{"resourceMetrics":[${parts.join(',')}]}`
}

function entryOf<Value>(map: Map<string, Value>, key: string, make: () => Value): Value {
  const before = map.get(key)
  if (before !== undefined) return before
  const made = make()
  map.set(key, made)
  return made
}
