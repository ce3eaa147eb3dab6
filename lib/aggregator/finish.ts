/** The end of a run, and the exit of its aggregator, which may come without that end. */
import { monotonicMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { removeMeeting, removeShared } from '../lock/index.ts'
import { silentMembers } from '../state/membership/lost.ts'
import { outcomeOf } from '../state/outcome.ts'
import type { Ears as Listener } from './listen.ts'
import type { ServedRun } from './services.ts'
import type { ReplayedRun } from './start.ts'

/** Closes all rows, delivers them, and commits the final status. Returns the exit status of the process. */
export async function finishRun(run: ServedRun): Promise<number> {
  const { options, lifetime, committer, session, state, parts, outboxes, status: reporter } = run
  const deadline = monotonicMs() + options.endMs
  try {
    committer.stopGrouping()
    await session.drain()
    await closeAllRows(run, deadline)
    await parts.finish()
    const endedAt = (reporter.endedAt = standingEnd(state) ?? run.clock())
    const { status } = outcomeOf(state)
    const written = reporter.write()
    if (run.naming.mayDeliver && written !== null) {
      await reporter.events.end(written, status)
      await outboxes.finish(status, options.endMs, () => parts.uploads.keepsWaiting(status))
    }
    await parts.beforeEnd()
    await session.end(status, endedAt)
    await parts.afterEnd(Math.max(deadline, parts.uploads.waitedAt + options.endMs) - monotonicMs())
    lifetime.log(`ended: ${session.last.status}`)
    return 0
  } catch (error) {
    lifetime.log(`cannot finish the run: ${messageOf(error)}; run rankzero sync ${run.election.run}`)
    return 1
  }
}

/** A `sync` only delivers, so the run keeps its end time unless a process has joined since. */
function standingEnd({ roster }: ServedRun['state']): number | undefined {
  const last = roster.ends.at(-1)
  if (last === undefined) return undefined
  const isResumed = roster.list.slice(last.members).some((one) => one.unpack().origin.role !== 'agent')
  return isResumed ? undefined : last.at
}

/** Exits, verdicts on rank conflicts and rewinds come first, because the rows depend on them. */
async function closeAllRows({ state, committer, clock, parts }: ServedRun, deadline: number): Promise<void> {
  for (;;) {
    if (state.timeline.dueCount > 0) await parts.rewinder.finishAll(deadline)
    const ends = silentMembers(state, clock())
    // Before the last rows go to backends, which may need a total as their x.
    if (ends.length === 0) await parts.rates?.catchUp()
    const notes = ends.length > 0 ? ends : state.drain(clock())
    if (notes.length === 0) return
    for (const note of notes) committer.push(note)
    await committer.settled()
  }
}

/** A start can fail at any stage. */
export type Acquired = ReplayedRun & Partial<ServedRun & { listener: Listener }>

export function release(run: Acquired): void {
  const { options, election, lifetime, session } = run
  const hasEnded = session.state === 'ended'
  lifetime.close()
  run.outboxes?.close()
  election.lockServers?.close()
  election.uploader?.close(!lifetime.isFenced && run.intake?.agents.helloAt === -Infinity)
  run.parts?.close()
  run.progress?.clear()
  if (!lifetime.isFenced) run.status?.write(hasEnded ? 'last' : 'now')
  // After the status: agents take the closed connection for the sign that it is written.
  run.listener?.close()
  // The names of locks and files are the other holder's by now; ours go with the process.
  if (lifetime.isFenced) return
  session.release()
  if (hasEnded) removeMeeting(options.lockDir, election.meeting)
  if (hasEnded && run.isMultiNode === true) removeShared(options.parent, election.meeting)
  run.fence?.release()
  run.ledger?.close()
  election.election.release()
}
