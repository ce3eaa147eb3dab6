/** Imports TensorBoard event files (tensorboard/compat/proto: event.proto and summary.proto). */
import type { Message } from '../backend/core-proto-read.ts'
import { EVENT, SUMMARY_VALUE, VALUE } from './core-event-fields.ts'
import { numbersOf, stringsOf } from './core-tensor.ts'
import { IMPORT_ROW_NAMES_MAX } from './limits.ts'
import { readFile } from './records.ts'
import { nameOf, Restarts } from './restarts.ts'
import type { Source, SourceFile } from './types.ts'
import type { RunWriter } from './writer.ts'

const HISTOGRAM = { min: 1, max: 2, sum: 4, squares: 5, limits: 6, counts: 7 } as const
/** Of Summary.Image and Summary.Audio. */
const ENCODED = 4
const HPARAMS = { start: 3, end: 4, failure: 2 } as const
const UNSUPPORTED_EVENTS = [
  [4, 'graphs'],
  [6, 'log messages'],
  [8, 'run metadata'],
  [9, 'graphs'],
] as const

/** Returns the exit status. */
export function importEvents({ files }: Source, writer: RunWriter): number {
  const importer = new EventImporter(writer, new Restarts(files))
  for (const file of files)
    readFile('tensorboard', file, writer.report, (event) => importer.event(event, file))
  importer.flushRow()
  return importer.hasFailed ? 1 : 0
}

class EventImporter {
  hasFailed = false
  readonly #writer: RunWriter
  readonly #restarts: Restarts
  /** By tag. Writers may omit the metadata from all but the first value of a tag. */
  readonly #plugins = new Map<string, string>()
  #time = NaN
  /** Consecutive scalars of one step, with the time of the first. */
  #row: { step: number; time: number; values: Map<string, number> } | null = null

  constructor(writer: RunWriter, restarts: Restarts) {
    this.#writer = writer
    this.#restarts = restarts
  }

  event(event: Message, file: SourceFile): void {
    const writer = this.#writer
    this.#restarts.passEvent(event, file)
    this.#time = event.number(EVENT.wallTime) * 1000
    writer.at(this.#time)
    for (const [field, what] of UNSUPPORTED_EVENTS) if (event.has(field)) writer.report.skip(what)
    const step = event.number(EVENT.step)
    for (const value of event.message(EVENT.summary).messages(SUMMARY_VALUE)) {
      const tag = value.text(VALUE.tag)
      const isAbandoned = this.#restarts.passValue(tag, step, file)
      const pluginData = value.has(VALUE.metadata) ? value.message(VALUE.metadata).message(1) : null
      if (pluginData?.has(1) === true && !this.#plugins.has(tag)) this.#plugins.set(tag, pluginData.text(1))
      const plugin = this.#plugins.get(tag) ?? ''
      if (plugin === 'hparams' && pluginData !== null) this.#hparams(pluginData.message(2))
      else if (isAbandoned) writer.report.skip('values purged by a restart', tag)
      else if (!this.#scalar(tag, step, value, plugin, file) && !this.#other(tag, step, value, plugin)) {
        writer.report.skip(plugin === '' ? 'tensors' : `${plugin} summaries`, tag)
      }
    }
  }

  #scalar(tag: string, step: number, value: Message, plugin: string, file: SourceFile): boolean {
    const fromTensor = (): number[] => (plugin === 'scalars' ? numbersOf(value.message(VALUE.tensor)) : [])
    const numbers = value.has(VALUE.simple) ? [value.number(VALUE.simple)] : fromTensor()
    if (numbers.length !== 1) return false
    const name = nameOf(tag, file)
    if (file.isHparams === true) this.#writer.fields('summary', [[name, numbers[0]]])
    // A metric that has records of its own costs tens of kilobytes of state.
    else if (this.#restarts.tagCount > IMPORT_ROW_NAMES_MAX) this.#addToRow(step, name, numbers[0]!)
    else this.#writer.value(step, name, numbers[0]!)
    return true
  }

  #addToRow(step: number, name: string, value: number): void {
    if (this.#row?.step !== step || this.#row.values.has(name)) this.flushRow()
    this.#row ??= { step, time: this.#time, values: new Map() }
    if (this.#row.values.set(name, value).size === IMPORT_ROW_NAMES_MAX) this.flushRow()
  }

  flushRow(): void {
    if (this.#row === null) return
    this.#writer.at(this.#row.time)
    this.#writer.values(this.#row.step, [...this.#row.values])
    this.#writer.at(this.#time)
    this.#row = null
  }

  /** False if the value is of an unsupported kind. */
  #other(tag: string, step: number, value: Message, plugin: string): boolean {
    const tensor = value.message(VALUE.tensor)
    const strings = stringsOf(tensor)
    if (value.has(VALUE.histogram)) this.#histogram(tag, step, value.message(VALUE.histogram))
    else if (value.has(VALUE.image))
      this.#media(tag, 'image', step, [value.message(VALUE.image).bytes(ENCODED)])
    else if (value.has(VALUE.audio))
      this.#media(tag, 'audio', step, [value.message(VALUE.audio).bytes(ENCODED)])
    // The first two strings are the width and the height.
    else if (plugin === 'images') this.#media(tag, 'image', step, strings.slice(2))
    // Each clip is followed by its label.
    else if (plugin === 'audio')
      this.#media(
        tag,
        'audio',
        step,
        strings.filter((_, i) => i % 2 === 0),
      )
    else if (plugin === 'histograms') this.#buckets(tag, step, numbersOf(tensor))
    else if (plugin === 'text') this.#texts(tag.replace(/\/text_summary$/, ''), strings)
    else return false
    return true
  }

  #texts(tag: string, texts: readonly Buffer[]): void {
    for (const text of texts) this.#writer.text(`${tag}: ${text.toString()}`)
  }

  #media(tag: string, type: string, step: number, contents: readonly Buffer[]): void {
    contents.forEach((content, i) => {
      this.#writer.asset(contents.length === 1 ? tag : `${tag}/${i}`, type, step, content)
    })
  }

  /** Each bucket has only its upper limit, and the outer ones may lie far beyond the values. */
  #histogram(tag: string, step: number, histogram: Message): void {
    const [min, max] = [histogram.number(HISTOGRAM.min), histogram.number(HISTOGRAM.max)]
    const limits = histogram.numbers(HISTOGRAM.limits, 'double')
    const edges = [min, ...limits.map((limit) => Math.min(max, Math.max(min, limit)))]
    const sums = { sum: histogram.number(HISTOGRAM.sum), squares: histogram.number(HISTOGRAM.squares) }
    this.#writer.histogram(tag, step, histogram.numbers(HISTOGRAM.counts, 'double'), edges, sums)
  }

  /** Rows of left edge, right edge and count. */
  #buckets(tag: string, step: number, rows: readonly number[]): void {
    const column = (index: number): number[] => rows.filter((_, i) => i % 3 === index)
    this.#writer.histogram(tag, step, column(2), [rows[0] ?? 0, ...column(1)])
  }

  /** tensorboard/plugins/hparams/plugin_data.proto */
  #hparams(data: Message): void {
    const entries = [...data.message(HPARAMS.start).messages(1)]
    this.#writer.fields(
      'params',
      entries.map((entry) => [entry.text(1), hparamOf(entry.message(2))]),
    )
    if (data.has(HPARAMS.end)) this.hasFailed = data.message(HPARAMS.end).number(1) === HPARAMS.failure
  }
}

/** google.protobuf.Value. TensorBoard's writers accept only numbers, strings and booleans. */
function hparamOf(value: Message): number | string | boolean | null {
  if (value.has(2)) return value.number(2)
  if (value.has(3)) return value.text(3)
  return value.has(4) ? value.number(4) !== 0 : null
}
