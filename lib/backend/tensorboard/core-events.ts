/**
 * Records of TensorBoard's event files (tensorflow/core: util/event.proto, summary.proto, and the record
 * format of lib/io). Pure.
 */
import { edgesOf, type Histogram } from '../../record/histogram.ts'
import type { Point, SeriesRow } from '../core-series.ts'
import { crc32c } from './core-crc32c.ts'
import { bytes, double, doubles, float, message, text, whole } from '../core-proto.ts'

/** As the format has it, since a crc of data that holds crcs is of little use. */
export function masked(data: Uint8Array, end = data.length): number {
  const crc = crc32c(data, end)
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
}

function record(...fields: readonly Uint8Array[]): Uint8Array {
  const data = Buffer.concat(fields)
  const out = Buffer.alloc(data.length + 16)
  out.writeBigUInt64LE(BigInt(data.length))
  out.writeUInt32LE(masked(out.subarray(0, 8)), 8)
  out.set(data, 12)
  out.writeUInt32LE(masked(data), 12 + data.length)
  return out
}

/** What each file begins with. `at`: ms since the epoch, here and below. */
export const versionRecord = (at: number): Uint8Array =>
  record(double(1, at / 1000), text(3, 'brain.Event:2'))

/** Each a value of a tag; TensorBoard keeps 32 bits of it, as of what PyTorch's own writer writes. */
export const scalarsRecord = (
  at: number, step: number, values: readonly (readonly [tag: string, value: number])[],
): Uint8Array => record(
  double(1, at / 1000), whole(2, step),
  message(5, Buffer.concat(values.map(([tag, value]) => message(1, text(1, tag), float(2, value))))))

/**
 * Makes every reader discard the values of the record's tags from its step on. TensorBoard's default data
 * server does that for any step that goes back. Its Python readers do it only in format 1, after an event
 * with a higher step. SessionLog.START would also discard other roles and metrics on another step axis.
 */
const replacing = (at: number, scalars: Uint8Array): Uint8Array => Buffer.concat([
  record(double(1, at / 1000), text(3, 'brain.Event:1')),
  record(double(1, at / 1000), whole(2, Number.MAX_SAFE_INTEGER), message(5)),
  scalars, versionRecord(at),
])

/** The record of a row. It is empty if it would discard later steps: the row then comes again with those. */
export function rowRecord(
  { at, row: { step }, replacement, amends, isBehind }: SeriesRow, points: readonly Point[],
): Uint8Array {
  if ((amends || isBehind) && replacement === undefined) return new Uint8Array()
  const scalars = scalarsRecord(at, step, points.map(([tag, value]) => [tag, Number(value)]))
  return replacement?.cuts === true ? replacing(at, scalars) : scalars
}

/** tensorflow/core/framework/summary.proto, HistogramProto: each count with the upper end of its bin. */
export function histogramRecord(at: number, step: number, tag: string, histogram: Histogram): Uint8Array {
  const { counts, min, max, sum, squares } = histogram
  const total = counts.reduce((all, count) => all + count, 0)
  const fields = [
    double(1, min ?? 0), double(2, max ?? 0), double(3, total), double(4, sum), double(5, squares),
    doubles(6, edgesOf(histogram).slice(1)), doubles(7, counts),
  ]
  return record(
    double(1, at / 1000), whole(2, step), message(5, message(1, text(1, tag), message(5, ...fields))))
}

/** `size`: width and height; null: not known. */
export function imageRecord(
  at: number, step: number, tag: string, encoded: Uint8Array, size: readonly [number, number] | null,
): Uint8Array {
  const [width, height] = size ?? [0, 0]
  const image = message(4, whole(1, height), whole(2, width), whole(3, 4), bytes(4, encoded))
  return record(double(1, at / 1000), whole(2, step), message(5, message(1, text(1, tag), image)))
}

/** On the Text page, which takes Markdown (plugins/text; tensor.proto: 7 is a text). */
export function textRecord(at: number, step: number, tag: string, markdown: string): Uint8Array {
  const tensor = message(8, whole(1, 7), message(2, message(2, whole(1, 1))), text(8, markdown))
  const metadata = message(9, message(1, text(1, 'text')), whole(4, 2))
  return record(
    double(1, at / 1000), whole(2, step), message(5, message(1, text(1, tag), tensor, metadata)))
}

export type Hparam = number | string | boolean

/** Parameters and end of a run, as the HParams page wants them (plugins/hparams/plugin_data.proto). */
export function hparamsRecords(
  hparams: ReadonlyMap<string, Hparam>, startedAt: number, ended: { at: number; isGood: boolean } | null,
): Uint8Array {
  const entries = [...hparams].map(([name, value]) => message(1, text(1, name), message(2, valueOf(value))))
  const start = message(3, Buffer.concat(entries), double(5, startedAt / 1000))
  const parts = [versionRecord(startedAt), session(startedAt, '_hparams_/session_start_info', start)]
  if (ended !== null) {
    const end = message(4, whole(1, ended.isGood ? 1 : 2), double(2, ended.at / 1000))
    parts.push(session(ended.at, '_hparams_/session_end_info', end))
  }
  return Buffer.concat(parts)
}

/** google.protobuf.Value */
function valueOf(value: Hparam): Uint8Array {
  if (typeof value === 'number') return double(2, value)
  return typeof value === 'string' ? text(3, value) : whole(4, Number(value))
}

const session = (at: number, tag: string, data: Uint8Array): Uint8Array => {
  const metadata = message(9, message(1, text(1, 'hparams'), message(2, data)))
  return record(double(1, at / 1000), message(5, message(1, text(1, tag), metadata)))
}
