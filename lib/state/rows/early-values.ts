/**
 * The values that processes have replaced before a metric's first row closed. Pure.
 *
 * One rank may define `merge` for all, and the first batches of the others can arrive before its record.
 */
import { present, valueAt } from '../../base/assert.ts'
import { EARLY_VALUES_MAX } from '../limits.ts'
import { HOLDER, SEQ, SLOT_HEAD, WEIGHT, type Block, type Member, type Metric, type Shape } from '../model.ts'
import { slotsOf, widthOf } from './blocks.ts'

export interface EarlyValue {
  member: Member
  step: number
  seq: number
  value: number
  weight: number
}

export class EarlyValues {
  /** The step of each replaced record, followed by its slot. */
  private readonly replaced = new Map<Shape, number[]>()
  private size = 0

  /** Call it before the slot at `place` is overwritten. */
  keep({ shape, step, data }: Block, place: number): void {
    if (shape.sealedTop >= 0 || this.size >= EARLY_VALUES_MAX) return
    const cells = this.replaced.get(shape) ?? []
    cells.push(step)
    for (const cell of data.subarray(place, place + widthOf(shape))) cells.push(cell)
    this.replaced.set(shape, cells)
    this.size += 1 + widthOf(shape)
  }

  /** Call it when the first row of a shape closes. */
  drop(shape: Shape): void {
    this.size -= this.replaced.get(shape)?.length ?? 0
    this.replaced.delete(shape)
  }

  /** The known values of a metric's open rows, each process's in the order of logging. */
  of(metric: Metric, members: readonly Member[]): EarlyValue[] {
    const found: EarlyValue[] = []
    for (const shape of metric.family.shapes) {
      const [width, column] = [widthOf(shape), present(shape.column.get(metric), 'a shape has its metric')]
      const add = (step: number, cells: ArrayLike<number>, at: number): void => {
        const member = members[valueAt(cells, at + HOLDER) - 1]
        const [seq, weight] = [valueAt(cells, at + SEQ), valueAt(cells, at + WEIGHT)]
        if (member) found.push({ member, step, seq, weight, value: valueAt(cells, at + SLOT_HEAD + column) })
      }
      const cells = this.replaced.get(shape) ?? []
      for (let at = 0; at < cells.length; at += 1 + width) add(valueAt(cells, at), cells, at + 1)
      for (const block of shape.blocks.values())
        for (let slot = 0; slot < slotsOf(block); slot++) add(block.step, block.data, block.at + slot * width)
    }
    return found.filter(({ step }) => !metric.family.sealed.has(step)).sort((a, b) => a.seq - b.seq)
  }
}
