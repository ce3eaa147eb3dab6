/** The versions that runs have logged and their backends have yet to get, so that `gc` keeps them. */
import { readChosen, takesVersions } from '../../backend/index.ts'
import { readStatus } from '../../backend/local.ts'
import type { Ledger } from '../../ledger/index.ts'
import { restoreReadState } from '../../query/restore.ts'
import { sideStreamOf } from '../../state/accounting/delivered.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { neededBy } from './runs.ts'

/** By the digest of a version: who waits for it, in words. @throws RankzeroError LEDGER. */
export const undeliveredIn = (runs: readonly FoundRun[]): Map<string, string> =>
  new Map(runs.filter(mayWait).flatMap((found) => neededBy(found, (ledger) => pendingIn(ledger, found.run))))

function mayWait({ dir }: FoundRun): boolean {
  const status = readStatus(dir)
  return status?.state !== 'ended' || status.backends.some(({ versions }) => (versions?.pending ?? 0) > 0)
}

function pendingIn(ledger: Ledger, run: string): [digest: string, reason: string][] {
  const backends = Object.keys(readChosen(ledger.meta())).filter(takesVersions)
  if (backends.length === 0) return []
  const state = restoreReadState(ledger, {}, false)
  for (const entry of ledger.entries(state.pos + 1)) state.apply(entry)
  return backends.flatMap((backend) => {
    const { settled } = state.standing(sideStreamOf(backend, 'versions'))
    const reason = `${backend} has not received it (rankzero sync ${run})`
    return state.artifacts.complete.slice(settled).map(({ digest }): [string, string] => [digest, reason])
  })
}
