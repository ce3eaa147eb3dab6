/** A logged table, with paging, sorting, search and image cells. */
import type { JSX, RefObject } from 'preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import {
  hasProse,
  roundedCell,
  rowsWith,
  sortedRows,
  type MediaTable,
  type TableOrder,
} from '../../model/core-media-table.ts'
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
import { loadTable, RowPanel } from './row-panel.tsx'

interface Props {
  run: string
  file: MediaFile
}

/** A cell that may name a logged image: a short path or file name. */
const IMAGE_NAME = /^(?=.{3,255}$)(.*\/|.*\.[a-z]{3,4}$)/i

/** Reads the file once `box` is in sight. A string is an error message. */
function useTable(
  { run, file }: Props,
  box: RefObject<HTMLElement | null>,
): (Props & MediaTable) | string | null {
  const [table, setTable] = useState<(Props & MediaTable) | string | null>(null)
  useEffect(() => {
    let isCurrent = true
    const sight = new IntersectionObserver((entries) => {
      if (!entries.some(({ isIntersecting }) => isIntersecting)) return
      sight.disconnect()
      void loadTable(run, file)
        .catch((error: Error) => error.message)
        .then((result) => isCurrent && setTable(result))
    }, SIGHT)
    sight.observe(box.current!)
    return () => {
      isCurrent = false
      sight.disconnect()
    }
  }, [run, file.sha256, file.step])
  return table
}

function useCellImages({ run, file }: Props, rows: readonly string[][]): ReadonlyMap<string, MediaFile> {
  const [images, setImages] = useState(new Map<string, MediaFile>())
  const cells = new Set(rows.flatMap((row) => row.slice(0, TABLE_COLUMNS_SHOWN)))
  const names = [...cells].filter((cell) => IMAGE_NAME.test(cell))
  useEffect(() => {
    let isCurrent = true
    const step = file.step === NO_STEP ? null : file.step
    const ask = (cell: string[]) => client.media([run], { show: 'cells', cell, step, rank: file.rank })
    void Promise.all(shortLists(names).map(ask))
      // The cells then show the images' names.
      .catch(() => [])
      .then((answers) => isCurrent && setImages(new Map(answers.flatMap((answer) => answer.images))))
    return () => {
      isCurrent = false
    }
  }, [run, file.step, file.rank, names.join('\n')])
  return images
}

export function LoggedTable({ run, file }: Props): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const table = useTable({ run, file }, box)
  const isLoaded = table !== null && typeof table !== 'string'
  const isBusy = isLoaded ? table.file.sha256 !== file.sha256 : table === null
  return (
    <div ref={box} class="logged-table" aria-busy={isBusy}>
      {isLoaded ? (
        <TablePlot table={table}>
          <Rows table={table} />
        </TablePlot>
      ) : (
        <p class="media-absent">{table === null ? 'Loading…' : `Cannot read the table: ${table}`}</p>
      )}
    </div>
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
  const cut = `First ${text} of a ${size(file.size)} file; only these are sorted`
  const columns = ` · first ${TABLE_COLUMNS_SHOWN} of ${count(head.length)} columns`
  return (file.size > TABLE_BYTES_MAX ? cut : text) + (head.length > TABLE_COLUMNS_SHOWN ? columns : '')
}

function Rows({ table }: { table: Props & MediaTable }): JSX.Element {
  const { run, file } = table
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
        <DownloadLink run={run} file={file} />
        <Pager of={file.name} page={page} pages={pages} turn={setPage} />
      </div>
      <div class="scroller" tabIndex={0} role="region" aria-label={`Rows of ${file.name}`}>
        <table class="table">
          <thead>
            <Head table={table} order={order} sort={sort} />
          </thead>
          <tbody>
            {rows.map((row, place) => (
              <Row key={place} table={table} row={row} images={images} />
            ))}
          </tbody>
        </table>
      </div>
    </>
  )
}

interface RowProps {
  table: Props & MediaTable
  row: readonly string[]
  images: ReadonlyMap<string, MediaFile>
}

function Row({ table, row, images }: RowProps): JSX.Element {
  const open = ({ target }: Event): void => {
    const isControl = target instanceof Element && target.closest('button, a, dialog') !== null
    // A drag that selects text also ends in a click.
    if (isControl || getSelection()?.isCollapsed === false) return
    openPanel(<RowPanel key={row} table={table} row={row} />)
  }
  const cellOf = (text: string, column: number): JSX.Element => {
    const image = images.get(text)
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
