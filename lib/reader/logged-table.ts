/** Finds and reads a logged table. Both readers use it, Python's through `rankzero columns`. */
import assert from 'node:assert'
import { dirname, extname, join } from 'node:path'
import { decodeText } from '../record/decode.ts'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { readPlain } from '../base/files.ts'
import { printable } from '../base/printable.ts'
import { sourceOfRun } from '../ledger/source.ts'
import { openToRead } from '../query/index.ts'
import { lastOfEachRank, SurvivingAssets, type AssetLog } from '../query/streams/surviving-assets.ts'
import type { Asset } from '../record/index.ts'
import { nearest } from '../record/nearest.ts'
import { ranksText } from '../record/rank-text.ts'
import { rankOf } from '../state/model.ts'
import { joinTables, parseTable, typedColumns, type CsvTable, type TypedColumn } from './core-csv-table.ts'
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
  const files = [...Map.groupBy(logsAt(dir, name, step), ({ asset }) => asset.sha256).values()]
  const logs = files.flatMap((same) => same.slice(0, 1))
  if (logs.reduce((bytes, { asset }) => bytes + (asset.size ?? 0), 0) > TABLE_READ_BYTES_MAX) {
    throw unreadable(name, `it is larger than ${TABLE_READ_BYTES_MAX / 2 ** 20} MiB`, READ_ITSELF)
  }
  sourceOfRun(dir).media(logs.map(({ asset }) => asset))
  const [table, ...others] = joinTables(logs.map((log, at) => [files[at] ?? [], parsed(dir, log)] as const))
  assert(table !== undefined, 'a table has a file')
  if (others.length > 0) {
    const omitted = others.flatMap(({ sources }) => sources.flatMap(({ source }) => source))
    const ranks = [...new Set(omitted.map(({ member }) => rankOf(member).rank))].toSorted((a, b) => a - b)
    const result = `the result omits the rows of ${ranksText(ranks)}; the run's assets list their files`
    warn(printable(`ranks logged table '${name}' with different columns: ${result}`))
  }
  return typedColumns(table)
}

/** The last table of each rank at the step, in rank order. */
function logsAt(dir: string, name: string, step: number | null): AssetLog[] {
  const [ledger, assets] = [openToRead(dir), new SurvivingAssets()]
  const all: AssetLog[] = []
  try {
    for (const logs of assets.read(ledger)) all.push(...logs.filter(({ asset }) => mayBeTable(asset.name)))
  } finally {
    ledger.close()
  }
  const logs = assets.surviving(logsOf(all, name))
  const stepOf = ({ asset }: AssetLog): number => asset.step ?? -1
  // Within a rank the order of logging decides, because a resume goes back in steps. Between ranks the step
  // decides, because one may be behind.
  const wanted = step ?? lastOfEachRank(logs).reduce((most, one) => Math.max(most, stepOf(one)), -1)
  const found = lastOfEachRank(logs.filter((one) => stepOf(one) === wanted))
  if (found.length > 0) return found
  const steps = [...new Set(logs.map(({ asset }) => asset.step ?? 'none'))].slice(-5).join(', ')
  const [why, remedy] =
    logs.length === 0
      ? ['was discarded by a rewind', "read its file from the run's assets"]
      : [
          `has no version at step ${step}; its latest steps are: ${steps}`,
          'pass one of its steps, or omit the step to get the newest',
        ]
  throw new RankzeroError('NO_SUCH_ARTIFACT', printable(`table '${name}' ${why}`), remedy)
}

function parsed(dir: string, { asset, member }: AssetLog): CsvTable {
  // Comet's tables have the type `asset`, and may be files of the user with any delimiter.
  const format = /\.tsv$/i.test(asset.name) ? '\t' : asset.type === 'table' ? 'stored' : undefined
  return parseTable(contentOf(dir, asset, member.unpack().origin.node), true, format)
}

/** Comet's `log_table` adds no extension to a name without one. */
const mayBeTable = (name: string): boolean => EXTENSION.test(name) || extname(name) === ''

function logsOf(all: readonly AssetLog[], name: string): AssetLog[] {
  for (const wanted of EXTENSION.test(name) ? [name] : [`${name}.csv`, `${name}.tsv`, name]) {
    const logs = all.filter(({ asset }) => asset.name === wanted)
    if (logs.length > 0) return logs
  }
  const files = new Set(all.map(({ asset }) => asset.name).filter((one) => EXTENSION.test(one)))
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

const READ_ITSELF = 'read the file at the path of that asset with a CSV library'

const unreadable = (name: string, why: string, remedy: string): RankzeroError =>
  new RankzeroError('NOT_READABLE', printable(`cannot read table '${name}': ${why}`), remedy)

function contentOf(dir: string, { name, sha256 }: Asset, host: string): string {
  if (sha256 === null) throw unreadable(name, 'it is a reference', 'read it from the URI of that asset')
  let bytes: Buffer | undefined
  try {
    bytes = readPlain(join(dirname(dir), '.assets', sha256), TABLE_READ_BYTES_MAX)
    return decodeText(bytes)
  } catch (error) {
    if (bytes !== undefined) throw unreadable(name, messageOf(error), READ_ITSELF)
    if (errnoOf(error) !== 'ENOENT') {
      throw unreadable(name, messageOf(error), 'check the file and its permissions')
    }
    throw unreadable(
      name,
      'its file has not arrived, was not copied with the run, or was deleted',
      printable(`try again if the run is live, or copy .assets/ from ${host}`),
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
