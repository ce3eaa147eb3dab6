/** Gives each chart its own name when several roles log one metric. Pure. */
import { DEFAULT_ROLE } from '../../record/index.ts'
import { uniqueAxisNames, uniqueNames } from '../../record/role-names.ts'
import type { RunStatus } from '../../record/run-status.ts'

interface Named {
  metric: string
  role?: string
  stepMetric?: string
}

export function withChartNames<One extends Named>(metrics: readonly One[]): One[] {
  const [names, axes] = [uniqueNames(metrics), uniqueAxisNames(metrics)]
  return metrics.map((one, i) => ({
    ...one,
    metric: names[i]!,
    ...(one.stepMetric && { stepMetric: axes[i] }),
  }))
}

export function statusWithChartNames<Status extends RunStatus>(status: Status): Status {
  const metrics = withChartNames(status.metrics)
  const names = new Set(metrics.map(({ metric }) => metric))
  const firstNaN = status.health.firstNaN.map((one) => {
    const name = `${one.metric}/role/${one.role ?? DEFAULT_ROLE}`
    return names.has(name) ? { ...one, metric: name } : one
  })
  return { ...status, metrics, health: { ...status.health, firstNaN } }
}
