/** Names for trackers and charts, which identify a metric by its name alone. Pure. */
import type { Metrics } from '../state/metrics.ts'
import type { Metric } from '../state/model.ts'

/** The first role that uses a name keeps it; for later roles it becomes `<metric>/role/<role>`. */
export const seriesOf = (metrics: Metrics, metric: Metric): string =>
  (metrics.get(metric.name) ?? metric) === metric ? metric.name : `${metric.name}/role/${metric.role}`
