/** Makes a pass proportional to the state that it writes, so that indexing costs the same for each point. */
import type { State } from '../state/index.ts'
import { PASS_METRICS, PASS_PROCESSES, PASS_SCALE_MAX } from './limits.ts'
import type { PassSize } from './part.ts'

/** By which factor a pass over this state is longer than that of a small run. */
export function passScaleOf(state: State): number {
  const { members, metrics } = state.inside()
  const scale = Math.max(1, members.recent.length / PASS_PROCESSES, metrics.list.length / PASS_METRICS)
  return Math.min(PASS_SCALE_MAX, Math.floor(scale))
}

export const scaled = ({ entries, bytes }: PassSize, scale: number): PassSize => ({
  entries: scale * entries,
  bytes: scale * bytes,
})

export const reaches = (used: PassSize, { entries, bytes }: PassSize): boolean =>
  used.entries >= entries || used.bytes >= bytes
