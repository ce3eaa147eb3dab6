/** Finds launches that replaced a metric from its first step (docs/reference/rows.md#warnings). Pure. */
import { greatest, least } from '../../base/extremes.ts'
import { WARNED_METRICS_MAX } from '../../record/row-warnings.ts'
import type { Replacement } from '../../record/run-status.ts'
import type { State } from '../../state/index.ts'
import { freshLaunchesOf } from '../../state/membership/archive-summary.ts'
import { firstOf, type Family, type Launch } from '../../state/model.ts'
import { ANY_PASS, isAutomatic } from '../../state/rewinds/axes.ts'
import { limitOf } from '../../state/rows/surviving.ts'
import { REPLACEMENTS_SHOWN_MAX } from '../limits.ts'

/** A launch has logged a family that earlier launches had logged from step `first` to step `last`. */
interface Overlap {
  launch: Launch
  family: Family
  first: number
  last: number
  /** The launch's own first step. */
  start: number
  replacesFirst: boolean
}

/** The newest ones, oldest first. */
export function replacementsOf(state: State): Replacement[] {
  const { timeline } = state
  const candidates = new Set(
    state.archives.summaries
      .flatMap(({ freshLaunches }) => freshLaunches)
      .concat(freshLaunchesOf(state.roster.recent))
      .filter((launch) => launch.order > 0 && !timeline.candidates.hasCalled(launch)),
  )
  if (candidates.size === 0) return []
  const overlaps = [...state.inside().metrics.families]
    .filter((family) => !isAutomatic(family))
    .flatMap((family) => [...overlapsOf(family, candidates)])
  return [...Map.groupBy(overlaps, ({ launch }) => launch)]
    .toSorted(([a], [b]) => a.joinedAt - b.joinedAt)
    .flatMap(([{ role, order }, ofLaunch]) => {
      const all = replacedFamilies(ofLaunch)
        .flatMap((family) => family.metrics)
        .toSorted((a, b) => a.id - b.id)
      const metrics = all.slice(0, WARNED_METRICS_MAX).map(({ name }) => name)
      const [metric] = metrics
      return metric === undefined ? [] : { role, launch: order + 1, metric, metricCount: all.length, metrics }
    })
    .slice(-REPLACEMENTS_SHOWN_MAX)
}

function* overlapsOf(family: Family, candidates: ReadonlySet<Launch>): Generator<Overlap> {
  const logged = family.shapes
    .flatMap(({ launches }) => Array.from(launches, ([launch, presence]) => ({ launch, presence })))
    .filter(({ launch }) => launch.kind !== 'pool')
    .toSorted((a, b) => a.launch.order - b.launch.order)
  let [first, last, isInherited] = [Infinity, -1, false]
  for (const [launch, own] of Map.groupBy(logged, (one) => one.launch)) {
    const start = least(own.map(({ presence }) => presence.extent[0]))
    const top = greatest(own.map(({ presence }) => presence.top))
    const end = Math.min(top, limitOf(family, firstOf(launch), ANY_PASS))
    if (end < start) continue
    if (first < Infinity && candidates.has(launch)) {
      // The range nearly always decides, so archived launches stay packed.
      const hasFirst =
        start < first && first <= end
          ? own.flatMap(({ presence }) => presence.unpack()).some(({ steps }) => steps.has(first))
          : start === first
      yield { launch, family, first, last, start, replacesFirst: hasFirst && !isInherited }
    }
    // What a fork has inherited is still visible in its parent.
    isInherited ||= firstOf(launch).isInherited
    first = Math.min(first, start)
    last = Math.max(last, end)
  }
}

/** A retry repeats the steps from its checkpoint to the crash. The first validation may be among them. */
function replacedFamilies(ofLaunch: readonly Overlap[]): Family[] {
  const continued = ofLaunch.filter(({ first, start }) => start > first)
  const checkpoint = least(continued.map(({ start }) => start))
  const crash = greatest(continued.map(({ last }) => last + 1))
  return ofLaunch
    .filter(({ replacesFirst, first }) => replacesFirst && (first < checkpoint || first > crash))
    .map(({ family }) => family)
}
