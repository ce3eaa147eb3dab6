/** Finds the shapes of the records of a batch. Pure. */
import { valueAt } from '../base/assert.ts'
import { isSplit, type CallShape, type Member, type Shape } from './model.ts'
import { SplitRecords, type RecordColumns } from './split-records.ts'
import type { Batch } from './types.ts'

type Group = Batch['groups'][number]
export type ShapedGroup<G extends Group = Group> = [shape: Shape, group: G]

/** Null: the definition of the layout is in a hole, so nobody can say what these points are. */
export function shapeOf(member: Member, batch: Batch, group: Group): CallShape | null {
  const layout = member.layouts.get(group.layout)
  if (layout === undefined || layout.from > batch.lastSeq) return null
  return layout.shape.metrics.length === group.width ? layout.shape : null
}

/** The groups that can be named. In place of those of split shapes, there is one for each part. */
export function shapedGroups<G extends Group>(
  member: Member,
  batch: Batch,
  groups: readonly G[],
): ShapedGroup<G | (Group & RecordColumns)>[] {
  const shaped: ShapedGroup<G | (Group & RecordColumns)>[] = []
  let split: SplitRecords | undefined
  let hasValues = false
  for (const group of groups) {
    const shape = shapeOf(member, batch, group)
    if (shape === null || group.count === 0) continue
    hasValues = group.values.length > 0
    if (isSplit(shape)) (split ??= new SplitRecords()).add(shape, readable(group))
    else shaped.push([shape, group])
  }
  if (split === undefined) return shaped
  for (const [part, records] of split.byPart()) shaped.push([part, groupOf(part, records, hasValues)])
  return shaped
}

/** An outline can read its columns already. */
function readable(group: Group | (Group & RecordColumns)): RecordColumns {
  if ('read' in group) return group
  const { count, seqs, steps, times, weights, values } = group
  const read: RecordColumns['read'] = (column, out, to) => {
    for (let i = 0; i < count; i++) out[to + i] = valueAt(values, column * count + i)
  }
  return { count, seqs, steps, times, weights, read }
}

/** No process has this layout. */
const NO_LAYOUT = -1

function groupOf({ metrics }: Shape, records: RecordColumns, hasValues: boolean): Group & RecordColumns {
  const [{ count }, width] = [records, metrics.length]
  const values = new Float64Array(hasValues ? width * count : 0)
  for (let column = 0; hasValues && column < width; column++) records.read(column, values, column * count)
  return { ...records, layout: NO_LAYOUT, width, marks: null, values }
}
