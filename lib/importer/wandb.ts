/** Imports `.wandb` files (wandb/proto/wandb_internal.proto). */
import { CONFIG, EXIT, FILES, HISTORY, OUTPUT, RUN, STATS, SUMMARY } from '../backend/wandb/core-records.ts'
import { isName } from '../logger/values/values.ts'
import { Lines } from '../record/lines.ts'
import { isTree, newTree, numberOf, pathOf, setPath, valueOf, type Tree } from './core-items.ts'
import type { Message } from '../backend/core-proto-read.ts'
import { IMPORT_DEPTH_MAX } from './limits.ts'
import { readFile } from './records.ts'
import type { Source, SourceFile } from './types.ts'
import { WandbMedia } from './wandb-media.ts'
import type { RunWriter } from './writer.ts'

const RECORD = {
  outputLine: 4,
  artifact: 8,
  tensorboard: 9,
  alert: 10,
  metric: 12,
  outputLogger: 27,
} as const
export const RUN_RECORD = {
  id: 1,
  entity: 2,
  project: 3,
  config: 4,
  group: 6,
  jobType: 7,
  name: 8,
  notes: 9,
  tags: 10,
  host: 13,
  startTime: 17,
  branchPoint: 23,
} as const
const METRIC = { name: 1, glob: 2, stepMetric: 4, summary: 7, goal: 8 } as const
/** Of ConfigRecord and SummaryRecord. */
const [UPDATE, REMOVE] = [1, 2]
/** Marks a summary item that repeats the metric's last value. */
const FROM_HISTORY = 3
const INTERNAL_KEYS = new Set(['_step', '_timestamp', '_runtime', '_wandb'])
const AGGREGATES = new Set(['min', 'max', 'mean', 'best', 'first', 'last'])
const LEVELS: Readonly<Record<string, string>> = { WARN: 'warning', ERROR: 'error' }

/** A google.protobuf.Timestamp, in ms since the epoch. */
export const timeOf = (timestamp: Message): number => timestamp.number(1) * 1000 + timestamp.number(2) / 1e6

/** Returns the exit status of the last file, or null if it has none. */
export function importWandb({ files }: Source, writer: RunWriter): number | null {
  const run: RunFacts = {
    config: newTree(),
    summary: newTree(),
    tags: [],
    lastStep: -1,
    aggregated: new Set(),
  }
  let exit: number | null = null
  for (const file of files) exit = new FileImporter(writer, run, file).read()
  const publicOf = (tree: Tree): [string, unknown][] =>
    Object.entries(tree).filter(([key]) => !INTERNAL_KEYS.has(key))
  writer.fields('params', publicOf(run.config))
  writer.fields('summary', publicOf(run.summary))
  writer.record('facts', { tags: run.tags })
  return exit
}

/** What the files of one run share. */
interface RunFacts {
  /** These three are recorded at the end, because W&B can remove keys and tags, and a run cannot. */
  config: Tree
  summary: Tree
  tags: string[]
  lastStep: number
  /** The names and patterns that `define_metric` gave a summary. */
  aggregated: Set<string>
}

class FileImporter {
  readonly #writer: RunWriter
  readonly #run: RunFacts
  readonly #file: SourceFile
  readonly #media: WandbMedia
  readonly #console = { stdout: new Lines(), stderr: new Lines() }
  #exit: number | null = null
  /** Added to each step; null before the first history row. */
  #offset: number | null = null

  constructor(writer: RunWriter, run: RunFacts, file: SourceFile) {
    this.#writer = writer
    this.#run = run
    this.#file = file
    this.#media = new WandbMedia(writer, file.path)
  }

  read(): number | null {
    this.#writer.at(this.#file.startedAt)
    readFile('wandb', this.#file, this.#writer.report, (record) => this.#record(record))
    for (const stream of ['stdout', 'stderr'] as const) {
      for (const line of this.#console[stream].flush()) this.#writer.text(line, stream)
    }
    return this.#exit
  }

  #record(record: Message): void {
    const { report } = this.#writer
    if (record.has(HISTORY)) this.#history(record.message(HISTORY))
    else if (record.has(SUMMARY)) this.#summary(record.message(SUMMARY))
    else if (record.has(CONFIG)) this.#config(record.message(CONFIG))
    else if (record.has(RUN)) this.#runRecord(record.message(RUN))
    else if (record.has(RECORD.metric)) this.#metric(record.message(RECORD.metric))
    else if (record.has(OUTPUT)) this.#output(record.message(OUTPUT))
    else if (record.has(RECORD.outputLine)) this.#output(record.message(RECORD.outputLine))
    else if (record.has(RECORD.outputLogger)) this.#writer.text(record.message(RECORD.outputLogger).text(1))
    else if (record.has(RECORD.alert)) this.#alert(record.message(RECORD.alert))
    else if (record.has(EXIT)) this.#exited(record.message(EXIT))
    else if (record.has(STATS)) report.skip('system metric samples')
    else if (record.has(RECORD.artifact)) report.skip('artifacts', record.message(RECORD.artifact).text(5))
    else if (record.has(RECORD.tensorboard)) {
      report.skip('linked TensorBoard directories', record.message(RECORD.tensorboard).text(1))
    } else if (record.has(FILES)) {
      for (const file of record.message(FILES).messages(1)) {
        if (!/^media[/\\]/.test(file.text(1))) report.skip('saved files', file.text(1))
      }
    }
  }

  #history(history: Message): void {
    const row = newTree()
    for (const item of history.messages(1)) setPath(row, pathOf(item), valueOf(item, true))
    this.#writer.at((numberOf(row['_timestamp']) ?? NaN) * 1000)
    const logged = numberOf(row['_step']) ?? (history.has(2) ? history.message(2).number(1) : undefined)
    // In shared mode, the server numbers the rows.
    const step =
      logged === undefined ? this.#run.lastStep + 1 : logged + (this.#offset ??= this.#offsetOf(logged))
    if (Number.isSafeInteger(step)) this.#run.lastStep = Math.max(this.#run.lastStep, step)
    const values = new Map<string, number>()
    // The order of items varies between rows, and each order would be another layout.
    for (const key of Object.keys(row).sort()) {
      if (INTERNAL_KEYS.has(key)) continue
      this.#value([key], row[key], step, values)
      if (isTree(row[key])) continue
      // As in W&B, a logged value replaces an assigned one. The run derives the last values of metrics.
      setPath(
        this.#run.summary,
        [key],
        numberOf(row[key]) === undefined ? (row[key] ?? undefined) : undefined,
      )
    }
    this.#writer.values(step, [...values])
  }

  /** Offline, a resumed run counts from 0 again. Older versions of wandb do not mark it as resumed. */
  #offsetOf(firstStep: number): number {
    const { lastStep } = this.#run
    if (firstStep !== 0 || lastStep < 0) return 0
    const offset = lastStep + 1
    this.#writer.report.warn(
      `${this.#file.path} resumes the run at step 0; its steps were increased by ${offset}`,
    )
    return offset
  }

  #value(path: readonly string[], value: unknown, step: number, values: Map<string, number>): void {
    const [name, number] = [path.join('.'), numberOf(value)]
    const { report } = this.#writer
    if (number !== undefined && values.has(name)) report.skip('values with a duplicate name', name)
    else if (number !== undefined) values.set(name, number)
    else if (typeof value === 'string') this.#writer.text(`${name}: ${value}`)
    else if (!isTree(value) || path.length > IMPORT_DEPTH_MAX) report.skip('non-numeric values', name)
    else if (typeof value['_type'] === 'string') this.#media.store(name, step, value)
    else for (const key of Object.keys(value).sort()) this.#value([...path, key], value[key], step, values)
  }

  /** W&B stores a metric's `define_metric` summaries as one object; the drop-in as `<name>.<kind>`. */
  #aggregate(path: readonly string[], value: unknown): boolean {
    const summaries = isTree(value) ? Object.entries(value) : []
    const dotted = path.join('.')
    const matches = (glob: string): boolean =>
      glob.endsWith('*') ? dotted.startsWith(glob.slice(0, -1)) : dotted === glob
    const isAggregate = summaries.length > 0 && summaries.every(([kind]) => AGGREGATES.has(kind))
    if (!isAggregate || ![...this.#run.aggregated].some(matches)) return false
    for (const [kind, one] of summaries) this.#run.summary[`${dotted}.${kind}`] = one
    return true
  }

  #config(record: Message, tree = this.#run.config): void {
    for (const item of record.messages(UPDATE)) {
      if (item.number(FROM_HISTORY) !== 0) continue
      const [path, value] = [pathOf(item), valueOf(item)]
      if (tree !== this.#run.summary || !this.#aggregate(path, value)) setPath(tree, path, value)
    }
    for (const item of record.messages(REMOVE)) setPath(tree, pathOf(item), undefined)
  }

  #summary(record: Message): void {
    const { summary, lastStep } = this.#run
    this.#config(record, summary)
    for (const item of record.messages(UPDATE)) {
      const [key = ''] = pathOf(item)
      const value = summary[key]
      if (!isTree(value) || typeof value['_type'] !== 'string') continue
      this.#media.store(key, Math.max(0, lastStep), value)
      setPath(summary, [key], undefined)
    }
  }

  #runRecord(run: Message): void {
    this.#config(run.message(RUN_RECORD.config))
    if (run.has(RUN_RECORD.tags)) this.#run.tags = run.texts(RUN_RECORD.tags)
    const [name, group, notes, jobType] = (['name', 'group', 'notes', 'jobType'] as const).map(
      (field) => run.text(RUN_RECORD[field]) || undefined,
    )
    this.#writer.record('facts', { name, group, notes, others: { job_type: jobType } })
    const parent = run.message(RUN_RECORD.branchPoint).text(1)
    if (parent !== '') this.#writer.report.skip('fork and rewind points', parent)
  }

  #metric(record: Message): void {
    const metric = record.text(METRIC.name) || record.text(METRIC.glob)
    const summary = record.message(METRIC.summary)
    if (record.has(METRIC.summary)) this.#run.aggregated.add(metric)
    const [hasMin, hasMax] = [summary.number(1) !== 0, summary.number(2) !== 0]
    const bySummary = hasMin ? 'min' : hasMax ? 'max' : undefined
    const best = ([undefined, 'min', 'max'] as const)[record.number(METRIC.goal)] ?? bySummary
    const stepMetric = record.text(METRIC.stepMetric) || undefined
    if (!isName(metric) || (best ?? stepMetric) === undefined) return
    this.#writer.record('define', { metric, best, stepMetric })
  }

  #output(record: Message): void {
    const stream = record.number(1) === 0 ? 'stderr' : 'stdout'
    const time = timeOf(record.message(2))
    this.#writer.at(time)
    for (const line of this.#console[stream].push(record.text(3), time)) this.#writer.text(line, stream)
  }

  #alert(record: Message): void {
    const level = Object.hasOwn(LEVELS, record.text(3)) ? LEVELS[record.text(3)]! : 'info'
    this.#writer.record('facts', {
      alert: { title: record.text(1), text: record.text(2), level, step: null },
    })
  }

  #exited(record: Message): void {
    this.#exit = record.number(1)
    const [seconds, ms] = [record.number(2), record.number(4)]
    if (seconds > 0 || ms > 0) this.#writer.at(this.#file.startedAt + (ms || seconds * 1000))
  }
}
