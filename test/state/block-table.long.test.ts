import { expect, test } from 'vitest'
import { generator } from '../../lib/cli/drill/core-plan.ts'
import { BlockTable } from '../../lib/state/rows/block-table.ts'
import { Blocks } from '../../lib/state/rows/blocks.ts'
import { Metrics } from '../../lib/state/metrics.ts'
import type { Block, Shape } from '../../lib/state/model.ts'

const shape = new Metrics().shape(['a']) as Shape
/** Steps are also counts of samples or tokens. */
const STRIDES = [1, 10, 4096, 1e6, 2 ** 22, 2 ** 32, 2 ** 32 + 1, 2 ** 38]

test.each(STRIDES)('answers as a Map does, with blocks that are used again; stride %d', (stride) => {
  const random = generator(stride % 1000)
  const [table, blocks, model] = [new BlockTable<Block>(), new Blocks(), new Map<number, Block>()]
  for (let turn = 0; turn < 3000; turn++) {
    const step = stride * Math.floor(random() * (1 + turn / 10))
    const known = model.get(step)
    expect(table.get(step) === known).toBe(true)
    if (known === undefined) {
      model.set(step, blocks.open(shape, step, 1, 0))
      table.add(model.get(step)!)
    } else {
      model.delete(step)
      table.delete(known)
      blocks.close(known)
    }
    const steps = Array.from(table.values(), (block) => block.step)
    expect([table.size, steps.join()]).toEqual([model.size, [...model.keys()].join()])
  }
})

test.each(STRIDES)('has no long search with a stride of %d', (stride) => {
  const [table, blocks] = [new BlockTable<Block>(), new Blocks()]
  for (let i = 0; i < 16_000; i++) table.add(blocks.open(shape, i * stride, 1, 0))
  const lengthFrom = (block: Block | null): number => block === null ? 0 : 1 + lengthFrom(block.inBucket)
  expect(Math.max(...Array.from(table.values(), lengthFrom))).toBeLessThan(12)
})
