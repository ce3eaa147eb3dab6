/** Counts the values that a process replaced by going back without a rewind (docs/reference/rows.md). */
import { present, valueAt } from '../base/assert.ts'
import type { Ledger } from '../ledger/index.ts'
import { WARNED_METRICS_MAX } from '../record/row-warnings.ts'
import type { State } from '../state/index.ts'
import { launchOf } from '../state/model.ts'
import type { Family, Launch, Member, Metric, Presence, Stretch } from '../state/model.ts'
import { isAutomatic } from '../state/rewinds/axes.ts'
import { passOf } from '../state/rewinds/passes.ts'
import { modeAt } from '../state/rows/merge-rules.ts'
import type { Notes } from '../state/types.ts'
import { Collector, type Records } from './core-records.ts'
import { OVERWRITES_BYTES_MAX } from './limits.ts'
import { collect } from './reading.ts'

const hasGoneBack = ({ turns, isInherited }: Member): boolean =>
  !isInherited && turns.some(({ step }) => step === null)

/** Changes when a process goes back, when such a process ends, and with each rewind. Empty before that. */
function revisionOf(state: State): string {
  const { roster, timeline, session } = state
  const events = roster.recent
    .filter(hasGoneBack)
    .reduce((sum, { turns, hasEnded }) => sum + turns.length + Number(hasEnded), 0)
  if (events > 0) return `${events} ${timeline.cutCount}`
  // Going back in a call with other metric names is no turn, and too costly to look for at each tick.
  const isDue = session['state'] === 'draining' && [...state.inside().metrics.families].some(mayRepeat)
  return isDue ? `end ${roster.list.length}` : ''
}

export const needsCounting = (state: State): boolean =>
  !['', state.overwrites.revision].includes(revisionOf(state))

/** Passes the records of each wanted metric to `visit`, in as many ranges of steps as their size needs. */
export function* readInWindows(
  ledger: Ledger,
  state: State,
  wanted: readonly Metric[],
  visit: (metric: Metric, records: Records[]) => Generator<void, void>,
): Generator<void, void> {
  const known = { members: state.roster, pos: state.pos }
  for (let from = 0; from < Infinity && wanted.length > 0;) {
    const collector = new Collector(wanted, known.members, { from, bytesMax: OVERWRITES_BYTES_MAX })
    yield* collect(ledger, known, collector)
    for (const metric of wanted) yield* visit(metric, collector.of(metric.family))
    from = collector.upTo
  }
}

/** It reads the ledger, because the state has no values of closed rows and equal ones do not count. */
export function* countOverwrites(ledger: Ledger, state: State): Generator<void, Notes['overwrites']> {
  const revision = revisionOf(state)
  const wanted = [...state.inside().metrics.families].filter(mayRepeat).flatMap((family) => family.metrics)
  const counts = new Map<Metric, number>()
  yield* readInWindows(ledger, state, wanted, function* (metric, all) {
    for (const [member, records] of Map.groupBy(all, (one) => one.member)) {
      const count = member.isInherited ? 0 : countOf(state, metric, member, records)
      if (count > 0) counts.set(metric, (counts.get(metric) ?? 0) + count)
      yield
    }
  })
  const sorted = [...counts].sort(([a, ofA], [b, ofB]) => ofB - ofA || a.id - b.id).map(([metric]) => metric)
  const [most] = sorted
  if (most === undefined) return { revision }
  const points = [...counts.values()].reduce((sum, count) => sum + count)
  const metrics = sorted.slice(0, WARNED_METRICS_MAX).map(({ name }) => name)
  return {
    revision,
    found: { points, role: most.role, metric: most.name, metricCount: counts.size, metrics },
  }
}

/** Whether some process has begun a stretch of the family below the top of an earlier one. */
function mayRepeat(family: Family): boolean {
  if (isAutomatic(family)) return false
  const highest = new Map<Member, Stretch>()
  const isCandidate = ([{ members }, { archive }]: [Launch, Presence]): boolean =>
    (family.shapes.length > 1 && archive === null) || members.some(hasGoneBack)
  return family.shapes
    .flatMap(({ launches }) => [...launches].filter(isCandidate))
    .flatMap(([, presence]) => presence.unpack())
    .sort((a, b) => a.firstSeq - b.firstSeq)
    .some((stretch) => {
      const { member, pass, first, steps } = stretch
      const earlier = highest.get(member)
      if (steps.top >= (earlier?.steps.top ?? -1)) highest.set(member, stretch)
      if (earlier === undefined || first >= earlier.steps.top) return false
      return pass === earlier.pass ? earlier.steps.has(first) : hasGoneBack(member)
    })
}

function countOf(state: State, metric: Metric, member: Member, all: readonly Records[]): number {
  const { timeline, metrics } = state.inside()
  const modes = metrics.merges.modesOf(member, metric)
  const rewinds = timeline.rewinds.get(launchOf(member)) ?? []
  const rewindsAfter = (seq: number): number =>
    rewinds.filter((rewind) => timeline.reaches(rewind, member, passOf(member, seq), seq)).length
  const points = all.flatMap(({ shape, n, seqs, steps, columns }) => {
    const values = present(columns[shape.column.get(metric) ?? -1], 'a wanted column is collected')
    return Array.from({ length: n }, (_, i) => ({
      seq: valueAt(seqs, i),
      step: valueAt(steps, i),
      value: valueAt(values, i),
    }))
  })
  const byStep = new Map<number, { seq: number; value: number }>()
  let count = 0
  for (const [i, point] of points.sort((a, b) => a.seq - b.seq).entries()) {
    // Consecutive values of a step, as in gradient accumulation, are one visit.
    if (points[i + 1]?.step === point.step) continue
    const earlier = byStep.get(point.step)
    byStep.set(point.step, point)
    if (earlier === undefined || Object.is(earlier.value, point.value)) continue
    if (modeAt(modes, point.seq) === 'last' && rewindsAfter(earlier.seq) === rewindsAfter(point.seq)) count++
  }
  return count
}
