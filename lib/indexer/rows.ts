/**
 * Writes rows/*.parquet: the merged rows, for SQL engines.
 *
 * A pass computes the rows of the steps that changed, and rewrites the files that have older rows of those
 * steps. New rows join the last file until it is full.
 */
import { present, valueAt } from '../base/assert.ts'
import type { ByteRange, DerivedFile, SectionKey } from '../derived/index.ts'
import { decodeRows, encodeRows, ROW_AT, ROW_STRIDE, rowIndexOf } from '../derived/row-files.ts'
import { changesSince, marksOf, type Marks } from '../query/charts/changes.ts'
import { covering, overlaps, union, type StepRange } from '../query/core-ranges.ts'
import { historyIn, type History } from '../query/history.ts'
import type { Family } from '../state/model.ts'
import { ROW_FILE_ROWS, ROW_FILE_SCALE_MAX, ROW_RANGES_MAX } from './limits.ts'
import type { Part, Pass } from './part.ts'
import { passScaleOf } from './pass-size.ts'
import { computeRows } from './row-values.ts'

interface RowFile extends DerivedFile {
  number: number
  rows: number
  /** They cover the steps of all its metrics. */
  steps: StepRange[]
  index: ByteRange
}

interface RowFiles {
  /** By number. There is at least one, since readers fail on a glob that matches nothing. */
  files: RowFile[]
  /** How many metrics the run had. */
  metrics: number
  /** The `Marks` at the end of the pass, as JSON. */
  marks: DerivedFile
}

export const ROWS: SectionKey<RowFiles> = { name: 'rows', version: 2 }

/** @param fileRows See `ROW_FILE_ROWS`. Tests use small files. */
export const rowsPart = (fileRows = ROW_FILE_ROWS): Part<RowFiles> => ({
  key: ROWS,
  begin: (pass, previous) => ({ finish: () => update(pass, previous, fileRows) }),
})

/** The changed steps, by metric ID. */
type Changes = readonly (readonly StepRange[])[]

const changesOf = (changes: Changes, id: number): readonly StepRange[] =>
  present(changes[id], 'a stored row is of a metric of its run')

function update(pass: Pass, previous: RowFiles | null, fileRows: number): RowFiles {
  const history = historyIn(pass.state)
  const { list, families } = history.metrics
  const marks = previous && (JSON.parse(Buffer.from(pass.read(previous.marks)).toString()) as Marks)
  const changes = changesSince(pass.ledger, marks, history)
  const changed = new Map([...families].map((family) => [family, covering(changes(family), ROW_RANGES_MAX)]))
  const isKnown = ({ metrics }: Family): boolean => metrics.some(({ id }) => id < (previous?.metrics ?? 0))
  const outdated = union([...changed].flatMap(([family, ranges]) => (isKnown(family) ? ranges : [])))
  const byMetric = list.map(({ family }) => present(changed.get(family), 'a metric has a family'))
  const [old, hasNew] = [previous?.files ?? [], byMetric.some((ranges) => ranges.length > 0)]
  const scale = Math.min(passScaleOf(pass.state), ROW_FILE_SCALE_MAX)
  const out = new RowWriter(pass, history, fileRows * scale, (old.at(-1)?.number ?? 0) + 1)
  const kept = old.filter((file) => {
    const mayGrow = hasNew && file === old.at(-1) && !out.isLarge(file.rows)
    if (!mayGrow && !file.steps.some((steps) => overlaps(outdated, steps))) return true
    const data = pass.read(file)
    const index = rowIndexOf(data, file.index)
    const isOutdated = index.blocks.some(([id, , first, last]) =>
      overlaps(changesOf(byMetric, id), [first, last]),
    )
    if (mayGrow || isOutdated) out.reopen(file, decodeRows(data, index), byMetric)
    return !mayGrow && !isOutdated
  })
  computeRows(pass, history, changed, (row) => out.add(row, 0))
  const files = [...kept, ...out.finish(kept.length === 0)].sort((a, b) => a.number - b.number)
  const json = Buffer.from(JSON.stringify(marksOf(history)))
  return { files, metrics: list.length, marks: pass.write(`derived/rows-${history.pos}.json`, json) }
}

class RowWriter {
  readonly #pass: Pass
  readonly #history: History
  readonly #room: number
  readonly #files: RowFile[] = []
  /** Of files that are being replaced. A file that keeps its name is replaced atomically. */
  readonly #freeNumbers: number[] = []
  #nextNumber: number
  #rows = new Float64Array(ROW_STRIDE)
  #used = 0

  constructor(pass: Pass, history: History, room: number, nextNumber: number) {
    this.#pass = pass
    this.#history = history
    this.#room = room
    this.#nextNumber = nextNumber
  }

  isLarge(rows: number): boolean {
    return rows >= this.#room / 2
  }

  /** Takes the rows of an old file, except those in the changed steps of each metric. */
  reopen({ number }: RowFile, rows: Float64Array, changed: Changes): void {
    this.#freeNumbers.push(number)
    const step: [number, number] = [0, 0]
    for (let at = 0; at < rows.length; at += ROW_STRIDE) {
      step[0] = step[1] = valueAt(rows, at + ROW_AT.step)
      if (!overlaps(changesOf(changed, valueAt(rows, at + ROW_AT.metric)), step)) this.add(rows, at)
    }
    // With new rows in it, the next pass would have to rewrite it again.
    if (this.isLarge(this.#used / ROW_STRIDE)) this.#flush()
  }

  /** Copies the row that starts at `at`. */
  add(rows: Float64Array, at: number): void {
    if (this.#used === this.#rows.length) {
      const full = this.#rows
      this.#rows = new Float64Array(Math.min(4 * full.length, this.#room * ROW_STRIDE))
      this.#rows.set(full)
    }
    for (let i = 0; i < ROW_STRIDE; i++) this.#rows[this.#used++] = valueAt(rows, at + i)
    if (this.#used === this.#room * ROW_STRIDE) this.#flush()
  }

  finish(needsFile: boolean): RowFile[] {
    if (this.#used > 0 || (needsFile && this.#files.length === 0)) this.#flush()
    return this.#files
  }

  #flush(): void {
    const [pass, rows] = [this.#pass, this.#rows.subarray(0, this.#used)]
    const number = this.#freeNumbers.shift() ?? this.#nextNumber++
    const run = pass.ledger.meta()['run'] ?? ''
    const { data, index, blocks } = encodeRows(run, rows, this.#history.metrics.list)
    const file = pass.write(`rows/${String(number).padStart(12, '0')}.parquet`, data)
    const steps = covering(
      blocks.map(([, , first, last]) => [first, last]),
      ROW_RANGES_MAX,
    )
    this.#files.push({ ...file, number, rows: rows.length / ROW_STRIDE, steps, index })
    this.#used = 0
  }
}
