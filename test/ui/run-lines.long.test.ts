/** The run list that the dashboard's server sends, for a real job. */
import { afterAll, expect, it } from 'vitest'
import { SNAPSHOT_METRICS_MAX } from '../../lib/state/limits.ts'
import type { RunsAnswer } from '../../lib/ui/types.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { serve } from './browser.ts'

const TRAINER = `
import rankzero
run = rankzero.init()
run.define("val/*", best="max")
run.log({"layer/%d" % n: n for n in range(${SNAPSHOT_METRICS_MAX})}, step=0)
for step, value in enumerate([0.2, 0.5, 0.3, 0.9]):
    run.log({"val/mAP": value}, step=step)
run.resume(step=2)
run.log({"val/mAP": 0.4}, step=3)
`
const place = new Place()
afterAll(() => place.dispose())

it('has the goal and the best value after a rewind, also beyond the limit of status.json', async () => {
  const done = await place.run(['run', '--', PYTHON, script(place, TRAINER)], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  expect(place.picture()!.metrics.some(({ metric }) => metric === 'val/mAP')).toBe(false)
  const { server, link } = await serve(place, '--no-token')
  try {
    const lastMetric = async () => {
      const answer = await fetch(new URL('api/runs', link))
      return ((await answer.json()) as RunsAnswer).runs[0]?.metrics.at(-1)
    }
    await expect
      .poll(lastMetric)
      .toEqual({ metric: 'val/mAP', step: 3, value: 0.4, best: 0.5, bestStep: 1, goal: 'max' })
  } finally {
    server.child.kill()
    await server.ended
  }
})
