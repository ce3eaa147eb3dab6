/** Creates the part of a state that only runs of the Comet drop-in have, and feeds it. Pure. */
import { fieldsOf, type Fields } from '../record/comet-labels.ts'
import { CometView } from './metadata/comet-view.ts'
import type { Metrics } from './metrics.ts'
import type { Member } from './model.ts'

/** Other roles do not count, since a monitor may log before the training starts. */
const hasEarlierValues = ({ shapes }: Metrics, { launch, rank }: Member): boolean =>
  shapes.some(({ launches }) =>
    [...launches.keys()].some((one) => one !== launch && one.role === rank?.role.name),
  )

/** Of a `params` record: whether the object at a path adds to the earlier one. Null: all replace theirs. */
export function sectionsOf({ comet }: Fields): ((path: string) => boolean) | null {
  const { isAdded, whole } = fieldsOf(comet)
  if (isAdded !== true) return null
  const paths = new Set(Array.isArray(whole) ? whole : [])
  return (path) => !paths.has(path)
}

/** A run whose values have reached Comet under their local names keeps those, so that no curve splits. */
export function takeCometFacts(
  state: { comet: CometView | null; ignoresLabels: boolean },
  metrics: Metrics,
  member: Member,
  body: Fields,
  at: number,
): void {
  if ('cometParams' in body && state.comet === null && !state.ignoresLabels) {
    if (hasEarlierValues(metrics, member)) state.ignoresLabels = true
    else state.comet = new CometView()
  }
  state.comet?.takeFacts(member, body, at)
}
