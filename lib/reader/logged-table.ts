/** Finds and reads a logged table. Both readers use it, Python's through `rankzero columns`. */
import { dirname, extname, join } from 'node:path'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { readPlain } from '../base/files.ts'
import { printable } from '../base/printable.ts'
import { sourceOfRun } from '../ledger/source.ts'
import { openToRead } from '../query/index.ts'
import { assetLogs, type LoggedAsset } from '../query/streams/asset-reader.ts'
import { nearest } from '../record/nearest.ts'
import { encodingOf, parseTable, typedColumns, type TypedColumn } from './core-csv-table.ts'
import { numberOf } from './core-filter-fields.ts'
import { TABLE_READ_BYTES_MAX } from './limits.ts'

/** A cell of a logged table. Null is empty. A column with an integer beyond 2^53 has bigints. */
export type TableCell = string | number | bigint | null

/** A table that `RunReader.table()` has read. Iteration yields one object per row. */
export interface LoggedTable extends Iterable<Record<string, TableCell>> {
  /** The names of the columns, in order. */
  readonly names: readonly string[]
  /** Returns the cells of each column by its name. */
  columns(): Record<string, TableCell[]>
}

const EXTENSION = /\.[ct]sv$/i

export function readTable(
  dir: string,
  name: string,
  step: number | null,
  warn: (message: string) => void,
): TypedColumn[] {
  if (step !== null && !Number.isSafeInteger(step)) {
    throw new RankzeroError('USAGE', 'the step of a table must be an integer', 'omit it to get the newest')
  }
  const ledger = openToRead(dir)
  let logs: LoggedAsset[]
  try {
    logs = logsOf(
      assetLogs(ledger, (one) => mayBeTable(one.name)),
      name,
    )
  } finally {
    ledger.close()
  }
  const [asset, ...others] = newestByRank(logs.filter((one) => step === null || one.step === step))
  if (asset === undefined) {
    const steps = [...new Set(logs.map((one) => one.step ?? 'none'))].slice(-5).join(', ')
    throw new RankzeroError(
      'NO_SUCH_ARTIFACT',
      printable(`table '${name}' was not logged at step ${step}; its latest steps are: ${steps}`),
      'pass one of its steps, or omit the step to get the newest',
    )
  }
  if (others.some((one) => one.step === asset.step && one.sha256 !== asset.sha256)) {
    const result = `this is only the table of rank ${asset.rank}; the run's assets list the others`
    warn(printable(`ranks logged different tables as '${name}' at the same step: ${result}`))
  }
  // Comet's tables have the type `asset`, and may be files of the user with any delimiter.
  const delimiter = /\.tsv$/i.test(asset.name) ? '\t' : asset.type === 'table' ? ',' : undefined
  return typedColumns(parseTable(contentOf(dir, asset), true, delimiter))
}

/** Comet's `log_table` adds no extension to a name without one. */
const mayBeTable = (name: string): boolean => EXTENSION.test(name) || extname(name) === ''

function logsOf(all: readonly LoggedAsset[], name: string): LoggedAsset[] {
  for (const wanted of EXTENSION.test(name) ? [name] : [`${name}.csv`, `${name}.tsv`, name]) {
    const logs = all.filter((one) => one.name === wanted)
    if (logs.length > 0) return logs
  }
  const files = new Set(all.map((one) => one.name).filter((one) => EXTENSION.test(one)))
  const likely = nearest(
    name,
    [...files].flatMap((file) => [file.replace(EXTENSION, ''), file]),
  )
  throw new RankzeroError(
    'NO_SUCH_ARTIFACT',
    printable(`the run has no table '${name}'${likely === null ? '' : `: did you mean '${likely}'?`}`),
    'pass the name of a CSV or TSV file among its assets',
  )
}

/**
 * The last log of each rank, by descending step and then by rank. Within a rank the order of logging decides,
 * because a resume goes back in steps. Between ranks the step decides, because one may be behind.
 */
function newestByRank(logs: readonly LoggedAsset[]): LoggedAsset[] {
  const last = new Map(logs.map((one) => [one.rank, one]))
  return [...last.values()].toSorted((a, b) => (b.step ?? -1) - (a.step ?? -1) || a.rank - b.rank)
}

function contentOf(dir: string, asset: LoggedAsset): string {
  const unreadable = (why: string, remedy: string): RankzeroError =>
    new RankzeroError('NOT_READABLE', printable(`cannot read table '${asset.name}': ${why}`), remedy)
  if (asset.sha256 === null) throw unreadable('it is a reference', 'read it from the URI of that asset')
  const readItself = 'read the file at the path of that asset with a CSV library'
  if ((asset.size ?? 0) > TABLE_READ_BYTES_MAX) {
    throw unreadable(`it is larger than ${TABLE_READ_BYTES_MAX / 2 ** 20} MiB`, readItself)
  }
  sourceOfRun(dir).media([asset])
  try {
    const bytes = readPlain(join(dirname(dir), '.assets', asset.sha256), TABLE_READ_BYTES_MAX)
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes)
  } catch (error) {
    if (error instanceof TypeError) throw unreadable('it is neither UTF-8 nor UTF-16', readItself)
    if (errnoOf(error) !== 'ENOENT') throw unreadable(messageOf(error), 'check the file and its permissions')
    throw unreadable(
      'its file has not arrived, was not copied with the run, or was deleted',
      printable(`try again if the run is live, or copy .assets/ from ${asset.host}`),
    )
  }
}

function valuesOf({ type, cells }: TypedColumn): TableCell[] {
  if (type === 'text') return cells
  const isBig = type === 'integer' && cells.some((cell) => !Number.isSafeInteger(Number(cell)))
  return cells.map((cell) => (isBig && cell !== null ? BigInt(cell) : numberOf(cell)))
}

export function loggedTable(typed: readonly TypedColumn[]): LoggedTable {
  const columns = typed.map((column) => [column.name, valuesOf(column)] as const)
  return {
    names: typed.map(({ name }) => name),
    columns: () => Object.fromEntries(columns.map(([name, cells]) => [name, [...cells]])),
    *[Symbol.iterator]() {
      for (const at of typed[0]?.cells.keys() ?? []) {
        yield Object.fromEntries(columns.map(([name, cells]) => [name, cells[at] ?? null]))
      }
    },
  }
}
