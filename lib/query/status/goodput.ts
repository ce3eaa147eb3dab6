/** The goodput of a run, from what its ledger holds. */
import { goodputOf } from '../../diagnosis/goodput/account.ts'
import { GOODPUT } from '../../diagnosis/goodput/spans.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { State } from '../../state/index.ts'
import { roleOf } from '../../state/membership/roles.ts'
import type { MemberView } from '../../state/types.ts'

export function goodputField(
  state: State,
  workers: readonly MemberView[],
  times: Pick<RunStatus, 'startedAt' | 'endedAt'>,
): Pick<RunStatus, 'goodput'> {
  const totals = state.findings.totals.get(GOODPUT)
  if (totals === undefined) return {}
  const main = state.roster.mainRoles().map(({ name }) => name)
  const goodput = goodputOf({
    ...times,
    totals,
    findings: state.findings.list(),
    isMain: (role) => main.length === 0 || main.includes(role),
    loggers: () =>
      workers
        .filter(({ lastStep, origin }) => lastStep !== null && origin.inherited === undefined)
        .map(({ origin }) => ({ role: roleOf(origin), startedAt: origin.startedAt }))
        .concat(
          state.archives.summaries
            .flatMap(({ loggers }) => loggers)
            .flatMap(({ role, first, last }) => [first, last].map((startedAt) => ({ role, startedAt }))),
        ),
  })
  return goodput === null ? {} : { goodput }
}
