/** The restarts and rewinds of a run, placed on one of its curves. Pure. */
import type { RunLine } from '../types.ts'
import { type AxisSeries, stepsText } from './core-axis.ts'
import { axisValueAt } from './core-readout.ts'
import { globMatcher } from '../../record/glob.ts'
import type { Columns } from './core-series.ts'

export interface Mark {
  x: number
  /** The first point of the curve at or after the event. */
  at: number
  /** `change`: a launch with another config or other code. */
  kind: 'restart' | 'rewind' | 'change'
  text: string
}

interface Points {
  xs: Float64Array
  columns: Pick<Columns, 'step' | 'lastStep' | 'time' | 'lastTime'>
  axis?: AxisSeries
}

/** Events outside the curve have no mark. A restart and the rewind that it began with share one. */
export function marksOf(
  run: Pick<RunLine, 'restarts' | 'rewinds' | 'metrics'>,
  metric: string,
  { xs, axis, columns: { step, lastStep, time, lastTime } }: Points,
  isByStep: boolean,
): Mark[] {
  if (run.restarts === undefined && run.rewinds === undefined) return []
  const role = run.metrics.find((one) => one.metric === metric)?.role
  const isOwn = (event: { role: string }): boolean => role === undefined || event.role === role
  const restarts = new Set(run.restarts?.filter(isOwn).map(({ at }) => at))
  const changes = new Map(run.restarts?.filter(isOwn).map(({ at, changed }) => [at, changed]))
  const described = (began: number | null, kind: Mark['kind'], text: string): Pick<Mark, 'kind' | 'text'> => {
    const changed = began === null ? undefined : changes.get(began)
    return changed === undefined ? { kind, text } : { kind: 'change', text: `${text}. Changed ${changed}` }
  }
  const marks: Mark[] = []
  for (const rewind of run.rewinds?.filter(isOwn) ?? []) {
    if (rewind.metrics?.some((glob) => globMatcher(glob)(metric)) === false) continue
    const began = [...restarts].findLast((at) => at <= rewind.at) ?? Infinity
    const isRestart = !lastTime.some((one) => one >= began && one < rewind.at) && restarts.delete(began)
    const at = lastStep.findIndex((one) => one >= rewind.step)
    if (at < 0 || (at === 0 && step[0]! > rewind.step)) continue
    const what = isRestart ? 'Restarted and rewound' : 'Rewound'
    const text = `${what} to ${stepsText(axis, rewind.step)}`
    const x = isByStep ? rewind.step : axisValueAt(axis?.parts ?? [], rewind.step, axis?.exactX).x
    marks.push({
      x: Number.isFinite(x) ? x : xs[at]!,
      at,
      ...described(isRestart ? began : null, 'rewind', text),
    })
  }
  for (const began of restarts) {
    const at = lastTime.findIndex((one) => one >= began)
    const isRedundant = changes.get(began) === undefined && marks.some((mark) => mark.at === at)
    if (at < 0 || time[0]! >= began || isRedundant) continue
    marks.push({ x: xs[at]!, at, ...described(began, 'restart', 'Restarted') })
  }
  return marks
}
