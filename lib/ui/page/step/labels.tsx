/** Labels the steps of a list with their declared axis, without a request for each item. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { greatest, least } from '../../../base/extremes.ts'
import { AXIS_EXACT_STEPS_MAX } from '../../limits.ts'
import { axisOfRole, type AxisSeries, axisText, isSuperseded, stepsText } from '../../model/core-axis.ts'
import type { Sent } from '../../model/core-frame.ts'
import type { Steps } from '../../model/core-pointer.ts'
import { axisValueAt } from '../../model/core-readout.ts'
import type { LoggedStep } from '../../types.ts'
import { allMetrics, follow, loadedMetrics, runs, view, withAllMetrics } from '../store.ts'
import { count } from '../words.ts'
import { declaredAxis, readAxis } from './axis.tsx'

export interface RunStep extends Omit<LoggedStep, 'step'> {
  run: string
  /** Null or negative: the item has no step. */
  step: number | null
  /** Without it, the axis is that of the whole role. */
  metric?: string
}

export interface StepLabels {
  /** The axis, if all items have the same. */
  name: string | null
  /** Such as `3`; null without an axis value. */
  value: (item: RunStep) => string | null
  /** Such as `epoch 3`, or else `step 1,200`. */
  text: (item: RunStep, word?: string) => string
  /** For a column whose heading is `name`, or else "Step". */
  cell: (item: RunStep) => string
}

interface Query {
  metric: string
  ids: string[]
  steps: Steps
}
type Loaded = Query & { series: Sent[] }
type OnAxis = { run: string; metric: string; step: number }

function axisNameOf({ run: id, role, metric }: RunStep): string | null {
  const listed = runs.value.get(id)
  if (listed === undefined) return null
  const run = withAllMetrics(listed)
  if (metric !== undefined) return declaredAxis(run, [metric])
  // In a large directory, the metrics that are not loaded may declare another axis.
  const name = loadedMetrics.value === null || allMetrics.value.has(id) ? axisOfRole(run, role) : null
  return name === null || view.value.x === 'step' ? null : name
}

function queriesOf(items: readonly OnAxis[], keyOf: (item: OnAxis) => string): Query[] {
  return [...Map.groupBy(items, keyOf).values()].map((group) => {
    const steps = group.map(({ step }) => step)
    const ids = [...new Set(group.map(({ run }) => run))]
    return { metric: group[0]?.metric ?? '', ids, steps: [least(steps), greatest(steps)] }
  })
}

/** Keeps the previous answers until the next arrive, so that scrolling does not blank the labels. */
function useQueries(queries: readonly Query[]): Loaded[] {
  const [loaded, setLoaded] = useState<Loaded[]>([])
  useEffect(() => {
    if (queries.length === 0) return loaded.length > 0 ? setLoaded([]) : undefined
    let isStale = false
    const load = async (): Promise<unknown> => {
      const reads = queries.map(({ ids, metric, steps }) => readAxis(ids, metric, steps).catch(() => null))
      const answers = await Promise.all(reads)
      if (!isStale) setLoaded(queries.map((query, at) => ({ ...query, series: answers[at] ?? [] })))
      return answers.includes(null) ? 'again' : null
    }
    const followed = queries.flatMap(({ ids }) => ids)
    const stop = follow(followed, load)
    return () => {
      isStale = true
      stop()
    }
  }, [JSON.stringify(queries)])
  return loaded
}

/** Undefined until it is loaded. */
function seriesAt(loaded: readonly Loaded[], { run, metric, step }: OnAxis): AxisSeries | undefined {
  const found = loaded.find(
    (one) => one.metric === metric && one.ids.includes(run) && step >= one.steps[0] && step <= one.steps[1],
  )
  return found && { metric, parts: found.series.flatMap((one) => (one.run === run ? one.columns : [])) }
}

/** The result labels these items, and any step between them. */
export function useStepLabels(items: readonly RunStep[]): StepLabels {
  const names = new Map<string, string | null>()
  const onAxis = (item: RunStep): OnAxis | null => {
    const { run, step } = item
    if (step === null || step < 0) return null
    const key = JSON.stringify([run, item.role, item.metric])
    if (!names.has(key)) names.set(key, axisNameOf(item))
    const metric = names.get(key)
    return !metric || isSuperseded(runs.peek().get(run), { ...item, step }) ? null : { run, metric, step }
  }
  const wanted = items.flatMap((item) => onAxis(item) ?? [])
  const ranges = useQueries(queriesOf(wanted, ({ metric }) => metric))
  const averaged = wanted.filter((item) => {
    const { x, isExact } = axisValueAt(seriesAt(ranges, item)?.parts ?? [], item.step)
    return Number.isFinite(x) && !isExact
  })
  const single = queriesOf(averaged, ({ metric, step }) => `${step} ${metric}`)
  const loaded = [...useQueries(single.length > AXIS_EXACT_STEPS_MAX ? [] : single), ...ranges]

  const [first = null, ...others] = new Set(names.values())
  const name = others.length === 0 ? first : null
  const value: StepLabels['value'] = (item) => {
    const known = onAxis(item)
    const axis = known && seriesAt(loaded, known)
    return axis === undefined ? '…' : known && axisText(axis, known.step)
  }
  const text: StepLabels['text'] = (item, word) => {
    const x = value(item)
    if (x !== null) return `${onAxis(item)?.metric} ${x}`
    return item.step === null ? '–' : stepsText(null, item.step, item.step, word)
  }
  const cell: StepLabels['cell'] = (item) => {
    if (name !== null) return value(item) ?? text(item)
    return item.step === null ? '–' : count(item.step)
  }
  return { name, value, text, cell }
}

/** A table cell's content. Commands take the stored step, so it stays available as the hover text. */
export function StepCell(props: { labels: StepLabels; of: RunStep; text?: string }): JSX.Element {
  const { labels, of, text = labels.cell(of) } = props
  if (labels.name === null || of.step === null) return <>{text}</>
  return <span title={stepsText(null, of.step)}>{text}</span>
}

/** Goes after a stored text that names a step. Nothing without an axis value. */
export function AxisNote({ labels, of }: { labels: StepLabels; of: RunStep }): JSX.Element | null {
  return labels.value(of) === null ? null : <span class="dim"> · {labels.text(of)}</span>
}

export const inRun = (run: string, logged: LoggedStep | undefined): RunStep => ({
  run,
  step: null,
  ...logged,
})

/** Such as `epoch 3`, for a step that is not in a list. */
export const RunStepText = (item: RunStep): JSX.Element => <>{useStepLabels([item]).text(item)}</>
