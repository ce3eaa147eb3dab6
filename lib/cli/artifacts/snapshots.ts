/** The part of `gc` that removes snapshots which no run has cleaned up. */
import { cleanSnapshots } from '../../artifact/snapshot-cleanup.ts'
import { readStatus } from '../../backend/local.ts'
import { wallMs } from '../../base/clock.ts'
import { ARTIFACTS_SHOWN_MAX } from '../../artifact/limits.ts'
import type { RunAssets } from './runs.ts'

export interface SnapshotGcOptions {
  graceMs: number
  /** Also remove finished snapshots. Their run may be on another node, so that takes the user's word. */
  strays: boolean
}

function mayNeedSnapshots({ dir, lives }: RunAssets): boolean {
  const pending = readStatus(dir)?.artifacts?.pending ?? []
  return lives || pending.length >= ARTIFACTS_SHOWN_MAX || pending.some(({ error }) => error === undefined)
}

/** Returns how many finished snapshots remain that no run of this directory waits for. */
export function collectSnapshots(
  dir: string, runs: readonly RunAssets[], options: SnapshotGcOptions,
): number {
  const before = wallMs() - options.graceMs
  const mayBeNeeded = runs.some(mayNeedSnapshots)
  let strays = 0
  cleanSnapshots(dir, ({ state, changedAt }) => {
    if (changedAt > before || (state !== 'unfinished' && mayBeNeeded)) return false
    if (state !== 'finished' || options.strays) return true
    strays++
    return false
  })
  return strays
}
