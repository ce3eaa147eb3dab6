/** Megatron-LM writes curves over samples beside those over iterations: the run goes on by iterations. */
import { expect, it } from 'vitest'
import { envOf, PYTHON, script } from './kit.ts'
import { Place } from '../scenario/harness.ts'

const WRITER = `
import rankzero
from rankzero.tensorboard import SummaryWriter
writer = SummaryWriter("logs")
for iteration in range(1, 4):
    writer.add_scalar("lm loss", 1.5, iteration)
    writer.add_scalar("lm loss vs samples", 1.5, 128 * iteration)
    rankzero.log({"own": iteration})
`

it('what is logged without a step has that of the iteration', async () => {
  const place = new Place()
  try {
    const done = await place.run(['run', '--', PYTHON, script(place, WRITER)], envOf(place))
    expect(done.code, done.stderr).toBe(0)
    expect(place.points().map(({ metric, step }) => `${metric} ${step}`)).toEqual([
      'lm loss 1', 'lm loss 2', 'lm loss 3',
      'lm loss vs samples 128', 'lm loss vs samples 256', 'lm loss vs samples 384',
      'own 1', 'own 2', 'own 3',
    ])
  } finally {
    place.dispose()
  }
})
