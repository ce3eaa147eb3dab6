/** An outbox with more rows than its window holds. */
import { describe, expect, test } from 'vitest'
import { OUTBOX_THIN_MS, OUTBOX_WINDOW_ROWS } from '../../lib/delivery/limits.ts'
import { CAN, firsts, pointsOf, rowsOf, World } from './outbox-world.ts'

describe('an outbox whose backend cannot take all', () => {
  test.each([2, 3, 4, 5, 6])('takes more than its window holds, a batch on its way (%i)', (steps) => {
    const total = 3 * OUTBOX_WINDOW_ROWS
    const world = new World(total, false, 10)
    for (let i = 0; i < CAN.rowsMax; i++) world.row()
    world.pass(OUTBOX_THIN_MS)
    // Opened, so that it is not down.
    for (let i = 0; i < steps; i++) world.go('done')
    for (let turns = 0; world.outbox.next <= total; turns++) {
      expect(turns).toBeLessThan(10)
      while (world.outbox.wants && world.outbox.next <= total) world.row()
      world.pass(1)
      // What is decided becomes durable, what is called does not answer.
      world.go('hang')
    }
    world.settle()
    expect(world.standing()).toMatchObject({ settled: total, rejected: 0 })
    expect(world.standing().delivered + world.standing().thinned).toBe(pointsOf(1, total))
    expect(firsts(world).flatMap(({ line }) => rowsOf(line)).length).toBeLessThan(100)
  })
})
