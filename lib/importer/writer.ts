/** Writes imported data to a new ledger, as the records of one process with rank 0. */
import { createHash } from 'node:crypto'
import { extname } from 'node:path'
import { keep } from '../artifact/index.ts'
import { inodeOf } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { RECORD_BYTES_MAX } from '../journal/limits.ts'
import { openLedger, type EntryDraft, type Ledger } from '../ledger/index.ts'
import { LAYOUTS_MAX, NAMES_MAX } from '../logger/limits.ts'
import { cutText, plain, shrink } from '../logger/values/plain.ts'
import { isName, stepOf } from '../logger/values/values.ts'
import { newState } from '../query/reading.ts'
import { statusOf } from '../query/status/status.ts'
import { summarize } from '../query/summaries.ts'
import { FIRST_BYTES, kindOf } from '../record/file-kinds.ts'
import { asHistogram, histogramOfBins } from '../record/histogram.ts'
import { Kind, type Bodies, type Origin } from '../record/index.ts'
import { redactRecord } from '../record/redaction.ts'
import type { RunStatus } from '../record/run-status.ts'
import { secretsOf } from '../record/secret-names.ts'
import { withoutSecrets } from '../record/secrets.ts'
import type { SessionNote } from '../session/index.ts'
import { outcomeOf } from '../state/outcome.ts'
import type { NoteDraft, Notes } from '../state/types.ts'
import { BatchBuilder } from '../wire/index.ts'
import { Report, skippedText } from './core-report.ts'
import {
  IMPORT_BATCH_BYTES,
  IMPORT_BATCH_RECORDS,
  IMPORT_BATCH_VALUES,
  IMPORT_EDGE_MAX,
  IMPORT_ROW_NAMES_MAX,
} from './limits.ts'
import type { Source } from './types.ts'

/** The term of an imported ledger. An aggregator that opens the run raises it. */
export const IMPORT_TERM = 1

export interface Destination {
  run: string
  /** The directory that contains the runs. */
  parent: string
  /** Where the run is written, and where it will be moved when it is complete. */
  staging: string
  dir: string
}

export class RunWriter {
  readonly report = new Report()
  readonly ledger: Ledger
  readonly #destination: Destination
  readonly #source: Source
  readonly #state = newState()
  readonly #builder: BatchBuilder
  readonly #secrets = secretsOf(process.env)
  /** By the JSON of their names. */
  readonly #layouts = new Map<string, number>()
  readonly #singleLayouts = new Map<string, number>()
  readonly #single = new Float64Array(1)
  readonly #startedAt: number
  #seq = 0
  #points = 0
  #payloadBytes = 0
  /** The time of the next record, and the latest one so far, in ms since the epoch. */
  #time: number
  #latest: number

  constructor(destination: Destination, source: Source) {
    this.#destination = destination
    this.#source = source
    this.#startedAt = this.#time = this.#latest = startOf(source)
    this.#builder = new BatchBuilder(
      createHash('sha256').update(`import ${destination.run}`).digest('hex').slice(0, 32),
    )
    this.ledger = openLedger(ledgerPath(destination.staging))
  }

  begin(): void {
    const { run, parent } = this.#destination
    const [{ instance }, startedAt] = [this.#builder, this.#startedAt]
    this.ledger.fence(IMPORT_TERM)
    this.ledger.setMeta('run', run)
    this.ledger.setMeta('startedAt', `${startedAt}`)
    const process = { node: this.#source.host || 'unknown', bootId: '', pidns: 0, pid: 0, procStart: 0 }
    const rank = { role: 'worker', rank: 0, worldSize: 1, localRank: 0 } as const
    const origin: Origin = {
      instance,
      meeting: instance,
      run,
      ...rank,
      ...process,
      startedAt,
      dir: parent,
      cli: '',
    }
    this.#note('term', { term: IMPORT_TERM })
    this.#note('session', { ...this.#session(), state: 'live' })
    this.#commit(this.#state.join(origin, 1, startedAt))
    this.record('open', { source: 'import' })
  }

  /** Sets the wall time of the following records, in ms since the epoch. An invalid one is ignored. */
  at(time: number): void {
    if (!isTime(time)) return
    this.#time = Math.round(time)
    this.#latest = Math.max(this.#latest, this.#time)
  }

  record<K extends keyof Bodies>(kind: K, body: Bodies[K]): void {
    const bytes = redactRecord(Kind[kind], Buffer.from(JSON.stringify(body)), this.#secrets)
    if (kind !== 'layout' && bytes.length > RECORD_BYTES_MAX) {
      return this.report.skip(`records of more than ${RECORD_BYTES_MAX} bytes`, kind)
    }
    this.#builder.payload(++this.#seq, Kind[kind], this.#time, bytes)
    this.#payloadBytes += bytes.length
    this.#flushIfFull()
  }

  values(step: number, values: readonly (readonly [name: string, value: number])[]): void {
    const valid = values.filter(([name]) => this.#accepts(name, step))
    // Past the limit, only layouts of one name are added, as in the clients.
    const width = this.#layouts.size < LAYOUTS_MAX ? IMPORT_ROW_NAMES_MAX : 1
    for (let from = 0; from < valid.length; from += width) {
      const part = valid.slice(from, from + width)
      const layout = this.#layoutOf(part.map(([name]) => name))
      if (layout === null) {
        this.report.skip(`values beyond ${NAMES_MAX} metrics`, part[0]![0])
        continue
      }
      this.#addRow(
        layout,
        step,
        Float64Array.from(part, ([, value]) => value),
      )
    }
  }

  /** As `values` with one name. Event files have a record per value, so the usual case allocates nothing. */
  value(step: number, name: string, value: number): void {
    const layout = this.#singleLayouts.get(name)
    if (layout === undefined || stepOf(step) < 0) return this.values(step, [[name, value]])
    this.#single[0] = value
    this.#addRow(layout, step, this.#single)
  }

  #addRow(layout: number, step: number, row: Float64Array): void {
    this.#builder.values(++this.#seq, layout, step, NaN, this.#time, row, 0, row.length)
    this.#points += row.length
    this.#flushIfFull()
  }

  text(line: string, stream?: 'stdout' | 'stderr'): void {
    this.record('text', { ...cutText(line), stream })
  }

  /** `edges` has one more element than `counts`. `exact` replaces the sums estimated from the bins. */
  histogram(name: string, step: number, counts: number[], edges: number[], exact: object = {}): void {
    if (!this.#accepts(name, step)) return
    const isValid =
      edges.length === counts.length + 1 &&
      counts.every((count) => Number.isSafeInteger(count) && count >= 0) &&
      edges.every((edge, i) => Math.abs(edge) <= IMPORT_EDGE_MAX && edge >= (edges[i - 1] ?? edge))
    const estimate = isValid ? histogramOfBins(counts, edges) : null
    const histogram = asHistogram({ ...estimate, ...exact }) ?? asHistogram(estimate)
    if (histogram === null) this.report.skip('invalid histograms', name)
    else this.record('counts', { name, step, histogram })
  }

  /** `content`: the bytes, or a path. As in the clients, the asset's name ends with its file extension. */
  asset(key: string, type: string, step: number, content: Buffer | string, caption?: unknown): void {
    const extension = extensionOf(type, content)
    const name = key.toLowerCase().endsWith(extension) ? key : key + extension
    if (!this.#accepts(name, step)) return
    const metadata = typeof caption === 'string' ? { caption } : undefined
    this.record('asset', { name, type, step, metadata, ...keep(this.#destination.parent, content) })
  }

  /** Records hyperparameters, summary values or other facts, one by one so that each fits a record. */
  fields(kind: 'params' | 'summary' | 'others', fields: Iterable<readonly [string, unknown]>): void {
    const warn = (why: string): void => this.report.warn(`${why}; a placeholder was imported`)
    for (const [key, value] of fields) {
      const copy = plain({ [key]: value }, warn) as Record<string, unknown>
      shrink(copy, RECORD_BYTES_MAX / 2, warn)
      if (kind === 'params') this.record('params', { params: copy })
      else this.record('facts', { [kind]: copy })
    }
  }

  /** Ends the run and returns its status. `exit` is null if the source does not say how the run ended. */
  end(exit: number | null): RunStatus {
    const state = this.#state
    const at = (this.#time = this.#latest)
    this.#recordReport()
    const counts = { logged: this.#points, refused: 0 }
    if (exit !== null) this.record('end', { exit, ...counts })
    this.#flush()
    const departure = { exit, signal: null, cause: exit === null ? 'unknown' : 'end-record' } as const
    this.#note('ended', {
      instance: this.#builder.instance,
      seq: this.#seq,
      ...counts,
      lost: 0,
      departure,
      at,
    })
    this.#closeRows()
    if (state.summaries.stale.size > 0) this.#note('summary', resultOf(summarize(this.ledger, state)))
    const session = { ...this.#session(), status: outcomeOf(state).status, endedAt: at }
    this.#note('session', session)
    const { run, dir } = this.#destination
    const times = { startedAt: this.#startedAt, endedAt: at }
    const live = { agents: [], health: state.health(at), outboxes: [], denied: 0, fault: '' }
    const status = statusOf(state, { run, dir, term: IMPORT_TERM, session, ...times, ...live }, at)
    return { ...status, processes: [], ledger: { entries: state.pos, inode: inodeOf(this.ledger.path) } }
  }

  #recordReport(): void {
    this.#flush()
    const replaced = this.#state.books()[0]!.local.superseded
    if (replaced > 0) {
      this.report.warn(
        `${this.#source.path} logs some steps more than once; charts show the last value of each, and ` +
          `rankzero export --points also lists the ${replaced} earlier ones`,
      )
    }
    const { warnings, skipped } = this.report
    for (const text of warnings) {
      this.record('facts', { alert: { title: 'Import warning', text, level: 'warning', step: null } })
    }
    const facts: [string, unknown][] = [['import/source', this.#source.path]]
    if (warnings.length > 0) facts.push(['import/warnings', warnings])
    if (skipped.length > 0) facts.push(['import/skipped', skipped.map(skippedText)])
    this.fields('others', facts)
  }

  #session(): SessionNote {
    const { key, assignedProject: project = '', name } = this.#source
    const { run } = this.#destination
    const labels = {
      key: key || run,
      project: project || 'default',
      name: withoutSecrets(name, this.#secrets),
    }
    return { state: 'ended', ...labels, keyTerm: 0, explicit: key !== '', status: null, reason: null }
  }

  #accepts(name: string, step: number): boolean {
    const problem = stepOf(step) < 0 ? 'step' : isName(name) ? null : 'name'
    if (problem !== null) this.report.skip(`values with an invalid ${problem}`, name)
    return problem === null
  }

  #layoutOf(names: string[]): number | null {
    const key = JSON.stringify(names)
    const known = this.#layouts.get(key)
    if (known !== undefined) return known
    const id = this.#layouts.size + 1
    if (id > NAMES_MAX) return null
    this.#layouts.set(key, id)
    if (names.length === 1) this.#singleLayouts.set(names[0]!, id)
    this.record('layout', { id, names })
    return id
  }

  #flushIfFull(): void {
    const { count, points } = this.#builder
    const isFull = count >= IMPORT_BATCH_RECORDS || points >= IMPORT_BATCH_VALUES
    if (isFull || this.#payloadBytes >= IMPORT_BATCH_BYTES) this.#flush()
  }

  #flush(): void {
    const { instance, firstSeq, lastSeq, count } = this.#builder
    if (count === 0) return
    this.#commit([
      { type: 'batch', at: this.#latest, instance, firstSeq, lastSeq, data: this.#builder.finish() },
    ])
    this.#builder.reset(lastSeq + 1)
    this.#payloadBytes = 0
    this.#closeRows()
  }

  /** Only open rows keep their values in memory. */
  #closeRows(): void {
    for (let notes: NoteDraft[]; (notes = this.#state.drain(this.#latest)).length > 0;) this.#commit(notes)
  }

  #note<K extends keyof Notes>(kind: K, body: Notes[K]): void {
    this.#commit([{ type: 'note', kind, at: this.#latest, body }])
  }

  #commit(drafts: readonly EntryDraft[]): void {
    const first = this.ledger.append(drafts) - drafts.length + 1
    drafts.forEach((draft, i) => this.#state.apply({ ...draft, pos: first + i }))
  }
}

/** Run IDs have four digits for the year. */
export const isTime = (time: number): boolean => time > 0 && time < Date.UTC(10_000, 0)

export const startOf = ({ files }: Source): number =>
  Math.round(files.reduce((first, { startedAt }) => Math.min(first, startedAt), Infinity))

function extensionOf(type: string, content: Buffer | string): string {
  if (typeof content === 'string') return extname(content).toLowerCase()
  if (type === 'table') return '.csv'
  return kindOf(content.toString('latin1', 0, FIRST_BYTES), type === 'audio' ? type : '')?.extension ?? ''
}

function resultOf<T>(steps: Generator<unknown, T>): T {
  for (;;) {
    const { done, value } = steps.next()
    if (done === true) return value
  }
}
