/** The time that each rank works in a step, which shows a straggler that the others wait for. */
import type { JSX } from 'preact'
import { greatest } from '../../../base/extremes.ts'
import type { PhaseTimes } from '../../../record/diagnosis.ts'
import { rolePrefix } from '../../../record/role-names.ts'
import { RankLinks } from './rank-links.tsx'
import { formatValue } from '../words.ts'
import { cssPercent } from './text.ts'

/** With more bars than this, only some have a number. */
const NUMBERED_MAX = 32

/** One bar per rank, from the means that diagnosis stores for the latest launch of a role. */
export function OwnWork({
  run,
  times: { role, ranks },
}: {
  run: string
  times: PhaseTimes
}): JSX.Element | null {
  const bars = ranks.map(({ rank, host, meanMs: { data, compute, gc, compile } }) => ({
    rank,
    host,
    ms: data + compute + gc + compile,
  }))
  const sorted = bars.toSorted((a, b) => a.ms - b.ms)
  const [slowest, typical] = [sorted.at(-1), sorted[(sorted.length - 1) >> 1]]
  if (slowest === undefined || typical === undefined) return null
  const longest = greatest(bars.map(({ ms }) => ms)) || 1
  const every = Math.ceil(bars.length / NUMBERED_MAX)
  const summary =
    `Highest: ${rolePrefix(role)}rank ${slowest.rank}, ${formatValue(slowest.ms)} ms per step; ` +
    `the median rank works ${formatValue(typical.ms)} ms`
  return (
    <>
      <div class="own-work" role="img" aria-label={summary}>
        {bars.map(({ rank, host, ms }, at) => (
          <div key={rank} title={`Rank ${rank} on ${host}: ${formatValue(ms)} ms`}>
            <i class={rank === slowest.rank ? 'highest' : ''} style={{ height: cssPercent(ms / longest) }} />
            {at % every === 0 && <small>{rank}</small>}
          </div>
        ))}
      </div>
      <div class="under">
        <span>{summary}</span>
        <RankLinks run={run} rank={slowest.rank} role={role} />
      </div>
    </>
  )
}
