/** The differences view: one column per run, with the hyperparameters that differ first. */
import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'
import { differingParams } from '../../reader/core-compare.ts'
import { fieldOf, namesOf, textOf } from '../../reader/core-filter-fields.ts'
import { bestOf, declaredMetrics, goalOf, kindLabel } from '../model/core-best.ts'
import { inSight } from '../model/core-list.ts'
import { TABLE_NAMES_SHOWN } from '../limits.ts'
import type { RunLine } from '../types.ts'
import { Badge } from './badge.tsx'
import { BestStepOptions, BestStepRows, metricsWithGoal } from './best-step.tsx'
import { Link } from './link.tsx'
import { colourOfRun } from './run-colours.ts'
import { nameOf, RunName } from './run-name.tsx'
import { baselineRun, go, view } from './store.ts'
import { baselineValue, Delta, differsFromBaseline, MetricCell, paramLabel } from './table/values.tsx'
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

export function Compare({ runs: visible }: { runs: Runs }): JSX.Element {
  const baseline = baselineRun.value?.id
  const runs = visible.toSorted((a, b) => Number(b.id === baseline) - Number(a.id === baseline))
  const params = [...namesOf(runs, 'param')].toSorted()
  const differing = new Set(differingParams(runs).map(({ name }) => name))
  const metrics = new Set([...declaredMetrics(runs), ...inSight(namesOf(runs, 'metric'))])
  const details = Object.keys(DETAILS).filter((name) => runs.some(DETAILS[name]!))
  const section = (title: string, names: Iterable<string>, Row: RowComponent): JSX.Element => (
    <Section title={title} names={[...names]} runs={runs} rowsOf={rowsOf(Row, runs)} />
  )
  return (
    <div class="compare">
      <table aria-label="Differences">
        <thead>
          <tr>
            <td />
            {runs.map((run) => (
              <th scope="col" key={run.id}>
                <Link to={{ runs: [run.id] }} title={`${nameOf(run)} (${run.id})`} aria-label={nameOf(run)}>
                  <i class="colour" style={{ background: colourOfRun(run.id) }} />
                  <RunName run={run} />
                </Link>
                <small>{run.id === baseline ? 'baseline' : run.id.slice(-6)}</small> <Badge run={run} />
              </th>
            ))}
          </tr>
        </thead>
        {section('Hyperparameters that differ', differing, ParamRow)}
        <Metrics names={[...metrics]} runs={runs} />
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

type RowComponent = (props: RowProps) => JSX.Element

interface SectionProps {
  title: string
  names: readonly string[]
  runs: Runs
  rowsOf: (names: readonly string[]) => ComponentChildren
  /** Beside the title. */
  children?: ComponentChildren
}

const rowsOf =
  (Row: RowComponent, runs: Runs): SectionProps['rowsOf'] =>
  (names) =>
    names.map((name) => <Row key={name} name={name} runs={runs} />)

function Metrics({ names, runs }: Pick<SectionProps, 'names' | 'runs'>): JSX.Element {
  const offered = metricsWithGoal(runs, names)
  const by = offered.includes(view.value.atBest) ? view.value.atBest : ''
  const atBest: SectionProps['rowsOf'] = (shown) => (
    <BestStepRows key={by} runs={runs} metric={by} names={shown} />
  )
  return (
    <Section title="Metrics" names={names} runs={runs} rowsOf={by === '' ? rowsOf(MetricRow, runs) : atBest}>
      {offered.length > 0 && (
        <select
          aria-label="Metric values"
          value={by}
          onChange={(event) => go({ atBest: event.currentTarget.value })}
        >
          <option value="">Best or last values</option>
          <BestStepOptions names={offered} />
        </select>
      )}
    </Section>
  )
}

function Section({ title, names, runs, rowsOf: rows, children }: SectionProps): JSX.Element | null {
  const [most, setMost] = useState(TABLE_NAMES_SHOWN)
  if (names.length === 0) return null
  return (
    <tbody>
      <tr class="section-title">
        <th scope="rowgroup" colSpan={runs.length + 1}>
          <span>
            {title}
            {children}
          </span>
        </th>
      </tr>
      {rows(names.slice(0, most))}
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
  labelOf?: (value: unknown, run: RunLine) => ComponentChildren
}

function TextRow({ name, runs, valueOf, labelOf = paramLabel }: TextRowProps): JSX.Element {
  return (
    <tr>
      <th scope="row" title={name}>
        {name}
      </th>
      {runs.map((run) => (
        <td key={run.id} title={textOf(valueOf(run))}>
          {labelOf(valueOf(run), run)}
        </td>
      ))}
    </tr>
  )
}

const ParamRow = (row: RowProps): JSX.Element => (
  <TextRow
    {...row}
    valueOf={(run) => fieldOf(run, `param:${row.name}`)}
    labelOf={(value, run) =>
      differsFromBaseline(`param:${row.name}`, run) ? <mark>{paramLabel(value)}</mark> : paramLabel(value)
    }
  />
)

const SummaryRow = (row: RowProps): JSX.Element => (
  <TextRow
    {...row}
    valueOf={(run) => fieldOf(run, `summary:${row.name}`)}
    labelOf={(value, run) => (
      <>
        {typeof value === 'number' ? formatValue(value, row.name) : paramLabel(value)}
        <Delta
          value={value}
          from={baselineValue(`summary:${row.name}`, run)}
          name={row.name}
          goal={goalOf([run], row.name).goal}
        />
      </>
    )}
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
