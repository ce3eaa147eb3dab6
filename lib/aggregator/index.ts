/**
 * Room aggregator: one process per run, on the head; takes every rank's records once, merges them, holds the
 * session.
 *
 * In: frames of agents. Out: the ledger, acknowledgements, status.json, the meeting file.
 * Invariants: everything it knows derives from ledger entries applied in order, live and on replay alike
 * (lib/state); nothing is acknowledged before it is durable (commit.ts); decisions are committed before
 * anything follows from them; the session ends once, with the status that its members prove.
 * It does not start anything, and it does not care whose child it is. A higher term in its ledger is another
 * process's: then it leaves and writes nothing more (docs/reference/failover.md).
 */
import { messageOf, RankzeroError } from '../base/errors.ts'
import { serveRun } from './aggregator.ts'
import { reportFailedStart } from './storage/disk-fault.ts'
import { winServed, type Served } from './open.ts'
import type { AggregatorOptions } from './options.ts'

export type { AggregatorOptions } from './options.ts'

/** Exit status of the process: 0, or that of the error that kept it from starting. */
export async function runAggregator(options: AggregatorOptions): Promise<number> {
  let won: Served | null = null
  try {
    won = await winServed(options)
    if (won === null) {
      options.tell({ taken: true })
      return 0
    }
    return await serveRun(options, won)
  } catch (error) {
    reportFailedStart(options, won, error)
    const known = error instanceof RankzeroError ? error : null
    const { code, remedy, detail, exit } = known ?? { code: 'INTERNAL', remedy: '', detail: {}, exit: 1 }
    options.tell({ error: { code, message: messageOf(error), remedy, detail } })
    return exit
  }
}
