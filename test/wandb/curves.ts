/** What W&B's charts end with, from the lines of a history. */
import { ownAxisOf, STEP_AXIS } from '../../lib/backend/wandb/core-step.ts'

type Line = Readonly<Record<string, unknown>>

/**
 * The newest value of each series at each true step. A null withdraws a statistic. NaN and infinities are
 * the strings of `parseLine`. A declared axis also has the values that `step_sync` has repeated.
 * @param history The lines in their order: `server.run.history`, or `job.fileHistory()`.
 */
export function curvesOf(history: readonly Line[]): Record<string, Record<number, unknown>> {
  const curves: Record<string, Record<number, unknown>> = {}
  for (const line of history) {
    const ownAxes = Object.keys(line)
      .filter((name) => name.startsWith('torch/'))
      .map(ownAxisOf)
    for (const [name, value] of Object.entries(line)) {
      if (['_step', '_timestamp', '_runtime', STEP_AXIS, ...ownAxes].includes(name)) continue
      const own = name.startsWith('torch/') ? line[ownAxisOf(name)] : undefined
      const [curve, step] = [(curves[name] ??= {}), Number(own ?? line[STEP_AXIS])]
      if (value === null) delete curve[step]
      else curve[step] = value
    }
  }
  return curves
}

/** As `curvesOf`, but only the values whose line has the x axis that the run declares, and over that axis. */
export function chartOf(
  { history, axes }: { history: readonly Line[]; axes: Readonly<Record<string, string>> },
  name: string,
): Record<number, unknown> {
  const axis = axes[name] ?? '_step'
  return Object.fromEntries(
    history.filter((line) => name in line && axis in line).map((line) => [line[axis], line[name]]),
  )
}
