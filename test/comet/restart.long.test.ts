/** Backend comet after the death of the aggregator, with the limits that users and servers have. */
import { describe, expect, it } from 'vitest'
import { kill, sleep, until } from '../scenario/harness.ts'
import { nameOf } from '../scenario/value.js'
import type { View } from './desk.ts'
import { arrived, expectWhole, train } from './kit.ts'
import { begin, place, server } from './stage.ts'

/** Each rank's values differ, so a step has ten values: less than the server takes each second. */
const JOB = { T_METRICS: '2', T_RATE: '5' }
const METRIC = nameOf(0)

async function killInMidRun(): Promise<void> {
  await arrived(server.desk)
  kill(await place.one('aggregator'))
  await until('another aggregator', 60_000, () => (place.picture()?.term ?? 0) > 1)
}

describe('backend comet, its aggregator killed in mid-run', () => {
  it('goes on with the experiment, and ends it', async () => {
    await begin()
    const job = place.start(train(2, '--exit-timeout', '120'), { ...place.endless, ...JOB })
    await killInMidRun()
    const before = place.steps(1)
    await until('more steps', 60_000, () => place.steps(1) > before + 50)
    // Not only at the end: who looks at the experiment sees the run go on.
    const [view] = await server.desk.experiments() as [View]
    for (let there = 0; there <= before; await sleep(200)) {
      there = (await server.desk.series(view.key, METRIC))[METRIC]?.at(-1)?.step ?? 0
    }
    place.stop()
    const done = await job.ended
    expect(done.code, done.stderr).toBe(0)
    expect((await expectWhole(server.desk, place)).view).toMatchObject({ state: 'ended', afterEnd: 0 })
    expect((await server.desk.log()).filter(({ status }) => status === 429)).toEqual([])
    expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  })

  it('leaves to `sync` what had no time', async () => {
    await begin()
    const job = place.start(train(2, '--exit-timeout', '1'), { ...place.endless, ...JOB })
    await killInMidRun()
    await server.desk.set({ down: true })
    const before = place.steps(1)
    await until('more steps', 60_000, () => place.steps(1) > before + 20)
    place.stop()
    const done = await job.ended
    expect(done.code, done.stderr).toBe(0)
    await until('the end', 60_000, () => place.picture()?.state === 'ended')
    await server.desk.set({ down: false })
    const synced = await place.run(['sync', 'latest'])
    expect(synced.code, synced.stderr + synced.stdout).toBe(0)
    const { view } = await expectWhole(server.desk, place)
    expect(view).toMatchObject({ state: 'ended', afterEnd: 0 })
    expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  })
})
