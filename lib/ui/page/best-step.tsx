/** All metrics of some runs, each at the step where one metric was best. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { type AxisSeries, stepsText } from '../model/core-axis.ts'
import {
  bestStepOf,
  STEP_FIELDS,
  valuesAtStep,
  type ReadSeries,
  type StepValue,
} from '../model/core-best-step.ts'
import { declaredMetrics, goalOf, type Goal } from '../model/core-best.ts'
import { inSight } from '../model/core-list.ts'
import { TABLE_NAMES_SHOWN } from '../limits.ts'
import type { RunLine } from '../types.ts'
import { runQueries } from './client.ts'
import { Dialog } from './dialog.tsx'
import { errorText } from './request.ts'
import { nameOf, RunName } from './run-name.tsx'
import { loadAxis, StepText } from './step/axis.tsx'
import { baselineRun, client, loadedMetrics } from './store.ts'
import { Delta } from './table/values.tsx'
import { count, formatValue } from './words.ts'

type Runs = readonly RunLine[]

/** Each request narrows the search for a step by up to this factor. */
const BUCKETS = 300
/** The pause (ms) before asking again while the server is still reading a run. */
const PART_MS = 250

/** The metrics that have a best step: the declared ones, then those whose name implies a direction. */
export function metricsWithGoal(runs: Runs, names: readonly string[]): string[] {
  const guessed = names.filter((name) => goalOf([], name).goal !== null)
  const isValidation = (name: string): number => Number(/val|test/i.test(name))
  const all = [...declaredMetrics(runs), ...guessed.toSorted((a, b) => isValidation(b) - isValidation(a))]
  return [...new Set(all)].slice(0, TABLE_NAMES_SHOWN)
}

const readerOf =
  (run: string): ReadSeries =>
  async (metrics, from, to) => {
    const asked = { metrics, from, to, most: BUCKETS, rank: null }
    for (;;) {
      const { series, isPart } = await client.series([run], asked, STEP_FIELDS)
      if (!isPart) return series
      await new Promise((done) => setTimeout(done, PART_MS))
    }
  }

interface AtStep {
  step: number | null
  axis: AxisSeries | null
  values: ReadonlyMap<string, StepValue>
}

async function load(
  run: RunLine,
  metric: string,
  goal: Goal | null,
  names: readonly string[],
): Promise<AtStep> {
  const read = readerOf(run.id)
  const step = declaredStep(run, metric) ?? (goal && (await bestStepOf(read, metric, goal)))
  if (step === null) return { step, axis: null, values: new Map() }
  const axis = await loadAxis(run, [metric], [step, step])
  return { step, axis, values: await valuesAtStep(read, names, step) }
}

const bestStepText = ({ step, axis }: AtStep): string =>
  step === null ? 'unknown' : axis === null ? count(step) : stepsText(axis, step)

const declaredStep = ({ metrics }: RunLine, name: string): number | undefined =>
  metrics.find(({ metric }) => metric === name)?.bestStep

/** One run after the other, so that many runs do not keep the server from answering charts. */
function useValues(runs: Runs, metric: string, names: readonly string[]): [Map<string, AtStep>, string] {
  const [found, setFound] = useState(new Map<string, AtStep>())
  const [problem, setProblem] = useState('')
  const key = JSON.stringify([
    runs.map((run) => [run.id, run.state, declaredStep(run, metric)]),
    metric,
    names,
  ])
  useEffect(() => {
    let isCurrent = true
    const loadAll = async (): Promise<void> => {
      for (const run of runs) {
        const one = await load(run, metric, goalOf(runs, metric).goal, names)
        if (!isCurrent) return
        setFound((before) => new Map(before).set(run.id, one))
      }
    }
    setProblem('')
    loadAll().catch((error: unknown) => setProblem(errorText(error)))
    return () => {
      isCurrent = false
    }
  }, [key])
  return [found, problem]
}

interface RowsProps {
  runs: Runs
  metric: string
  names: readonly string[]
}

/** Table rows with one column per run. Give it `metric` as its key. */
export function BestStepRows({ runs, metric, names }: RowsProps): JSX.Element {
  const [found, problem] = useValues(runs, metric, names)
  const baseline = found.get(baselineRun.value?.id ?? '')
  const cell = (run: RunLine, name: string, goal: Goal | null): JSX.Element => {
    const { id } = run
    const own = found.get(id)
    const one = own?.values.get(name)
    if (one === undefined) {
      return (
        <td key={id} class="dim">
          {own === undefined ? '…' : '–'}
        </td>
      )
    }
    return (
      <td key={id} title={String(one.value)} data-metric={name} data-value={one.value}>
        {formatValue(one.value, name)}
        {one.step !== own!.step && (
          <small>
            {' at '}
            <StepText run={run} metric={name} step={one.step} />
          </small>
        )}
        {own !== baseline && (
          <Delta value={one.value} from={baseline?.values.get(name)?.value} {...{ name, goal }} />
        )}
      </td>
    )
  }
  return (
    <>
      <tr class="best-step">
        <th scope="row">Best step</th>
        {runs.map(({ id }) => (
          <td key={id}>{found.has(id) ? bestStepText(found.get(id)!) : problem || '…'}</td>
        ))}
      </tr>
      {names.map((name) => {
        const { goal } = goalOf(runs, name)
        return (
          <tr key={name}>
            <th scope="row" title={name}>
              {name}
            </th>
            {runs.map((run) => cell(run, name, goal))}
          </tr>
        )
      })}
    </>
  )
}

/** One run beside the baseline. `metric` is the one that is chosen at first. */
export function BestStepDialog({ run, metric }: { run: RunLine; metric?: string }): JSX.Element {
  const baseline = baselineRun.peek()
  const [runs, setRuns] = useState(baseline === undefined || baseline.id === run.id ? [run] : [run, baseline])
  const [chosen, choose] = useState(metric)
  const [search, setSearch] = useState('')
  const [problem, setProblem] = useState('')
  useEffect(() => {
    // In a large directory, the run list has only the metrics of its columns.
    if (loadedMetrics.peek() === null) return
    runQueries.metrics(runs.map(({ id }) => id)).then(
      (all) => setRuns(runs.map((one) => ({ ...one, ...all.find(({ id }) => id === one.id) }))),
      (error: unknown) => setProblem(errorText(error)),
    )
  }, [])
  const all = inSight(runs[0]!.metrics.map((one) => one.metric))
  const offered = [...new Set([...metricsWithGoal(runs, all), ...(metric === undefined ? [] : [metric])])]
  const by = chosen ?? offered[0]
  const names = all.filter((name) => name.toLowerCase().includes(search.trim().toLowerCase()))
  return (
    <Dialog title="Metrics at the best step" subject={<bdi>{nameOf(run)}</bdi>} problem={problem} isWide>
      {by === undefined ? (
        <p>No metric has a known direction. Declare one with run.define("val/acc", best="max").</p>
      ) : (
        <>
          <div class="best-step-bar">
            <select
              aria-label="Best step of"
              value={by}
              onChange={(event) => choose(event.currentTarget.value)}
            >
              <BestStepOptions names={offered} />
            </select>
            <input
              type="search"
              aria-label="Search metrics"
              placeholder="Search metrics"
              onInput={(event) => setSearch(event.currentTarget.value)}
            />
          </div>
          <div class="compare">
            <table aria-label="Metrics at the best step">
              {runs.length > 1 && <Heads runs={runs} />}
              <tbody>
                <BestStepRows key={by} runs={runs} metric={by} names={names.slice(0, TABLE_NAMES_SHOWN)} />
              </tbody>
            </table>
          </div>
          {names.length > TABLE_NAMES_SHOWN && (
            <small>Search to find {count(names.length - TABLE_NAMES_SHOWN)} more.</small>
          )}
        </>
      )}
    </Dialog>
  )
}

export const BestStepOptions = ({ names }: { names: readonly string[] }): JSX.Element => (
  <>
    {names.map((name) => (
      <option key={name} value={name}>
        At the best {name}
      </option>
    ))}
  </>
)

const Heads = ({ runs }: { runs: Runs }): JSX.Element => (
  <thead>
    <tr>
      <td />
      {runs.map((run, at) => (
        <th scope="col" key={run.id} title={nameOf(run)}>
          {at === 0 ? <RunName run={run} /> : 'Baseline'}
        </th>
      ))}
    </tr>
  </thead>
)
