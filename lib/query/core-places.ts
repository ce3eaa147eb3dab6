/** Tracks where each row of the row stream stands in the series of its metric. Pure. */
import type { Replacement } from '../backend/core-series.ts'
import type { Metric } from '../state/model.ts'
import type { Group } from '../state/row-stream.ts'
import { Replacements, type Rewound } from './core-replacements.ts'
import { ROW_TIME_AHEAD_MS } from './limits.ts'

export interface Place {
  nth: number
  firstAt: number
  time: number
  last: number
  isBehind: boolean
  replacement?: Replacement | undefined
}

/** By `Metric.id`. */
export interface RowCursor {
  places: Map<number, Place>
  rewound: Map<number, Rewound>
}

export class Places {
  readonly cursor: RowCursor
  readonly #replacements: Replacements
  readonly #amendments: Group[] = []

  constructor(cursor: RowCursor = { places: new Map(), rewound: new Map() }) {
    this.cursor = cursor
    this.#replacements = new Replacements(cursor.rewound)
  }

  /** Must see every group of the stream. */
  take(group: Group): void {
    if (group.amends) this.#amendments.push(group)
    else for (const metric of group.metrics) this.#follow(metric, group)
  }

  /** Call it after each ledger entry. Returns the marks of the entry's amended rows, by row number. */
  endEntry(): Map<number, Replacement> | null {
    return this.#amendments.length === 0 ? null : this.#replacements.amended(this.#amendments.splice(0))
  }

  /** The place of the metric's row that closed last. */
  of(metric: Metric): Place {
    return this.cursor.places.get(metric.id)!
  }

  #follow(metric: Metric, { at, step }: Group): void {
    const place = this.cursor.places.get(metric.id)
    if (place === undefined) {
      this.cursor.places.set(metric.id, { nth: 1, firstAt: at, time: at, last: step, isBehind: false })
      return
    }
    place.nth++
    place.replacement = this.#replacements.closed(metric, step)
    place.time = Math.max(at, Math.min(place.time + 1, at + ROW_TIME_AHEAD_MS))
    place.isBehind = step < place.last
    place.last = Math.max(place.last, step)
  }
}
