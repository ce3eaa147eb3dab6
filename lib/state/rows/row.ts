/** A merged row out of a sample. Pure: the same values give the same bits, live and on replay. */
import { jsonNumber } from '../../record/index.ts'
import type { Row } from '../../record/row.ts'
import { valueOf } from './mesh.ts'
import type { Metric } from '../model.ts'
import { quantiles, reduce, type Sample, type Stats, type View } from './reduce.ts'

/** Of a sample with one value per rank, in rank order. */
export function rowOf(
  metric: Metric, step: number, sample: Sample, view: View,
  marks: Pick<Row, 'expected' | 'sealed' | 'amended'>,
): Row {
  const stats = reduce(sample)
  const value = valueOf(sample, stats, view)
  return {
    metric: metric.name, step, value: value === null ? null : jsonNumber(value), count: stats.count,
    expected: marks.expected, ...figures(stats, sample), nan: stats.nan, inf: stats.inf,
    sealed: marks.sealed, amended: marks.amended, role: metric.role,
  }
}

type Figures = Pick<
  Row, 'mean' | 'min' | 'max' | 'minRank' | 'maxRank' | 'std' | 'sum' | 'median' | 'p95' | 'last'
>

function figures(stats: Stats, sample: Sample): Figures {
  if (stats.count === 0) {
    return {
      mean: null, min: null, max: null, minRank: null, maxRank: null, std: null, sum: null, median: null,
      p95: null, last: null,
    }
  }
  const { median, p95 } = quantiles(sample, stats)
  const { mean, min, max, minRank, maxRank, std, sum, last } = stats
  return {
    mean: jsonNumber(mean), min, max, minRank, maxRank, std: jsonNumber(std), sum: jsonNumber(sum), median,
    p95, last,
  }
}
