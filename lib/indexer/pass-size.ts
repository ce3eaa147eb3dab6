/** Makes a pass proportional to the state that it writes, so that indexing costs the same for each point. */
import type { State } from '../state/index.ts'
import { PASS_METRICS, PASS_PROCESSES, PASS_SCALE_MAX } from './limits.ts'
import type { PassSize } from './part.ts'

const bounded = (scale: number): number => Math.min(PASS_SCALE_MAX, Math.max(1, Math.floor(scale)))

export const metricScaleOf = (state: State): number =>
  bounded(state.inside().metrics.list.length / PASS_METRICS)

/** By which factor a pass over this state is longer than that of a small run. */
export const passScaleOf = (state: State): number =>
  Math.max(metricScaleOf(state), bounded(state.roster.list.length / PASS_PROCESSES))

export const scaled = ({ entries, bytes }: PassSize, scale: number): PassSize => ({
  entries: scale * entries,
  bytes: scale * bytes,
})

export const reaches = (used: PassSize, { entries, bytes }: PassSize): boolean =>
  used.entries >= entries || used.bytes >= bytes
