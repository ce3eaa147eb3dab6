/** Imports the histograms and media files that W&B's history rows refer to. */
import { realpathSync, statSync } from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { ASSET_BYTES_MAX } from '../artifact/limits.ts'
import { errnoOf, messageOf } from '../base/errors.ts'
import { readPlain } from '../base/files.ts'
import { csvLine } from '../record/csv.ts'
import { isTree, parseJson, type Tree } from './core-items.ts'
import { IMPORT_RECORD_BYTES_MAX } from './limits.ts'
import type { RunWriter } from './writer.ts'

/** Asset types by W&B's `_type`. Any other file is a plain asset. */
const TYPES: ReadonlyMap<unknown, string> = new Map([
  ['image-file', 'image'],
  ['audio-file', 'audio'],
  ['video-file', 'video'],
  ['html-file', 'html'],
  ['table-file', 'table'],
])

const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
const numbersOf = (value: unknown): number[] =>
  listOf(value).map((one) => (typeof one === 'number' ? one : NaN))

export class WandbMedia {
  readonly #writer: RunWriter
  /** The real directory of the `.wandb` file. */
  readonly #dir: string

  constructor(writer: RunWriter, runFile: string) {
    this.#writer = writer
    this.#dir = dirname(realpathSync(runFile))
  }

  /** `value` has a `_type`. */
  store(name: string, step: number, value: Tree): void {
    const type = value['_type']
    const list = listOf(value['audio'] ?? value['videos'] ?? value['html'])
    if (type === 'histogram') this.#histogram(name, step, value)
    else if (typeof value['path'] === 'string') this.#file(name, step, value)
    else if (type === 'images/separated' && Array.isArray(value['filenames'])) {
      value['filenames'].forEach((path: unknown, i) => {
        this.#file(`${name}/${i}`, step, { _type: 'image-file', path, caption: listOf(value['captions'])[i] })
      })
    } else if (list.length > 0) list.filter(isTree).forEach((one, i) => this.#file(`${name}/${i}`, step, one))
    else this.#writer.report.skip('unsupported media', name)
    if (value['masks'] ?? value['boxes'] ?? value['all_masks'] ?? value['all_boxes']) {
      this.#writer.report.skip('image masks and boxes', name)
    }
  }

  #histogram(name: string, step: number, { values, bins, packedBins }: Tree): void {
    const counts = numbersOf(values)
    const [min = NaN, size = NaN] = isTree(packedBins)
      ? numbersOf([packedBins['min'], packedBins['size']])
      : []
    const edges = Array.isArray(bins) ? numbersOf(bins) : [...counts, 0].map((_, i) => min + i * size)
    this.#writer.histogram(name, step, counts, edges)
  }

  #file(name: string, step: number, { _type, path, caption }: Tree): void {
    const type = TYPES.get(_type) ?? 'asset'
    const relative = typeof path === 'string' ? path.replaceAll('\\', '/') : ''
    let content: string | Buffer
    try {
      content = this.#locate(relative)
      if (type === 'table') content = csvOf(content)
    } catch (error) {
      const why = errnoOf(error) === 'ENOENT' ? 'it does not exist' : messageOf(error)
      this.#writer.report.skip('unreadable media files', name)
      return this.#writer.report.warn(`skipped the media file ${relative} of ${this.#dir}: ${why}`)
    }
    this.#writer.asset(name, type, step, content, caption)
  }

  /** Neither `..` nor a symbolic link may lead out of the run's directory. */
  #locate(relative: string): string {
    const inside = (path: string): string => {
      if (path.startsWith(join(this.#dir, sep))) return path
      throw new Error('it is outside the run directory')
    }
    const path = inside(realpathSync(inside(resolve(this.#dir, 'files', relative))))
    const stats = statSync(path)
    if (!stats.isFile()) throw new Error('it is not a regular file')
    if (stats.size > ASSET_BYTES_MAX) throw new Error(`it has more than ${ASSET_BYTES_MAX} bytes`)
    return path
  }
}

/** Tables are stored as CSV, like those of the drop-in. */
function csvOf(path: string): Buffer {
  const table = parseJson(readPlain(path, IMPORT_RECORD_BYTES_MAX).toString())
  if (!isTree(table)) throw new Error('it is not a table')
  const cellOf = (cell: unknown): unknown => (typeof cell === 'object' && cell ? JSON.stringify(cell) : cell)
  const rows = [table['columns'], ...listOf(table['data'])]
  return Buffer.from(rows.map((row) => csvLine(listOf(row).map(cellOf))).join(''))
}
