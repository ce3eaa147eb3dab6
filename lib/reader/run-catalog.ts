/** The catalog of a directory's runs, which the command, both clients and the dashboard share. */
import { wallMs } from '../base/clock.ts'
import { Catalog, type Entry } from './catalog/index.ts'
import type { RunOutline } from './core-outline.ts'
import type { Reading, RunSummary } from './run-summary.ts'
import { isCut } from './status-watcher.ts'
import { outlineOf } from './verdict.ts'

export interface Cataloged {
  /** Its `metrics` is empty. */
  summary: RunSummary
  outline: RunOutline
  /** It has only the metrics that status.json had room for. */
  isCut: boolean
}

export class RunCatalog {
  readonly #catalog: Catalog<Cataloged>
  readonly #needsAll: boolean

  /** @param needsAll Whether the caller reads, and needs, the metrics that status.json has no room for. */
  constructor(parent: string, needsAll = true) {
    this.#catalog = new Catalog(parent, 'runs')
    this.#needsAll = needsAll
  }

  /** Null if the run must be read. */
  take(dir: string): Entry<Cataloged> | null {
    const entry = this.#catalog.take(dir)
    return this.#needsAll && entry?.facts.isCut === true ? null : entry
  }

  add({ summary, status, fingerprint }: Reading): Entry<Cataloged> {
    const isShort = status !== null && isCut(status)
    // A metric without a value is not counted, whichever list has read the run.
    const metricCount = isShort ? summary.metricCount : summary.metrics.length
    const facts: Cataloged = {
      summary: { ...summary, metrics: [], metricCount },
      outline:
        status === null ? { verdict: { is: 'bad', text: summary.why ?? '' } } : outlineOf(status, wallMs()),
      isCut: isShort,
    }
    return this.#catalog.add(summary.dir, fingerprint, facts, summary.metrics)
  }

  save(): void {
    this.#catalog.save()
  }
}
