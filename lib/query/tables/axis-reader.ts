/** Looks up single values of x axes. It opens the run at the first lookup. */
import type { Ledger } from '../../ledger/index.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { seriesOf } from '../core-series-names.ts'
import { historyOf, type History } from '../history.ts'
import { openToRead } from '../index.ts'
import { rowTablesOf } from './tables.ts'
import { collected } from './x-column.ts'

export class AxisReader {
  readonly #dir: string
  readonly #known = new Map<string, number | undefined>()
  #ledger: Ledger | undefined
  #history: History | undefined

  constructor(dir: string) {
    this.#dir = dir
  }

  /** The last merged value within `steps`. Undefined without one, or if the ledger cannot be read. */
  last(name: string, role: string | undefined, steps: readonly [number, number]): number | undefined {
    const key = JSON.stringify([name, role, steps])
    if (!this.#known.has(key)) this.#known.set(key, this.#read(name, role ?? DEFAULT_ROLE, steps))
    return this.#known.get(key)
  }

  close(): void {
    this.#ledger?.close()
  }

  #read(name: string, role: string, steps: readonly [number, number]): number | undefined {
    try {
      const ledger = (this.#ledger ??= openToRead(this.#dir))
      const history = (this.#history ??= historyOf(ledger, {}))
      const axis = history.metrics.get(name, role)
      if (axis === undefined) return undefined
      const series = [seriesOf(history.metrics, axis)]
      return collected(rowTablesOf(ledger, history, { series, steps })).values.at(-1)
    } catch {
      return undefined
    }
  }
}
