/** Lets a part run queries on the records up to the end of its pass. */
import { openDerived } from '../derived/index.ts'
import { SEGMENTS } from '../derived/segment-schema.ts'
import { LayoutCounts } from '../query/core-layout-counts.ts'
import type { History } from '../query/history.ts'
import type { Pass } from './part.ts'

/** For `finish` of a part that comes after the segments. */
export function historyOfPass({ ledger, state }: Pass): History {
  const { members, metrics, systems, timeline } = state.inside()
  const counts = new LayoutCounts(openDerived(ledger)!.section(SEGMENTS)!.data.counts)
  const ended = state.session['state'] === 'ended'
  return { members, metrics, systems, timeline, ended, pos: state.pos, ...counts.byShape(members) }
}
