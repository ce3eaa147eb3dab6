/** `rankzero export --follow`: one JSON line per event. */
import { say } from '../../base/terminal.ts'
import type { FollowOptions, RunEvent } from '../../query/follow/events.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { followRun } from '../../reader/follow.ts'
import { followRuns } from '../../reader/follow-runs.ts'
import { jsonNumber } from '../../record/index.ts'
import { EXPONENT_FROM, jsonLine } from '../../record/row.ts'
import { streamSink } from '../io/sink.ts'

/** @param found A run, or the descriptor of a session's list of runs. */
export async function printEvents(found: FoundRun | number, options: FollowOptions): Promise<void> {
  const warn = (what: string): void => say(`damaged: ${what}`)
  const events =
    typeof found === 'number' ? followRuns(found, options, warn) : followRun(found, options, warn)
  const sink = streamSink(process.stdout)
  let flush: NodeJS.Immediate | undefined
  try {
    for await (const event of events) {
      // Lines are collected only until the follower pauses.
      flush ??= setImmediate(() => {
        flush = undefined
        sink.end().catch(() => {})
      })
      await sink.write(`${lineOf(event)}\n`)
    }
  } finally {
    await sink.end()
  }
}

const isPlain = (cell: unknown): boolean =>
  typeof cell === 'number'
    ? Math.abs(cell) < EXPONENT_FROM && !Object.is(cell, -0)
    : typeof cell !== 'object' || cell === null

/** A row is written as by `export`, which keeps NaN, -0 and large integers exact. */
function lineOf(event: RunEvent): string {
  if (event.type !== 'row' || Object.values(event.row).every(isPlain)) return JSON.stringify(event)
  const cells = Object.entries(event.row).map(
    ([name, cell]) => [name, typeof cell === 'number' ? jsonNumber(cell) : cell] as const,
  )
  const rest = JSON.stringify({ ...event, type: undefined, row: undefined }).slice(1)
  return `{"type":"row","row":${jsonLine(Object.fromEntries(cells)).trimEnd()},${rest}`
}
