/** The place of each listed row on its declared x axis. Under wandb, the step is only a row number. */
import type { MetricStatus, RunStatus } from '../../record/run-status.ts'

/** The value of a metric's axis at a step; undefined if its x is unknown. */
export type AxisLabel = (metric: MetricStatus, step: number) => string | undefined

/** An axis is logged with its metrics, or shortly before them. */
const LOOK_BACK_STEPS = 1000

/** Reads the ledger only for rows that are older than the newest one of their axis. */
export async function withAxes<T>(
  dir: string,
  { metrics }: Pick<RunStatus, 'metrics'>,
  use: (label: AxisLabel) => T,
): Promise<T> {
  if (metrics.every(({ stepMetric }) => stepMetric === undefined)) return use(() => undefined)
  const { AxisReader } = await import('../../query/tables/axis-reader.ts')
  const reader = new AxisReader(dir)
  try {
    return use(({ stepMetric, role }, step) => {
      if (stepMetric === undefined) return undefined
      const newest = metrics.find((one) => one.metric === stepMetric && one.role === role)
      const steps = [Math.max(0, step - LOOK_BACK_STEPS), step] as const
      const x = newest && newest.step <= step ? newest.value : reader.last(stepMetric, role, steps)
      if (typeof x !== 'number' || !Number.isFinite(x)) return undefined
      return x.toLocaleString('en-US', Number.isInteger(x) ? {} : { maximumSignificantDigits: 6 })
    })
  } finally {
    reader.close()
  }
}
