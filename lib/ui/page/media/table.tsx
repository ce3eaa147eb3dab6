/** A logged table, with paging, sorting, search and image cells. */
import type { JSX, RefObject } from 'preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { ranksText } from '../../../record/rank-text.ts'
import {
  hasProse,
  roundedCell,
  rowsWith,
  sortedRows,
  type MediaTable,
  type TableOrder,
} from '../../model/core-media-table.ts'
import { bytesOf, partsOf } from '../../model/core-ranks-table.ts'
import { NO_STEP, type MediaFile } from '../../model/core-media.ts'
import { TABLE_BYTES_MAX, TABLE_CELL_CHARS_MAX, TABLE_COLUMNS_SHOWN, TABLE_ROWS_SHOWN } from '../../limits.ts'
import { shortLists } from '../client.ts'
import { SIGHT } from '../series.ts'
import { openPanel } from '../side-panel.tsx'
import { client } from '../store.ts'
import { count, size } from '../words.ts'
import { Pager } from './pager.tsx'
import { DownloadLink, Picture } from './picture.tsx'
import { TablePlot } from './plot.tsx'
import { loadTables, RowPanel, type OpenTable } from './row-panel.tsx'

interface Props {
  run: string
  file: MediaFile
}

/** A cell that may name a logged image: a short path or file name. */
const IMAGE_NAME = /^(?=.{3,255}$)(.*\/|.*\.[a-z]{3,4}$)/i

const contentOf = (file: MediaFile): string => String(partsOf(file).map(({ sha256 }) => sha256))

/** Reads the file once `box` is in sight. A string is an error message. */
function useTables({ run, file }: Props, box: RefObject<HTMLElement | null>): OpenTable[] | string | null {
  const [table, setTable] = useState<OpenTable[] | string | null>(null)
  useEffect(() => {
    let isCurrent = true
    const sight = new IntersectionObserver((entries) => {
      if (!entries.some(({ isIntersecting }) => isIntersecting)) return
      sight.disconnect()
      void loadTables(run, file)
        .catch((error: Error) => error.message)
        .then((result) => isCurrent && setTable(result))
    }, SIGHT)
    sight.observe(box.current!)
    return () => {
      isCurrent = false
      sight.disconnect()
    }
  }, [run, contentOf(file), file.step])
  return table
}

type Images = ReadonlyMap<string, MediaFile>

/** By rank, since ranks give the images of their own rows the same names. */
function useCellImages({ run, file, ranks }: OpenTable, rows: string[][]): ReadonlyMap<number, Images> {
  const [images, setImages] = useState(new Map<number, Images>())
  const wanted = [...Map.groupBy(rows, (row) => ranks.get(row) ?? file.rank)].map(([rank, own]) => {
    const cells = new Set(own.flatMap((row) => row.slice(0, TABLE_COLUMNS_SHOWN)))
    return { rank, names: [...cells].filter((cell) => IMAGE_NAME.test(cell)) }
  })
  useEffect(() => {
    let isCurrent = true
    const step = file.step === NO_STEP ? null : file.step
    const ofRanks = wanted.map(async ({ rank, names }): Promise<[number, Images]> => {
      const ask = (cell: string[]) => client.media([run], { show: 'cells', cell, step, rank })
      const answers = await Promise.all(shortLists(names).map(ask))
      return [rank, new Map(answers.flatMap((answer) => answer.images))]
    })
    void Promise.all(ofRanks)
      // The cells then show the images' names.
      .catch(() => [])
      .then((found) => isCurrent && setImages(new Map(found)))
    return () => {
      isCurrent = false
    }
  }, [run, file.step, JSON.stringify(wanted)])
  return images
}

export function LoggedTable({ run, file }: Props): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const tables = useTables({ run, file }, box)
  const isLoaded = Array.isArray(tables)
  const isBusy = isLoaded ? tables.some((one) => contentOf(one.file) !== contentOf(file)) : tables === null
  return (
    <div ref={box} class="logged-table" aria-busy={isBusy}>
      {isLoaded ? (
        tables.map((table, at) => (
          <TablePlot key={at} table={table}>
            {tables.length > 1 && (
              <p class="dim">The ranks logged different columns. These rows are from {originOf(table)}.</p>
            )}
            <Rows table={table} />
          </TablePlot>
        ))
      ) : (
        <p class="media-absent">{tables === null ? 'Loading…' : `Cannot read the table: ${tables}`}</p>
      )}
    </div>
  )
}

const originOf = ({ files }: OpenTable): string =>
  ranksText([...new Set(files.map(({ rank }) => rank))].toSorted((a, b) => a - b))

/** Each rank's file stays as it was logged. */
function Downloads({ table: { run, file, files } }: { table: OpenTable }): JSX.Element {
  const all = bytesOf(file) > TABLE_BYTES_MAX ? partsOf(file) : files
  if (all.length === 1) return <DownloadLink run={run} file={all[0] ?? file} />
  return (
    <details class="table-files">
      <summary>{count(all.length)} files</summary>
      {all.map((one) => (
        <div key={one.sha256}>
          rank {one.rank} <DownloadLink run={run} file={one} />
        </div>
      ))}
    </details>
  )
}

interface HeadProps {
  table: MediaTable
  order: TableOrder | null
  sort: (order: TableOrder | null) => void
}

/** A click sorts ascending, the next descending, and the third restores the logged order. */
function Head({ table: { head, isNumeric }, order, sort }: HeadProps): JSX.Element {
  return (
    <tr>
      {head.slice(0, TABLE_COLUMNS_SHOWN).map((name, column) => {
        const state = order?.column !== column ? 'none' : order.isDescending ? 'descending' : 'ascending'
        const next = state === 'descending' ? null : { column, isDescending: state === 'ascending' }
        return (
          <th key={column} scope="col" class={isNumeric[column] ? 'number' : ''} aria-sort={state}>
            <button type="button" onClick={() => sort(next)}>
              {clipped(name)}
              <span aria-hidden="true">{{ none: '', ascending: ' ↑', descending: ' ↓' }[state]}</span>
            </button>
          </th>
        )
      })}
    </tr>
  )
}

const clipped = (text: string): string =>
  text.length > TABLE_CELL_CHARS_MAX ? `${text.slice(0, TABLE_CELL_CHARS_MAX)}…` : text

function sizeText({ rows, head, file }: Props & MediaTable): string {
  const text = `${count(rows.length)} ${rows.length === 1 ? 'row' : 'rows'}`
  const kind = file.parts ? 'table' : 'file'
  const cut = `First ${text} of a ${size(bytesOf(file))} ${kind}; only these are sorted`
  const columns = ` · first ${TABLE_COLUMNS_SHOWN} of ${count(head.length)} columns`
  return (bytesOf(file) > TABLE_BYTES_MAX ? cut : text) + (head.length > TABLE_COLUMNS_SHOWN ? columns : '')
}

function Rows({ table }: { table: OpenTable }): JSX.Element {
  const { file, ranks } = table
  const [order, setOrder] = useState<TableOrder | null>(null)
  const [wanted, setPage] = useState(0)
  const [search, setSearch] = useState('')
  const all = useMemo(() => sortedRows(table, order), [table, order])
  const sorted = useMemo(() => rowsWith(all, search), [all, search])
  const pages = Math.ceil(sorted.length / TABLE_ROWS_SHOWN)
  const page = Math.max(0, Math.min(wanted, pages - 1))
  const rows = sorted.slice(page * TABLE_ROWS_SHOWN, (page + 1) * TABLE_ROWS_SHOWN)
  const images = useCellImages(table, rows)
  const sort = (next: TableOrder | null): void => {
    setOrder(next)
    setPage(0)
  }
  return (
    <>
      <div class="table-foot">
        <input
          type="search"
          placeholder="Search rows"
          aria-label={`Search the rows of ${file.name}`}
          value={search}
          onInput={({ currentTarget }) => setSearch(currentTarget.value)}
        />
        <span class="row-count">
          {sorted !== all && `${count(sorted.length)} of `}
          {sizeText(table)}
        </span>
        <Downloads table={table} />
        <Pager of={file.name} page={page} pages={pages} turn={setPage} />
      </div>
      <div class="scroller" tabIndex={0} role="region" aria-label={`Rows of ${file.name}`}>
        <table class="table">
          <thead>
            <Head table={table} order={order} sort={sort} />
          </thead>
          <tbody>
            {rows.map((row, place) => (
              <Row key={place} table={table} row={row} images={images.get(ranks.get(row) ?? file.rank)} />
            ))}
          </tbody>
        </table>
      </div>
    </>
  )
}

interface RowProps {
  table: OpenTable
  row: readonly string[]
  images: Images | undefined
}

function Row({ table, row, images }: RowProps): JSX.Element {
  const open = ({ target }: Event): void => {
    const isControl = target instanceof Element && target.closest('button, a, dialog') !== null
    // A drag that selects text also ends in a click.
    if (isControl || getSelection()?.isCollapsed === false) return
    openPanel(<RowPanel key={row} table={table} row={row} />)
  }
  const cellOf = (text: string, column: number): JSX.Element => {
    const image = images?.get(text)
    const shown = roundedCell(table, column, text)
    if (image === undefined)
      return (
        <div class="cell" title={shown === text ? '' : text}>
          {clipped(shown)}
        </div>
      )
    return (
      <>
        <Picture run={table.run} file={image} label={text} />
        {image.caption !== undefined && <p class="caption">{image.caption}</p>}
      </>
    )
  }
  return (
    <tr tabIndex={0} onClick={open} onKeyDown={(event) => event.key === 'Enter' && open(event)}>
      {table.isNumeric.slice(0, TABLE_COLUMNS_SHOWN).map((isNumeric, at) => (
        <td key={at} class={isNumeric ? 'number' : hasProse(table, at) ? 'prose' : ''}>
          {cellOf(row[at] ?? '', at)}
        </td>
      ))}
    </tr>
  )
}
