/** One row of a logged table in full, and the rows with the same prompt at other steps. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { ROW_STEPS_SHOWN, TABLE_BYTES_MAX, TABLE_COLUMNS_SHOWN, TABLE_ROWS_SHOWN } from '../../limits.ts'
import { keyColumnOf, type MediaTable } from '../../model/core-media-table.ts'
import { bytesOf, tablesOf, type RanksTable } from '../../model/core-ranks-table.ts'
import { NO_STEP, stemOf, type MediaFile } from '../../model/core-media.ts'
import { wholeLabelOfRun } from '../run-name.tsx'
import { SidePanel, useLoaded } from '../side-panel.tsx'
import { useStepLabels } from '../step/labels.tsx'
import { client } from '../store.ts'
import { count } from '../words.ts'

export type OpenTable = RanksTable & { run: string; file: MediaFile }

/** One table, unless its ranks logged different columns. */
export async function loadTables(run: string, file: MediaFile): Promise<OpenTable[]> {
  const tables = await tablesOf(file, ({ sha256 }, bytesMax) => client.assetBytes(run, sha256, bytesMax))
  return tables.map((table) => ({ run, file, ...table }))
}

export function RowPanel({ table, row }: { table: OpenTable; row: readonly string[] }): JSX.Element {
  const { run, file, head } = table
  const [column, setColumn] = useState(keyColumnOf(table))
  const { value: files = [] } = useLoaded(null, async (isStale) => {
    for (;;) {
      const answer = await client.media([run], { show: 'history', name: file.name, rank: file.rank })
      if (!answer.isPart || isStale()) return answer.files
    }
  })
  const [shown, setShown] = useState(ROW_STEPS_SHOWN)
  const others = files.filter(({ step }) => step !== file.step)
  const labels = useStepLabels([file, ...others.slice(0, shown)].map(({ step }) => ({ run, step })))
  const stepText = ({ step }: MediaFile): string =>
    step === NO_STEP ? 'No step' : labels.text({ run, step }, 'Step')
  const key = { name: head[column] ?? '', text: row[column] ?? '' }
  return (
    <SidePanel title={`Row of ${stemOf(file.name)}`} subject={`${wholeLabelOfRun(run)} · ${stepText(file)}`}>
      <section aria-label="Cells">
        <Cells table={table} row={row} />
      </section>
      {others.length > 0 && (
        <section aria-label="Other steps">
          <label class="field">
            <b>Other steps</b> with the same
            <select value={column} onChange={({ currentTarget }) => setColumn(Number(currentTarget.value))}>
              {head.slice(0, TABLE_COLUMNS_SHOWN).map((name, at) => (
                <option key={at} value={at}>
                  {name}
                </option>
              ))}
            </select>
          </label>
          {others.slice(0, shown).map((one) => (
            <OtherStep key={one.step} run={run} file={one} same={key} title={stepText(one)} />
          ))}
          {others.length > shown && (
            <button type="button" class="show-more" onClick={() => setShown(shown + ROW_STEPS_SHOWN)}>
              Show more ({count(shown)} of {count(others.length)} steps)
            </button>
          )}
        </section>
      )}
    </SidePanel>
  )
}

type Columns = Pick<MediaTable, 'head' | 'isNumeric'>

function Cells({ table, row, skip }: { table: Columns; row: readonly string[]; skip?: string }): JSX.Element {
  return (
    <dl class="row-cells">
      {table.head.slice(0, TABLE_COLUMNS_SHOWN).map(
        (name, at) =>
          name !== skip && (
            <div key={at} class={table.isNumeric[at] === true ? 'number' : ''}>
              <dt>{name}</dt>
              <dd>{row[at] || '–'}</dd>
            </div>
          ),
      )}
    </dl>
  )
}

function OtherStep(props: {
  run: string
  file: MediaFile
  title: string
  same: { name: string; text: string }
}): JSX.Element {
  const { run, file, title, same } = props
  // Only the matching rows are kept, since each table can have megabytes.
  const { value: found, note } = useLoaded(same, async () => {
    return (await loadTables(run, file)).flatMap(({ head, isNumeric, rows }) => {
      const column = head.indexOf(same.name)
      const matching = rows.filter((row) => column >= 0 && (row[column] ?? '') === same.text)
      return matching.map((row) => ({ table: { head, isNumeric }, row }))
    })
  })
  const rows = found ?? []
  const [isWhole, setWhole] = useState(false)
  return (
    <div class={isWhole ? 'row-step' : 'row-step brief'}>
      <b>{title}</b>
      {rows.length > 0 && (
        <button type="button" class="quiet" aria-expanded={isWhole} onClick={() => setWhole(!isWhole)}>
          Full text
        </button>
      )}
      {note}
      {rows.slice(0, TABLE_ROWS_SHOWN).map(({ table, row }, at) => (
        <Cells key={at} table={table} row={row} skip={same.name} />
      ))}
      {found && rows.length === 0 && (
        <p class="dim">
          No such row{bytesOf(file) > TABLE_BYTES_MAX && ' in the part of the file that was read'}.
        </p>
      )}
      {rows.length > TABLE_ROWS_SHOWN && <small>{count(rows.length - TABLE_ROWS_SHOWN)} more rows</small>}
    </div>
  )
}
