/** What each backend has rejected or was not sent, from the notes of all its streams. */
import { takesPoints } from '../../backend/index.ts'
import { OMISSION_NAMES_MAX } from '../../record/limits.ts'
import type { Omission } from '../../record/omissions.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import {
  confirmedOf,
  sideStreamOf,
  type SideStream,
  type Standing,
} from '../../state/accounting/delivered.ts'
import type { State } from '../../state/index.ts'

const UNITS: Readonly<Record<SideStream, string>> = {
  texts: 'console line',
  systems: 'system sample',
  assets: 'asset',
  versions: 'version',
  counts: 'histogram',
  points: 'point',
  events: 'event',
}

/** Of the series without rows, which no rank's totals include. */
export function pendingPoints(state: State, backend: string): number {
  if (!takesPoints(backend) || state.rowlessPoints === 0) return 0
  const { delivered, thinned, rejected } = state.standing(sideStreamOf(backend, 'points'))
  return state.rowlessPoints - delivered - thinned - rejected
}

export function omissionsAt(standings: ReadonlyMap<string, Standing>, backend: string): Omission[] {
  const sides = Object.entries(UNITS).map(([what, unit]) => [sideStreamOf(backend, what as SideStream), unit])
  return [[backend, 'point'], ...sides].flatMap(([stream, unit]) => {
    const standing = standings.get(stream!)
    return standing === undefined ? [] : ofStream(standing, unit!)
  })
}

function ofStream(standing: Standing, unit: string): Omission[] {
  const { rejected, rejectedItems, refusal, endRefusal, shortened, among, receipt } = standing
  const { thinned } = confirmedOf(standing, receipt)
  const late = (standing.late ?? 0) + (receipt?.late?.points ?? 0)
  const omission = (cause: Omission['cause'], count: number, of = unit): Omission => {
    const ofReceipt = cause === 'late' || cause === 'downsampled' ? receipt?.[cause]?.names : undefined
    const names = standing.names?.[cause] ?? ofReceipt ?? []
    const more = names.length > OMISSION_NAMES_MAX && { more: true as const }
    return { cause, unit: of, count, names: names.slice(0, OMISSION_NAMES_MAX), ...more }
  }
  const all: Omission[] = []
  if (refusal !== null) {
    const count = unit === 'point' ? rejected : rejectedItems
    all.push({ ...omission('rejected', count), ...(among && { among }), reason: withoutSecrets(refusal) })
  }
  if (endRefusal !== undefined) {
    all.push({
      cause: 'rejected',
      unit: 'final status',
      count: 1,
      names: [],
      reason: withoutSecrets(endRefusal),
    })
  }
  if (thinned > late) all.push(omission('downsampled', thinned - late))
  if (late > 0) all.push(omission('late', late))
  if (shortened > 0) all.push(omission('shortened', shortened, 'row'))
  return all
}
