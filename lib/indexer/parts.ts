/** What the indexer writes. */
import { checkpointsPart } from './checkpoints.ts'
import type { Part } from './part.ts'
import { positionsPart } from './positions.ts'
import { pyramidPart } from './pyramid.ts'
import { rowsPart } from './rows.ts'
import { segmentsPart } from './segments.ts'
import { snapshotsPart } from './snapshots.ts'
import { supersededPart } from './superseded.ts'

export { restoreAt, type Restored } from './snapshots.ts'

/** In the order in which they finish. A part may read the new files of those before it. */
export const PARTS: readonly Part<unknown>[] = [
  segmentsPart,
  supersededPart,
  rowsPart(),
  pyramidPart(),
  positionsPart,
  checkpointsPart,
  snapshotsPart,
]
