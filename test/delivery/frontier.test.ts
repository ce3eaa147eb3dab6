import { expect, it } from 'vitest'
import { FrontierWatch } from '../../lib/delivery/frontier.ts'
import { FRONTIER_LOOK_MS } from '../../lib/delivery/limits.ts'
import { Kind } from '../../lib/record/index.ts'
import { newDesk, Trainer } from '../state/resume-desk.ts'

it.each([
  ['defines nothing', false, [5]],
  ['defines a rate, whose totals are still missing', true, []],
])('steps that wait for a late rank that %s', (_, hasRate, expected) => {
  const desk = newDesk()
  const passed: number[] = []
  const watch = new FrontierWatch({
    state: desk.state,
    commit: () => {},
    backend: 'wandb',
    senders: [],
    passed: ({ step }) => step > 0 && passed.push(step),
  })
  const [early, late] = [new Trainer(0, 2, desk.now), new Trainer(1, 2, desk.now)]
  if (hasRate) late.say(Kind.define, { metric: 'tokens', rate: true }, late.time)
  for (const [i, rank] of [early, late].entries()) {
    desk.join(rank)
    desk.take(rank.train(0, 5, () => ({ tokens: 1 })))
    desk.decide()
    for (const look of [0, 1]) watch.tick((2 * i + look) * FRONTIER_LOOK_MS)
  }
  expect(passed).toEqual(expected)
})
