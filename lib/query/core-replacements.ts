/**
 * Marks the rows that replace rewound ones, for trackers that can only cut a series off and continue it.
 * Pure.
 *
 * Invariant: a row goes back to an earlier step only if every row that was written since is replaced with it,
 * so cutting the series there loses nothing.
 */
import type { Replacement } from '../backend/core-series.ts'
import type { Metric } from '../state/model.ts'
import type { Group } from '../state/rows/row-stream.ts'

export interface Rewound {
  /** Rows from this step on can be replaced. */
  floor: number
  /** Ascending: the steps written since the rewind, back to the newest row that closed for the first time. */
  written: number[]
  /** The step of a rewind that no row has reported yet. */
  unreported: number | null
}

export class Replacements {
  readonly #rewound: Map<number, Rewound>

  /** `rewound`: its state, by `Metric.id`, which it changes in place. */
  constructor(rewound = new Map<number, Rewound>()) {
    this.#rewound = rewound
  }

  /** For a row that closes for the first time. */
  closed(metric: Metric, step: number): Replacement | undefined {
    const its = this.#rewound.get(metric.id)
    if (its === undefined || step < its.floor || step <= (its.written.at(-1) ?? -1)) return undefined
    const marks = marksOf(its, its.written.length === 0)
    its.written = [step]
    its.floor = step
    return marks
  }

  /** For the groups of one `amend` note. The result is by row number. */
  amended(groups: readonly Group[]): Map<number, Replacement> {
    const marks = new Map<number, Replacement>()
    const rows = new Map<Metric, [n: number, step: number][]>()
    for (const { metrics, step, first, isRewind } of groups) {
      metrics.forEach((metric, i) => {
        if (isRewind === true) {
          const unreported = Math.min(step, this.#rewound.get(metric.id)?.unreported ?? step)
          this.#rewound.set(metric.id, { floor: step, written: [], unreported })
          rows.delete(metric)
        } else if (step >= (this.#rewound.get(metric.id)?.floor ?? Infinity)) {
          if (rows.get(metric)?.push([first + i, step]) === undefined) rows.set(metric, [[first + i, step]])
        }
      })
    }
    for (const [metric, all] of rows) {
      const its = this.#rewound.get(metric.id)!
      const { written } = its
      const steps = new Set(all.map(([, step]) => step))
      let cuts = written.length === 0
      for (; steps.has(written.at(-1) ?? -1); written.pop()) cuts = true
      for (const [n, step] of all) {
        if (step <= (written.at(-1) ?? -1)) continue
        marks.set(n, marksOf(its, cuts))
        written.push(step)
        cuts = false
      }
    }
    return marks
  }
}

function marksOf(its: Rewound, cuts: boolean): Replacement {
  const { unreported } = its
  its.unreported = null
  return { cuts, ...(unreported !== null && { rewoundTo: unreported }) }
}
