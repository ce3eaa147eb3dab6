/** Joins the files of a table that several ranks logged, as `RunReader.table()` does. Pure. */
import { joinTables, type CsvTable } from '../../reader/core-csv-table.ts'
import { TABLE_BYTES_MAX } from '../limits.ts'
import { tableOf, withTypes, type MediaTable } from './core-media-table.ts'
import type { MediaFile } from './core-media.ts'

const FILES_AT_ONCE = 64

/** The rows of the ranks that logged the same columns. */
export interface RanksTable extends MediaTable {
  files: MediaFile[]
  /** The rank that logged a row, whose images its cells name. */
  ranks: ReadonlyMap<readonly string[], number>
}

export const partsOf = (file: MediaFile): MediaFile[] => file.parts ?? [file]

export const bytesOf = (file: MediaFile): number => partsOf(file).reduce((sum, { size }) => sum + size, 0)

/** Reads the first `TABLE_BYTES_MAX` of a table's files. There is one result for each set of columns. */
export async function tablesOf(
  file: MediaFile,
  read: (file: MediaFile, bytesMax: number) => Promise<Uint8Array>,
): Promise<RanksTable[]> {
  const reads: Promise<[MediaFile, CsvTable]>[] = []
  let room = TABLE_BYTES_MAX
  for (const part of partsOf(file)) {
    if (room <= 0) break
    const isWhole = part.size <= room
    reads.push(read(part, room).then((bytes) => [part, tableOf(bytes, isWhole)]))
    room -= part.size
    // Browsers fail requests when thousands are pending.
    if (reads.length % FILES_AT_ONCE === 0) await Promise.all(reads.slice(-FILES_AT_ONCE))
  }
  return joinTables(await Promise.all(reads)).map(({ sources, ...table }) => {
    const ranks = sources.flatMap(({ source, rows }) => Array.from({ length: rows }, () => source.rank))
    return {
      ...withTypes(table),
      files: sources.map(({ source }) => source),
      ranks: new Map(table.rows.map((row, at) => [row, ranks[at] ?? file.rank])),
    }
  })
}
