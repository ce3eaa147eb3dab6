/** Passes `replacements` and `overwritten` of the status to the stderr of the job that caused them. */
import type { Notice } from '../../journal/notices.ts'
import { overwrittenText, replacementText } from '../../record/replacements.ts'
import type { State } from '../../state/index.ts'
import { firstOf } from '../../state/model.ts'
import { REPLACEMENT_NOTICE_AFTER_MS } from '../limits.ts'
import type { Part } from '../part.ts'

/** @param run The ID or directory by which `rankzero export` finds the run. */
export function replacementNotices(state: State, run: string): Part {
  const earlierMembers = state.roster.ends.at(-1)?.members ?? 0
  let found: { notice: Notice; since: number; isDue: boolean }[] = []
  return {
    get notices() {
      return found.filter(({ isDue }) => isDue).map(({ notice }) => notice)
    },
    statusWritten({ replacements = [], updatedAt, endedAt }) {
      found = replacements.flatMap((one) => {
        const launch = state.timeline.launches.of({ name: one.role })[one.launch - 1]
        if (launch === undefined || firstOf(launch).index < earlierMembers) return []
        const id = `replaced:${one.role}:${one.launch}`
        const since = found.find(({ notice }) => notice.id === id)?.since ?? updatedAt
        const isDue = endedAt !== null || updatedAt - since >= REPLACEMENT_NOTICE_AFTER_MS
        return { notice: { id, line: replacementText(one, run) }, since, isDue }
      })
    },
  }
}

/** One line per job. It waits, because another rank may still declare the rewind. */
export function overwriteNotices(state: State, run: string): Part {
  const earlier = state.overwrites?.found?.points ?? 0
  let since: number | null = null
  let notices: Notice[] = []
  return {
    get notices() {
      return notices
    },
    statusWritten({ overwritten, updatedAt, endedAt }) {
      if (overwritten === undefined || overwritten.points <= earlier) {
        since = null
        return
      }
      since ??= updatedAt
      if (endedAt === null && updatedAt - since < REPLACEMENT_NOTICE_AFTER_MS) return
      notices = [{ id: `overwritten:${earlier}`, line: overwrittenText(overwritten, run) }]
    },
  }
}
