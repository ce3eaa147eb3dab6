/** The runs of a directory, oldest first. An ended run comes from the catalog until it changes. */
import { count, progress } from '../base/terminal.ts'
import type { LedgerStatus } from '../query/status/status-of-ledger.ts'
import type { Entry } from './catalog/index.ts'
import { listRuns, type FoundRun } from './find-run.ts'
import { RunCatalog, type Cataloged } from './run-catalog.ts'
import { readRun, readRunSync, type RunSummary } from './run-summary.ts'
import { Viewer } from './status-watcher.ts'

/** A run of a list. `facts.metrics` is empty: unpack those that are needed from `metrics`. */
export type ListEntry = Entry<RunSummary>

/** Without `needsAll`, a run may lack the metrics that status.json has no room for, and no ledger is read. */
export async function* listEntries(dir: string, needsAll = true): AsyncGenerator<ListEntry> {
  const catalog = new RunCatalog(dir, needsAll)
  for (const [found, cached] of lookUp(dir, catalog)) {
    yield listed(cached ?? catalog.add(await readRun(found, new Viewer(found, needsAll ? '*' : undefined))))
  }
  catalog.save()
}

/** Like `listEntries` with all metrics, for a caller that cannot wait. */
export function listEntriesSync(dir: string, Reader: typeof LedgerStatus): ListEntry[] {
  const catalog = new RunCatalog(dir)
  const entries = Array.from(lookUp(dir, catalog), ([found, cached]) =>
    listed(cached ?? catalog.add(readRunSync(found, new Viewer(found, '*'), Reader))),
  )
  catalog.save()
  return entries
}

const listed = ({ fingerprint, facts, metrics }: Entry<Cataloged>): ListEntry => ({
  fingerprint,
  facts: facts.summary,
  metrics,
})

/** On a terminal, it shows how far the caller has come. */
function* lookUp(dir: string, catalog: RunCatalog): Generator<[FoundRun, Entry<Cataloged> | null]> {
  const cached = new Map<string, Entry<Cataloged> | null>()
  const runs = listRuns(dir, (path) => cached.set(path, catalog.take(path)).get(path) !== null)
  const line = progress()
  try {
    for (const [at, found] of runs.entries()) {
      const entry = cached.get(found.dir) ?? null
      if (entry === null) line.show(`rankzero: cataloging runs, ${count(at)} of ${count(runs.length)}`)
      // The ID of a renamed run can depend on where a link leads.
      yield [found, entry?.facts.summary.run === found.run ? entry : null]
    }
  } finally {
    line.clear()
  }
}
