/** The list behind Python's `rankzero.runs()`, as frames. */
import type { Layout } from '../../reader/catalog/core-packed.ts'
import { queryEntries, type Narrowed, type RunQuery } from '../../reader/core-run-query.ts'
import { noRuns } from '../../reader/find-run.ts'
import { listEntries, type ListEntry } from '../../reader/run-entries.ts'
import type { RunSummary } from '../../reader/run-summary.ts'
import { jsonFrame, tableFrame } from './frames.ts'

async function matching(dir: string, query: RunQuery): Promise<Narrowed<RunSummary>[]> {
  const entries: ListEntry[] = []
  for await (const entry of listEntries(dir)) entries.push(entry)
  if (entries.length === 0) throw noRuns(dir)
  return queryEntries(entries, query).runs
}

/**
 * A JSON frame `{runs, layouts}`, then a table with the numbers of all runs (reader/catalog/core-packed.ts).
 * In place of its metrics, each run has the index of its layout and the byte offset of its numbers.
 */
export async function packedRunFrames(dir: string, query: RunQuery): Promise<Uint8Array[]> {
  const found = await matching(dir, query)
  const numbers = new Uint8Array(found.reduce((sum, { packed }) => sum + packed.numbers.length, 0))
  const layouts = new Map<Layout, number>()
  let end = 0
  const runs = found.map((run) => {
    const { packed } = run
    if (!layouts.has(packed.layout)) layouts.set(packed.layout, layouts.size)
    const metrics = [layouts.get(packed.layout), end]
    numbers.set(packed.numbers, end)
    end += packed.numbers.length
    return { ...run, packed: undefined, metrics }
  })
  const data = new Float64Array(numbers.buffer)
  return [
    ...jsonFrame({ runs, layouts: [...layouts.keys()].map(({ text }) => text) }),
    ...tableFrame({
      length: data.length,
      columns: [{ name: 'numbers', type: 'f64', data, exact: true, nulls: null }],
    }),
  ]
}
