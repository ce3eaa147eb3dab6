/**
 * Converts a request from OTLP/JSON to protobuf, so that both encodings always carry the same data. Pure.
 * The field numbers are those of opentelemetry-proto: common.proto, metrics.proto and logs.proto.
 */
import type { Json } from '../core-json.ts'
import { bytes, double, fixed64, int64, sint32, text, wholes } from '../core-proto.ts'
import type { Signal } from './core-options.ts'

type Encoder = (field: number, value: unknown) => Uint8Array

/** By JSON name: the field's number and type. Lists are repeated fields. */
type Schema = Readonly<Record<string, readonly [field: number, type: Encoder]>>

// OTLP/JSON writes 64-bit integers, NaN and infinities as strings.
const string: Encoder = (field, value) => text(field, value as string)
const integer: Encoder = (field, value) => int64(field, Number(value))
const signed: Encoder = (field, value) => sint32(field, Number(value))
const fixed: Encoder = (field, value) => fixed64(field, BigInt(value as string))
const real: Encoder = (field, value) => double(field, Number(value))
const packed: Encoder = (field, value) => wholes(field, (value as string[]).map(Number))

function encode(schema: Schema, object: Json): Buffer {
  const fields: Uint8Array[] = []
  for (const name in object) {
    const [known, value] = [schema[name], object[name]]
    if (known === undefined) throw new Error(`the OTLP field ${name} has no protobuf encoding`)
    const [field, type] = known
    if (!Array.isArray(value) || type === packed) fields.push(type(field, value))
    else for (const each of value) fields.push(type(field, each))
  }
  return Buffer.concat(fields)
}

function message(schema: Schema): Encoder {
  return (field, value) => bytes(field, encode(schema, value as Json))
}

const anyValue = message({ stringValue: [1, string], intValue: [3, integer] })
const attribute = message({ key: [1, string], value: [2, anyValue] })
const resource = message({ attributes: [1, attribute] })
const scope = message({ name: [1, string] })

const exemplar = message({
  timeUnixNano: [2, fixed],
  asDouble: [3, real],
  filteredAttributes: [7, attribute],
})
const numberPoint = message({
  timeUnixNano: [3, fixed],
  asDouble: [4, real],
  exemplars: [5, exemplar],
  attributes: [7, attribute],
})
const buckets = message({ offset: [1, signed], bucketCounts: [2, packed] })
const histogramPoint = message({
  attributes: [1, attribute],
  startTimeUnixNano: [2, fixed],
  timeUnixNano: [3, fixed],
  count: [4, fixed],
  sum: [5, real],
  scale: [6, signed],
  zeroCount: [7, fixed],
  positive: [8, buckets],
  negative: [9, buckets],
  exemplars: [11, exemplar],
  min: [12, real],
  max: [13, real],
  zeroThreshold: [14, real],
})
const metric = message({
  name: [1, string],
  unit: [3, string],
  gauge: [5, message({ dataPoints: [1, numberPoint] })],
  exponentialHistogram: [
    10,
    message({ dataPoints: [1, histogramPoint], aggregationTemporality: [2, integer] }),
  ],
})
const scopeMetrics = message({ scope: [1, scope], metrics: [2, metric] })

const logRecord = message({
  timeUnixNano: [1, fixed],
  severityNumber: [2, integer],
  severityText: [3, string],
  body: [5, anyValue],
  attributes: [6, attribute],
  observedTimeUnixNano: [11, fixed],
  eventName: [12, string],
})
const scopeLogs = message({ scope: [1, scope], logRecords: [2, logRecord] })

const REQUESTS: Readonly<Record<Signal, Schema>> = {
  metrics: { resourceMetrics: [1, message({ resource: [1, resource], scopeMetrics: [2, scopeMetrics] })] },
  logs: { resourceLogs: [1, message({ resource: [1, resource], scopeLogs: [2, scopeLogs] })] },
}

export const toProtobuf = (signal: Signal, json: string): Buffer =>
  encode(REQUESTS[signal], JSON.parse(json) as Json)
