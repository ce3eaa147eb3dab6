/** The data of a generated run in a plain Parquet file and in TensorBoard event files, and their readers. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { benchPath, PYTHONS } from '../kit.js'
import { readRows } from './operations.js'
import { checkClose, fillValues, lossAt, METRIC, metricNames, STEP_MS } from './values.js'
import { until } from './workspace.js'

const python = PYTHONS.long
/** Each request costs TensorBoard CPU, so it is asked rarely. */
const TENSORBOARD_POLL_MS = 500
const EVENT_BYTES_MAX = 80

/** Writes the first `metrics` metrics to Parquet. Returns operations that read the loss from that file. */
export async function parquetReaders(space, run, metrics) {
  const { ranks, steps } = run
  const records = new Float32Array(steps * ranks * metrics)
  const record = new Float64Array(metrics)
  for (let i = 0; i < steps * ranks; i++) {
    records.set(fillValues(record, ranks, i % ranks, Math.floor(i / ranks)), i * metrics)
  }
  const dir = space.newDirectory()
  const [raw, path] = [join(dir, 'records'), join(dir, 'points.parquet')]
  writeFileSync(raw, records)
  await space.measure([
    python,
    benchPath('long/write_parquet.py'),
    raw,
    path,
    String(ranks),
    ...metricNames(metrics),
  ])
  const readWith = (reader) => () => readRows(space, run, { reader, python, path })
  return { pyarrow: readWith('pyarrow'), DuckDB: readWith('duckdb') }
}

const CRC32C = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0)
  return crc
})

/** The masked CRC-32C of the TFRecord format. */
function maskedCrc(bytes, start, end) {
  let crc = -1
  for (let i = start; i < end; i++) crc = CRC32C[(crc ^ bytes[i]) & 255] ^ (crc >>> 8)
  return (((~crc >>> 15) | (~crc << 17)) + 0xa282ead8) >>> 0
}

/** Writes the record of `add_scalar(tag, value, step)` at `start`, and returns its end. */
function writeEvent(bytes, start, { seconds, step, tag, value }) {
  const body = start + 12
  let at = bytes.writeDoubleLE(seconds, bytes.writeUInt8(0x09, body))
  bytes[at++] = 0x10
  let rest = step
  for (; rest > 127; rest >>>= 7) bytes[at++] = (rest & 127) | 128
  bytes[at++] = rest
  // Event.summary, Summary.value and Value.tag, each with its length; then Value.simple_value.
  bytes.set([0x2a, tag.length + 9, 0x0a, tag.length + 7, 0x0a, tag.length], at)
  bytes.set(tag, at + 6)
  at = bytes.writeFloatLE(value, bytes.writeUInt8(0x15, at + 6 + tag.length))
  bytes.writeUInt32LE(at - body, start)
  bytes.writeUInt32LE(maskedCrc(bytes, start, start + 8), start + 8)
  return bytes.writeUInt32LE(maskedCrc(bytes, body, at), at)
}

/** One directory per rank and one event per value, as SummaryWriter would take twenty minutes to write. */
function writeEventFiles(logdir, { ranks, metrics, steps, startedAt }) {
  const tags = metricNames(metrics).map((name) => Buffer.from(name))
  const values = new Float64Array(metrics)
  for (let rank = 0; rank < ranks; rank++) {
    const bytes = Buffer.alloc(steps * metrics * EVENT_BYTES_MAX)
    let end = 0
    for (let step = 0; step < steps; step++) {
      const seconds = (startedAt + step * STEP_MS) / 1000
      fillValues(values, ranks, rank, step)
      for (let i = 0; i < metrics; i++) {
        end = writeEvent(bytes, end, { seconds, step, tag: tags[i], value: values[i] })
      }
    }
    mkdirSync(join(logdir, `rank-${rank}`))
    writeFileSync(join(logdir, `rank-${rank}`, 'events.out.tfevents.0.bench'), bytes.subarray(0, end))
  }
}

/** Starts TensorBoard with its defaults, and waits until the loss curve of every rank has the last step. */
export function tensorBoardChart(space, run) {
  const logdir = space.newDirectory()
  writeEventFiles(logdir, run)
  const command = [python, '-m', 'tensorboard.main', '--logdir', logdir, '--port', '0', '--host', 'localhost']
  return space.measureServer(command, async (url) => {
    for (let rank = 0; rank < run.ranks; rank++) {
      const address = new URL(`data/plugin/scalars/scalars?run=rank-${rank}&tag=${METRIC}`, url)
      const curve = await until(
        "TensorBoard's chart",
        async () => {
          const response = await fetch(address)
          const points = response.ok ? await response.json() : []
          return points.at(-1)?.[1] === run.steps - 1 && points
        },
        TENSORBOARD_POLL_MS,
      )
      for (const [, step, value] of curve) {
        checkClose(`TensorBoard's loss at step ${step}`, value, lossAt(run.ranks, rank, step))
      }
    }
  })
}
