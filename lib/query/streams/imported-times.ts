/** An import closes thousands of rows at once, so the time of that note is not the time of a row. */
import type { StreamRow } from '../../backend/port.ts'
import { present, valueAt } from '../../base/assert.ts'
import { entryAt } from '../../derived/positions.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { Members } from '../../state/membership/members.ts'
import { shapeOf } from '../../state/shaped-groups.ts'
import { outlined } from '../reading.ts'

/** By metric name and step. */
type Times = Map<string, Map<number, number>>

/** Returns a function that gives the rows which close at a position the times of their source file. */
export function importedTimes(
  ledger: Ledger,
  members: Members,
): (rows: StreamRow[], pos: number) => StreamRow[] {
  let known = { pos: 0, times: new Map() as Times }
  let isImport: boolean | undefined
  return (rows, pos) => {
    // The importer is the first process of its run.
    if (rows[0]?.of[0] !== 0) return rows
    isImport ??= members.list[0]?.unpack().open?.['source'] === 'import'
    if (!isImport) return rows
    if (known.pos !== pos) known = { pos, times: timesBefore(ledger, members, pos) }
    return rows.map((one) => {
      const at = known.times.get(one.row.metric)?.get(one.row.step) ?? one.at
      return { ...one, at, time: at }
    })
  }
}

/** The importer closes the rows of each batch before it writes the next one. */
function timesBefore(ledger: Ledger, members: Members, pos: number): Times {
  const times: Times = new Map()
  const member = present(members.list[0], 'an import has a process')
  let [entry] = entryAt(ledger, pos)
  while (entry?.type === 'note') [entry] = entry.pos > 1 ? entryAt(ledger, entry.pos - 1) : []
  const batch = entry === undefined ? null : outlined(entry.data)
  if (batch === null) return times
  for (const group of batch.groups) {
    for (const { name } of shapeOf(member, batch, group)?.metrics ?? []) {
      const byStep = times.get(name) ?? new Map<number, number>()
      times.set(name, byStep)
      for (let i = 0; i < group.count; i++) byStep.set(valueAt(group.steps, i), valueAt(group.times, i))
    }
  }
  return times
}
