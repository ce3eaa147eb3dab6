/** Writes a state snapshot at the end of each pass, and decides which earlier ones stay. */
import { CHECKPOINTS } from '../derived/checkpoints.ts'
import { openDerived, type DerivedFile, type SectionKey } from '../derived/index.ts'
import { restoreSnapshot, snapshotFile, snapshotName } from '../derived/snapshots.ts'
import type { Ledger } from '../ledger/index.ts'
import { readingOptions } from '../query/restore.ts'
import { STATE_FORMAT } from '../state/snapshot/format.ts'
import { encodeState } from '../state/snapshot/snapshot.ts'
import type { State } from '../state/index.ts'
import { SNAPSHOT_NEWEST_VALUES_MAX } from '../state/limits.ts'
import type { TakeRows } from '../state/rows/row-stream.ts'
import type { Part } from './part.ts'

/** Oldest first. */
type Snapshots = (DerivedFile & { pos: number; archives: DerivedFile[] })[]

const SNAPSHOTS: SectionKey<Snapshots> = { name: 'snapshots', version: STATE_FORMAT }

export const snapshotsPart: Part<Snapshots> = {
  key: SNAPSHOTS,
  begin(pass, previous) {
    const { ledger, state, extra } = pass
    const { metrics } = state.inside()
    // The status that is read from the ledger shows the newest row of every metric.
    if (previous === null) metrics.showOnly(Infinity)
    return {
      finish() {
        const values = metrics.list.reduce((sum, { newest }) => sum + (newest?.n ?? 0), 0)
        if (values > SNAPSHOT_NEWEST_VALUES_MAX) metrics.showOnly(null)
        const { body } = encodeState(state, extra)
        const stored = new Map(previous?.at(-1)?.archives.map((one) => [one.file, one]))
        const archives = state.archives.all.map(({ name, bytes }) => {
          const file = `derived/archive-${name}.bin`
          return stored.get(file) ?? pass.write(file, bytes)
        })
        const file = pass.write(snapshotName(state.pos), snapshotFile(ledger, state.pos, body, archives))
        // The previous one serves readers that hold the previous manifest, and if the new one is damaged.
        // Earlier ones serve backends that lag.
        const checkpoints = openDerived(ledger)?.section(CHECKPOINTS)?.data ?? []
        const needed = new Set([pass.from - 1, ...checkpoints.map(({ pos }) => pos)])
        const kept = (previous ?? []).filter(({ pos }) => needed.has(pos))
        return [...kept, { ...file, pos: state.pos, archives }]
      },
    }
  },
}

export interface Restored {
  state: State
  extra: Record<string, unknown>
}

/** The state after the entry at `pos`, where the previous pass ended. Null: that snapshot is lost. */
export function restoreAt(ledger: Ledger, pos: number, rows: TakeRows): Restored | null {
  const { state, extra } = restoreSnapshot<Restored['extra']>(ledger, readingOptions(), {
    rows,
    shownMax: 'stored',
    accept: (header) => header.pos === pos,
  })
  return extra === undefined ? null : { state, extra }
}
