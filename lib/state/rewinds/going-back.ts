/**
 * Whether a call goes back although its set of names has no higher step. Pure.
 *
 * With varying names, the first call after a rollback often has a new set. So has a validation that logs the
 * learning rate by epoch after the training has logged it by batch, and that one does not go back.
 */
import { valueAt } from '../../base/assert.ts'
import { greatest } from '../../base/extremes.ts'
import { familiesIn, type CallShape, type Family, type Member, type Shape, type Stretch } from '../model.ts'
import type { ShapedGroup } from '../shaped-groups.ts'
import type { Batch } from '../types.ts'

/** How many of a metric's latest steps show which other metrics always come with it. */
const SAMPLE_STEPS = 8

type Stretches = ReadonlyMap<Shape, Stretch>

/** The highest step of a family in the pass, up to `limit`; -1 if there is none. */
const floorIn = (stretches: Stretches, { shapes }: Family, limit: number): number =>
  greatest(
    shapes.map((shape) => stretches.get(shape)?.steps.floor(limit) ?? -1),
    -1,
  )

function isBelowLast(member: Member, { shapes }: Family, step: number): boolean {
  const { highest, stretches } = member.unpack()
  return step < highest && shapes.some((shape) => (stretches.get(shape)?.last ?? -1) > step)
}

/** Whether one of the call's metrics has a higher step that calls of the same kind have logged. */
export function goesBack(member: Member, call: CallShape, step: number): boolean {
  if (step >= member.unpack().highest) return false
  const families = new Set(familiesIn(call))
  return families
    .values()
    .some((family) => isBelowLast(member, family, step) && !isOtherKind(member, family, call, families, step))
}

/** Whether the latest calls with this family all had the same other names, or one name that `call` lacks. */
function isOtherKind(
  member: Member,
  family: Family,
  call: CallShape,
  ofCall: ReadonlySet<Family>,
  step: number,
): boolean {
  const { stretches } = member.unpack()
  const top = floorIn(stretches, family, Infinity)
  // A short rollback has too few higher steps to tell. Step 0 often has a validation before the training.
  const after = Math.max(0, Math.min(step, top - SAMPLE_STEPS))
  const latest = family.shapes.filter((shape) => {
    const stretch = stretches.get(shape)
    return (
      stretch !== undefined && stretch.steps.top >= Math.max(1, after) && (shape.isPart || !stretch.isBehind)
    )
  })
  if (latest.length === 1 && latest.every((shape) => !shape.isPart && shape !== call)) return true
  const sample: number[] = []
  for (let at = top; at > after && sample.length < SAMPLE_STEPS; at = floorIn(stretches, family, at - 1))
    sample.push(at)
  const isAlwaysThere = (other: Family): boolean => sample.every((at) => floorIn(stretches, other, at) === at)
  return family.shapes.some(({ families }) =>
    families.some((other) => !ofCall.has(other) && isAlwaysThere(other)),
  )
}

/** The step of each record of the batch; -1 for those of no group. */
export function stepsBySeq({ firstSeq, lastSeq }: Batch, groups: readonly ShapedGroup[]): Float64Array {
  const bySeq = new Float64Array(lastSeq - firstSeq + 1).fill(-1)
  for (const [, { count, seqs, steps }] of groups)
    for (let i = 0; i < count; i++) bySeq[valueAt(seqs, i) - firstSeq] = valueAt(steps, i)
  return bySeq
}

/** Whether the records whose metrics occur in several shapes ascend as one series, so that none goes back. */
export function ascendTogether(member: Member, batch: Batch, groups: readonly ShapedGroup[]): boolean {
  const shared = groups.filter(([{ families }]) => families.some(({ shapes }) => shapes.length > 1))
  const beginsLower = ([{ families }, { steps }]: ShapedGroup): boolean =>
    families.some((family) => isBelowLast(member, family, valueAt(steps, 0)))
  if (shared.some(beginsLower)) return false
  if (shared.length < 2) return true
  let last = -1
  for (const step of stepsBySeq(batch, shared)) {
    if (step >= 0 && step < last) return false
    last = Math.max(last, step)
  }
  return true
}
