/** One sentence says how a run is: who is slow, who stopped, who was killed, who logged the first NaN. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until, type Started } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

/** `rank` does what WHAT says; the others go on. */
const TRAINER = `
import os, signal, sys, time, rankzero
what, rank, at = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
run = rankzero.init(project=what)
step = 0
while not os.path.exists(what) and (step < 200 or what in ("slow", "stopped")):
    is_it = run.rank == rank and step >= at
    time.sleep(0.045 if is_it and what == "slow" else 0.01)
    if is_it and what == "killed": os.kill(os.getpid(), signal.SIGKILL)
    if is_it and what == "stopped": os.kill(os.getpid(), signal.SIGSTOP)
    run.log({"loss": float("nan") if is_it and what == "nan" else 1}, step=step)
    step += 1
`
let place: Place
let viewer: Viewer
const begun: Started[] = []
const start = (what: string, rank: number, at: number): Started => {
  const path = script(place, TRAINER)
  const one = place.start(['run', '--nproc', '3', '--', PYTHON, path, what, `${rank}`, `${at}`], envOf(place))
  begun.push(one)
  return one
}

beforeAll(async () => {
  place = new Place()
  await start('killed', 1, 50).ended
  await start('nan', 2, 7).ended
  start('slow', 0, 300)
  await until('the third run', 60_000, () => place.runs().length === 3)
  start('stopped', 2, 100)
  await until('the fourth run', 60_000, () => place.runs().length === 4)
  viewer = await Viewer.open(place)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
  await Promise.all(begun.map(({ ended }) => ended))
})

it.each([
  [0, /^crash: rank 1, step 49/],
  [1, /^NaN\/Inf: rank 2, step 7/],
  [2, /^straggler: rank 0, step (2[5-9]|3[0-4])\d(?!\d)/],
  [3, /^rank 2 stopped: no record for .*, last step 99/],
])('run %i: %s', async (at, expected) => {
  const run = place.runs()[at]!
  await viewer.go(`#/run/${run}`)
  const sentence = viewer.page.locator('.heading .verdict')
  await expect.poll(async () => await sentence.textContent()).toMatch(expected)
  const rank = /rank (\d)/.exec(expected.source)![1]!
  // A straggler is a live measurement, which a pause of the machine can clear for a moment.
  const known = (): string[] => {
    const { failed, health } = place.status(run)
    const { firstNaN, stragglers, hang } = health
    return [failed[0]?.rank, firstNaN[0]?.rank, stragglers[0]?.rank, hang?.ranks].map(String)
  }
  await expect.poll(known).toContain(rank)
})

it("labels a straggler's ratio as one of work time: synchronous ranks share a step time", async () => {
  await viewer.go(`#/run/${place.runs()[2]!}?tab=ranks`)
  await expect
    .poll(() => viewer.page.locator('.processes tbody tr').first().innerText())
    .toMatch(/^0\s.*\d\.\d × the work time of a typical rank/)
})
