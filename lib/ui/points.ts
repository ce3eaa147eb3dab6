/**
 * What single ranks logged, which is read from the whole ledger each time: so what is asked of a run that
 * goes on is read anew only when that takes a small part of the time.
 */
import { monotonicMs } from '../base/clock.ts'
import { MAP_COLUMNS_MAX, MAP_COST_MAX, POINTS_KEPT_MAX, SERIES_BUCKETS_MAX } from './limits.ts'
import type { Column, Table } from '../query/core-table.ts'
import { openToRead } from '../query/index.ts'
import { pointTables } from '../query/tables.ts'
import { RankMapBuilder, type Basis } from './core-rank-map.ts'
import type { RankMap } from './core-frame.ts'
import { Series } from './core-series.ts'
import { Joins } from './joins.ts'

interface Kept {
  value: Promise<unknown>
  at: number
  tookMs: number
}

export class Points {
  readonly #kept = new Map<string, Kept>()

  /** `late`: when each rank logged the metric, whatever its values. */
  mapOf(dir: string, metric: string, basis: Basis): Promise<RankMap> {
    return this.#keep(JSON.stringify([dir, metric, basis]), async () => {
      const builder = new RankMapBuilder(MAP_COLUMNS_MAX, basis)
      await read(dir, [metric], null, (point) => {
        builder.add(point.step, point.rank, basis === 'late' ? point.time : point.value)
      })
      return builder.map(metric)
    })
  }

  /** Of one rank, by metric. */
  seriesOf(dir: string, metrics: readonly string[], rank: number): Promise<ReadonlyMap<string, Series>> {
    return this.#keep(JSON.stringify([dir, metrics, rank]), async () => {
      const found = new Map(metrics.map((metric) => [metric, new Series(SERIES_BUCKETS_MAX)]))
      await read(dir, metrics, rank, ({ metric, step, value, time }) => {
        const isOdd = !Number.isFinite(value)
        found
          .get(metric)!
          .add(
            {
              step,
              value,
              min: value,
              max: value,
              minRank: rank,
              maxRank: rank,
              count: 1,
              expected: 1,
              nan: isOdd ? 1 : 0,
              inf: 0,
            },
            time,
          )
      })
      return found
    })
  }

  #keep<Value>(key: string, make: () => Promise<Value>): Promise<Value> {
    const begun = monotonicMs()
    const known = this.#kept.get(key)
    if (known !== undefined && (begun - known.at) * MAP_COST_MAX < known.tookMs) {
      return known.value as Promise<Value>
    }
    const value = make()
    const kept: Kept = { value, at: begun, tookMs: Infinity }
    this.#kept.set(key, kept)
    // What was not wanted for longest makes room.
    if (this.#kept.size > POINTS_KEPT_MAX) this.#kept.delete(this.#kept.keys().next().value!)
    value.then(
      () => {
        kept.at = monotonicMs()
        kept.tookMs = kept.at - begun
      },
      () => this.#kept.delete(key),
    )
    return value
  }
}

interface Point {
  metric: string
  step: number
  rank: number
  value: number
  /** By the aggregator's clock, ms since the epoch. */
  time: number
}

async function read(
  dir: string,
  metrics: readonly string[],
  rank: number | null,
  take: (point: Point) => void,
): Promise<void> {
  const ledger = openToRead(dir)
  try {
    const joins = new Joins().read(ledger)
    for (const table of pointTables(ledger, { series: metrics, rank, merged: true })) {
      takeAll(table, new Set(metrics), joins, take)
      // Other requests have their turn.
      await new Promise(setImmediate)
    }
  } finally {
    ledger.close()
  }
}

function takeAll(
  { length, columns }: Table,
  wanted: ReadonlySet<string>,
  joins: Joins,
  take: (point: Point) => void,
): void {
  const column = (name: string): Column => columns.find((one) => one.name === name)!
  const numbers = (name: string): ArrayLike<number> => column(name).data as Exclude<Column['data'], string[]>
  const texts = (name: string): string[] => {
    const found = column(name)
    return found.type === 'dict' ? found.values : []
  }
  const [names, steps, ranks, values, times] = [
    numbers('metric'),
    numbers('step'),
    numbers('rank'),
    numbers('value'),
    numbers('time'),
  ]
  const [superseded, rejected, instances] = [numbers('superseded'), numbers('rejected'), numbers('instance')]
  const [roles, roleNames] = [numbers('role'), texts('role')]
  const charts = texts('metric').map((name) =>
    roleNames.map((role) => (wanted.has(`${name}/role/${role}`) ? `${name}/role/${role}` : name)),
  )
  const offsets = texts('instance').map((instance) => joins.of.get(instance)?.offset ?? 0)
  for (let row = 0; row < length; row++) {
    const metric = charts[names[row]!]![roles[row]!]!
    if (superseded[row] !== 0 || rejected[row]! >= 0) continue
    take({
      metric,
      step: steps[row]!,
      rank: ranks[row]!,
      value: values[row]!,
      time: times[row]! + offsets[instances[row]!]!,
    })
  }
}
