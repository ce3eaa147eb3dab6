/** What a job needs to know to continue each role of a run, as `status` shows it. Pure. */
import { STATE_JOB_CHARS, type Continuation } from '../../record/run-state.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { startsOf } from '../membership/archive-summary.ts'
import { axesOf, endsWith } from './axes.ts'
import { limitOf } from '../rows/surviving.ts'
import type { State } from '../index.ts'

export function continuationsOf(state: State): Pick<RunStatus, 'lastSteps' | 'continuations'> {
  const { members, metrics } = state.inside()
  const byRole = Map.groupBy(metrics.families, ({ role }) => role)
  const archived = state.archives.summaries.flatMap((summary) => summary.jobs)
  const recent = startsOf(members.recent.filter(({ rank }) => rank !== null))
  const jobs = Map.groupBy(archived.concat(recent), ({ role }) => role)
  const lastSteps: RunStatus['lastSteps'] = []
  const continuations = [...members.roles.values()].map(({ name: role, follows }) => {
    const continuation: Continuation = { jobs: {}, ...(follows !== null && { follows }) }
    for (const { meeting, first } of jobs.get(role) ?? []) {
      const job = meeting.slice(0, STATE_JOB_CHARS)
      continuation.jobs[job] = Math.min(continuation.jobs[job] ?? Infinity, Math.floor(first))
    }
    const { own, automatic } = axesOf(byRole.get(role) ?? [], limitOf)
    for (const { top } of own.slice(-1)) lastSteps.push({ role, step: top })
    if (automatic !== null && !own.some((axis) => endsWith(axis, automatic))) {
      continuation.optimizerSteps = automatic.top + 1
    }
    return { role, ...continuation }
  })
  return { lastSteps, continuations }
}
