/** The tables that several pages of artifacts share. */
import type { ComponentChildren, JSX } from 'preact'
import { ABANDONED_TAG, isAbandoned } from '../../../artifact/core-names.ts'
import { ARTIFACT_ROWS_SHOWN } from '../../limits.ts'
import type {
  Change,
  Paged,
  VersionColumn,
  VersionRow,
  Versions as VersionTable,
} from '../../artifacts/types.ts'
import { numberText } from '../../model/core-axis.ts'
import { distinctFormat } from '../../model/core-units.ts'
import { StepCell, useStepLabels } from '../step/labels.tsx'
import { client, go, view } from '../store.ts'
import { count, dateTime, size } from '../words.ts'
import { ArtifactLink, RunLink, stepOfVersion } from './links.tsx'

export type Column<Row> = [
  title: string, cell: (row: Row) => ComponentChildren, style?: 'number' | 'short',
  /** The order after a first click on its header, as in `View.versionSort`. */
  sort?: string,
]

function Header<Row>({ column: [title, , style, first] }: { column: Column<Row> }): JSX.Element {
  // A report has only the first page.
  if (first === undefined || client.isSaved) return <th class={style}>{title}</th>
  const now = view.value.versionSort
  const reversed = first.startsWith('-') ? first.slice(1) : `-${first}`
  const order = ![first, reversed].includes(now)
    ? undefined
    : now.startsWith('-')
      ? 'descending'
      : 'ascending'
  const sort = (): void => go({ versionSort: now === first ? reversed : first, page: 0 })
  return (
    <th class={style} aria-sort={order}>
      <button type="button" class="sort" onClick={sort}>
        {title}{order && <span aria-hidden="true">{order === 'ascending' ? ' ↑' : ' ↓'}</span>}
      </button>
    </th>
  )
}

export function Table<Row>({ rows, columns }: { rows: Row[]; columns: Column<Row>[] }): JSX.Element {
  if (rows.length === 0) {
    return <p class="legend">{view.value.filter === '' ? 'None.' : 'Nothing matches the filter.'}</p>
  }
  return (
    <div class="scrolls">
      <table class="table">
        <thead>
          <tr>{columns.map((column, i) => <Header key={i} column={column} />)}</tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr key={at}>
              {columns.map(([, cell, style], i) => <td key={i} class={style}>{cell(row)}</td>)}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

interface SectionProps {
  title: string
  note?: ComponentChildren
  children: ComponentChildren
}

export const Section = ({ title, note, children }: SectionProps): JSX.Element => (
  <section aria-label={title}>
    <div class="title"><h2>{title}</h2><small>{note}</small></div>
    {children}
  </section>
)

export function Pager({ rows, page, total }: Paged<unknown>): JSX.Element {
  if (rows.length === total) return <>{count(total)}</>
  if (client.isSaved) return <>{count(rows.length)} of {count(total)} included in this report</>
  const first = page * ARTIFACT_ROWS_SHOWN
  const last = first + rows.length
  return (
    <>
      {count(first + 1)}–{count(last)} of {count(total)}{' '}
      <button type="button" disabled={page === 0} onClick={() => go({ page: page - 1 })}>previous</button>
      {' '}
      <button type="button" disabled={last === total} onClick={() => go({ page: page + 1 })}>next</button>
    </>
  )
}

export const Labels = ({ aliases, tags, missing }: VersionRow): JSX.Element => (
  <span class="labels">
    {missing !== '' && (
      <em>⚠ incomplete: {/[-,]/.test(missing) ? `ranks ${missing} are` : `rank ${missing} is`} missing</em>
    )}
    {isAbandoned({ tags }) && <em>⚠ abandoned by a rewind</em>}
    {aliases.map((alias) => <mark key={alias} class="alias">{alias}</mark>)}
    {Object.entries(tags).filter(([key]) => key !== ABANDONED_TAG)
      .map(([key, value]) => <mark key={key}>{key}={value}</mark>)}
  </span>
)

type Listed = VersionTable['rows'][number]

function metricColumn({ name, goal }: VersionColumn, rows: readonly Listed[]): Column<Listed> {
  const valueOf = ({ metrics }: Listed): number | null =>
    Object.hasOwn(metrics, name) ? Number(metrics[name] ?? NaN) : null
  const format = distinctFormat([rows.flatMap((row) => valueOf(row) ?? [])], [0, 0], name)
  const label = `${goal === 'min' ? 'Lowest' : 'Highest'} of these versions`
  const cell = (row: Listed, value = valueOf(row)): ComponentChildren =>
    value === null ? (
      '–'
    ) : (
      <span title={String(value)}>
        {row.bestIn.includes(name) && (
          <span class="star" role="img" title={label} aria-label={label}>
            {'★ '}
          </span>
        )}
        {format(value, name)}
      </span>
    )
  return [name, cell, 'number', `${goal === 'min' ? '' : '-'}metric:${name}`]
}

export function Versions({ title, versions }: { title: string; versions: VersionTable }): JSX.Element {
  const labels = useStepLabels(versions.rows.map(stepOfVersion))
  // A version records the metrics of its step, which may include the exact value of the axis.
  const stepCell = (row: VersionRow): JSX.Element => {
    const x = Object.entries(row.metrics).find(([name]) => name === labels.name)?.[1]
    const text = x === undefined ? x : numberText(Number(x))
    return <StepCell labels={labels} of={stepOfVersion(row)} text={text} />
  }
  const byProject: Column<VersionRow>[] = [['project', ({ project }) => project, 'short']]
  const columns: Column<Listed>[] = [
    ['version', ({ id }) => <ArtifactLink to={id} />, 'short'],
    ...new Set(versions.rows.map(({ project }) => project)).size > 1 ? byProject : [],
    ['aliases and tags', (row) => <Labels {...row} />],
    ['run', ({ run }) => <RunLink run={run} />, 'short'],
    ['created', ({ at }) => dateTime(at), 'short', '-at'],
    [labels.name ?? 'step', stepCell, 'number', '-step'],
    ...versions.columns
      .filter(({ name }) => name !== labels.name)
      .map((one) => metricColumn(one, versions.rows)),
    ['files', ({ files }) => count(files), 'number'],
    ['size', ({ bytes }) => size(bytes), 'number', '-bytes'],
  ]
  const { showsAllMetrics } = view.value
  const toggle = !client.isSaved && (versions.omitted > 0 || showsAllMetrics) && (
    <button type="button" onClick={() => go({ showsAllMetrics: !showsAllMetrics })}>
      {showsAllMetrics ? 'Fewer metrics' : `All metrics (${count(versions.omitted)} more)`}
    </button>
  )
  return (
    <Section title={title} note={<><Pager {...versions} /> {toggle}</>}>
      <Table rows={versions.rows} columns={columns} />
    </Section>
  )
}

const CHANGES: Column<Change>[] = [
  ['time', ({ at }) => dateTime(at), 'short'],
  ['actor', ({ who }) => who.startsWith('run ') ? <>run <RunLink run={who.slice('run '.length)} /></> : who],
  ['action', ({ what }) => what, 'short'],
  ['version', ({ subject, isVersion }) => isVersion ? <ArtifactLink to={subject} /> : subject, 'short'],
  ['detail', ({ detail }) => <span title={detail}>{detail.replace(/(sha256:\w{12})\w{52}/, '$1…')}</span>],
]

export function History({ rows, total }: Paged<Change>): JSX.Element | null {
  if (total === 0) return null
  const note = rows.length < total
    && <>the newest {rows.length} of {count(total)}; <code>rankzero artifacts audit</code> lists all</>
  return <Section title="History" note={note}><Table rows={rows} columns={CHANGES} /></Section>
}
