/** `rankzero export --follow`: one JSON line per event. */
import { once } from 'node:events'
import { say } from '../../base/terminal.ts'
import type { RunEvent } from '../../query/follow/events.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { followRun, type FollowOptions } from '../../reader/follow.ts'
import { jsonNumber } from '../../record/index.ts'
import { jsonLine } from '../../record/row.ts'

export async function printEvents(found: FoundRun, options: FollowOptions): Promise<void> {
  for await (const event of followRun(found, options, (what) => say(`damaged: ${what}`))) {
    if (!process.stdout.write(`${lineOf(event)}\n`)) await once(process.stdout, 'drain')
  }
}

/** A row is written as by `export`, which keeps NaN, -0 and large integers exact. */
function lineOf(event: RunEvent): string {
  if (event.type !== 'row') return JSON.stringify(event)
  const cells = Object.entries(event.row).map(
    ([name, cell]) => [name, typeof cell === 'number' ? jsonNumber(cell) : cell] as const,
  )
  return `{"type":"row","row":${jsonLine(Object.fromEntries(cells)).trimEnd()},"cursor":"${event.cursor}"}`
}
