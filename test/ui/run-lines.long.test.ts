/** The run list that the dashboard's server sends, for a real job. */
import { execFileSync } from 'node:child_process'
import { afterAll, expect, it } from 'vitest'
import { SNAPSHOT_METRICS_MAX } from '../../lib/state/limits.ts'
import type { FullStatus, RunsAnswer } from '../../lib/ui/types.ts'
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
      const answer = await fetch(new URL('api/run-changes', link))
      return ((await answer.json()) as RunsAnswer).runs[0]?.metrics.at(-1)
    }
    await expect
      .poll(lastMetric)
      .toEqual({ metric: 'val/mAP', step: 3, value: 0.4, best: 0.5, bestStep: 1, goal: 'max' })
    const counts = async (more: string): Promise<number[]> => {
      const answer = await fetch(new URL(`api/status?run=${place.picture()!.run}${more}`, link))
      const { metrics, metricCount } = (await answer.json()) as FullStatus
      return [metrics.length, metricCount]
    }
    const all = SNAPSHOT_METRICS_MAX + 1
    expect([await counts(''), await counts('&brief=1')]).toEqual([
      [all, all],
      [all - 1, all],
    ])
    const reading = script(
      place,
      "import rankzero, sys; print(rankzero.read(sys.argv[1]).summary['val/mAP'])",
    )
    const env = { ...process.env, ...envOf(place) }
    expect(String(execFileSync(PYTHON, [reading, place.picture()!.dir], { env }))).toBe('0.4\n')
  } finally {
    server.child.kill()
    await server.ended
  }
})
