/** The differences view: one column per run, with the hyperparameters that differ first. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { fieldOf, namesOf, textOf } from '../../reader/core-filter-fields.ts'
import { bestOf, declaredMetrics, kindLabel } from '../model/core-best.ts'
import { inSight } from '../model/core-list.ts'
import { differs } from '../model/core-run-table.ts'
import { TABLE_NAMES_SHOWN } from '../limits.ts'
import type { RunLine } from '../types.ts'
import { Badge } from './badge.tsx'
import { Link } from './link.tsx'
import { colourOfRun } from './run-colours.ts'
import { MetricCell, nameOf, paramLabel } from './table/values.tsx'
import { count, dateTime, formatDuration, formatValue } from './words.ts'

type Runs = readonly RunLine[]

const DETAILS: Readonly<Record<string, (run: RunLine) => string>> = {
  Project: ({ project }) => project,
  Group: ({ group }) => group ?? '',
  Tags: ({ tags }) => tags.join(', '),
  Notes: ({ notes }) => notes ?? '',
  Started: ({ startedAt }) => (startedAt === null ? '' : dateTime(startedAt)),
  Duration: ({ durationMs }) => formatDuration(durationMs),
}

export function Compare({ runs }: { runs: Runs }): JSX.Element {
  const params = [...namesOf(runs, 'param')].toSorted()
  const differing = new Set(params.filter((name) => differs(runs, `param:${name}`)))
  const metrics = new Set([...declaredMetrics(runs), ...inSight(namesOf(runs, 'metric'))])
  const details = Object.keys(DETAILS).filter((name) => runs.some(DETAILS[name]!))
  const section = (title: string, names: Iterable<string>, row: SectionProps['Row']): JSX.Element => (
    <Section title={title} names={[...names]} runs={runs} Row={row} />
  )
  return (
    <div class="compare">
      <table aria-label="Differences">
        <thead>
          <tr>
            <td />
            {runs.map((run) => (
              <th scope="col" key={run.id}>
                <Link to={{ runs: [run.id] }} title={`${nameOf(run)} (${run.id})`}>
                  <i class="colour" style={{ background: colourOfRun(run.id) }} /> {nameOf(run)}
                </Link>
                <small>{run.id.slice(-6)}</small> <Badge run={run} />
              </th>
            ))}
          </tr>
        </thead>
        {section('Hyperparameters that differ', differing, ParamRow)}
        {section('Metrics', metrics, MetricRow)}
        {section('Summary', [...namesOf(runs, 'summary')].toSorted(), SummaryRow)}
        {section('Run', details, DetailRow)}
        {section('Identical hyperparameters', params.filter((name) => !differing.has(name)), ParamRow)}
      </table>
    </div>
  )
}

interface RowProps {
  name: string
  runs: Runs
}

interface SectionProps {
  title: string
  names: readonly string[]
  runs: Runs
  Row: (props: RowProps) => JSX.Element
}

function Section({ title, names, runs, Row }: SectionProps): JSX.Element | null {
  const [most, setMost] = useState(TABLE_NAMES_SHOWN)
  if (names.length === 0) return null
  return (
    <tbody>
      <tr class="section-title">
        <th scope="rowgroup" colSpan={runs.length + 1}>
          <span>{title}</span>
        </th>
      </tr>
      {names.slice(0, most).map((name) => (
        <Row key={name} name={name} runs={runs} />
      ))}
      {names.length > most && (
        <tr>
          <th scope="row">
            <button type="button" onClick={() => setMost(most + TABLE_NAMES_SHOWN)}>
              Show more ({count(names.length - most)} hidden)
            </button>
          </th>
        </tr>
      )}
    </tbody>
  )
}

interface TextRowProps extends RowProps {
  valueOf: (run: RunLine) => unknown
  labelOf?: (value: unknown) => string
}

function TextRow({ name, runs, valueOf, labelOf = paramLabel }: TextRowProps): JSX.Element {
  return (
    <tr>
      <th scope="row" title={name}>
        {name}
      </th>
      {runs.map((run) => (
        <td key={run.id} title={textOf(valueOf(run))}>
          {labelOf(valueOf(run))}
        </td>
      ))}
    </tr>
  )
}

const ParamRow = (row: RowProps): JSX.Element => (
  <TextRow {...row} valueOf={(run) => fieldOf(run, `param:${row.name}`)} />
)

const SummaryRow = (row: RowProps): JSX.Element => (
  <TextRow
    {...row}
    valueOf={(run) => fieldOf(run, `summary:${row.name}`)}
    labelOf={(value) => (typeof value === 'number' ? formatValue(value, row.name) : paramLabel(value))}
  />
)

const DetailRow = (row: RowProps): JSX.Element => (
  <TextRow {...row} valueOf={(run) => DETAILS[row.name]!(run) || undefined} />
)

function MetricRow({ name, runs }: RowProps): JSX.Element {
  const best = bestOf(runs, name)
  return (
    <tr>
      <th scope="row" title={name}>
        {name} <small>{kindLabel(best)}</small>
      </th>
      {runs.map((run) => (
        <MetricCell key={run.id} run={run} of={best} />
      ))}
    </tr>
  )
}
