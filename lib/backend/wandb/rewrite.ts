import { bytes as bytesField } from '../core-proto.ts'
import type { Message } from '../core-proto-read.ts'
import { WANDB_SORT_BYTES } from './limits.ts'
import type { LogRecord } from './core-log.ts'
import { FILES, HISTORY, historyRecord, item, OUTPUT, STATS, WITHDRAWN } from './core-records.ts'
import {
  addValue, hasOnlyAutomatic, lineHead, newStep, STEP_AXIS, stepRecordOf, StepSync, type Step,
} from './core-step.ts'
import type { Newest } from './core-summary.ts'
import { itemsOf, parseMessage } from './live/core-read.ts'
import type { LogWriter } from './run-file.ts'

export interface Sorting {
  /** The x axis of each metric that has one. */
  axes?: ReadonlyMap<string, string>
  /** Steps that have only automatic metrics get no record. */
  isWandbScript?: boolean
}

export interface Sorted {
  newest: Map<string, Newest>
  /** The points of the steps that got no record. */
  downsampled: number
}

/** What is copied; all else is told anew when a run ends. */
const KEPT: readonly number[] = [FILES, STATS, OUTPUT]

/**
 * A run's history with one record per step, in the order of steps: as W&B's own package writes it, and what
 * its server wants, since it draws metrics over each other only where they are in one record. While a run
 * goes on, its metrics are known at different moments, so that a step has several records. Memory is
 * bounded, however long the run is.
 */
export async function rewriteHistory(
  read: (at: number) => AsyncIterable<LogRecord>, begin: number, out: LogWriter,
  { axes = new Map(), isWandbScript = false }: Sorting = {},
): Promise<Sorted> {
  const places: { step: number; at: number; bytes: number }[] = []
  const files = new Set<string>()
  for await (const { data, at, end } of read(begin)) {
    const record = parseMessage(data)
    const type = record.firstField
    if (type === HISTORY) places.push({ step: stepOf(record), at, bytes: end - at })
    if (!KEPT.includes(type)) continue
    const file = record.text(FILES)
    if (!files.has(file)) await out.add(bytesField(type, record.bytes(type)))
    if (file !== '') files.add(file)
  }
  places.sort((a, b) => a.step - b.step)
  const sorted: Sorted = { newest: new Map(), downsampled: 0 }
  const sync = new StepSync()
  for (const [name, axis] of axes) sync.define(name, axis)
  for (let from = 0; from < places.length;) {
    // As many steps as memory has room for; they are close to one another in the file, mostly.
    let [to, bytes, first, last] = [from, 0, Infinity, 0]
    for (; to < places.length; to++) {
      const { step, at, bytes: more } = places[to]!
      if (bytes > WANDB_SORT_BYTES && step !== places[to - 1]!.step) break
      bytes += more
      first = Math.min(first, at)
      last = Math.max(last, at)
    }
    const steps = await stepsOf(read(first), last, places[from]!.step, places[to - 1]!.step)
    for (const [, parts] of [...steps].sort(([a], [b]) => a - b)) {
      const step = joined(parts)
      if (!isWandbScript || !hasOnlyAutomatic(step)) await out.add(recordOf(step, sync, sorted.newest))
      else for (const { points } of step.values.values()) sorted.downsampled += points
    }
    from = to
  }
  return sorted
}

function joined(parts: readonly Buffer[]): Step {
  const records = parts.map((part) => stepRecordOf(itemsOf(parseMessage(part), 1)))
  const step = newStep(records[0]!)
  for (const { values } of records) for (const [name, value] of values) addValue(step, name, value)
  return step
}

/** Also notes its values in `newest`. */
function recordOf(held: Step, sync: StepSync, newest: Map<string, Newest>): Uint8Array {
  const { step, values } = held
  const line = lineHead(held, step)
  for (const [name, { json }] of values) if (json !== WITHDRAWN) line.set(name, json)
  for (const [name, json] of line) if (name !== STEP_AXIS) newest.set(name, { step, json })
  sync.complete(step, line)
  return historyRecord(step, Array.from(line, ([name, json]) => item(name, json)))
}

/** By step, the content of each history record that it has. */
async function stepsOf(
  records: AsyncIterable<LogRecord>, last: number, low: number, high: number,
): Promise<Map<number, Buffer[]>> {
  const steps = new Map<number, Buffer[]>()
  for await (const { data, at } of records) {
    if (at > last) break
    const record = parseMessage(data)
    if (record.firstField !== HISTORY) continue
    const step = stepOf(record)
    if (step < low || step > high) continue
    const parts = steps.get(step)
    if (parts === undefined) steps.set(step, [record.bytes(HISTORY)])
    else parts.push(record.bytes(HISTORY))
  }
  return steps
}

const stepOf = (record: Message): number => record.message(HISTORY).message(2).number(1)
