/** What a resume has changed, in a real browser. */
import { expect, it, onTestFinished } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

const TRAINER = `
import sys, rankzero
lr, first = float(sys.argv[1]), int(sys.argv[2])
run = rankzero.init(project="p", key="warmup", resume="allow", config={"lr": lr, "batch": 8})
for step in range(first, first + 100):
    run.log({"loss": 1 / (step + 10)}, step=step)
`

it('a chart marks a launch with another config, and the run page lists the change', async () => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  for (const words of [
    ['0.1', '0'],
    ['0.01', '100'],
  ]) {
    const done = await place.run(['run', '--', PYTHON, script(place, TRAINER), ...words], envOf(place))
    expect(done.code, done.stderr).toBe(0)
  }
  const viewer = await Viewer.open(place)
  onTestFinished(() => viewer.close())
  const [{ page }, [run]] = [viewer, place.runs()]

  await viewer.go(`#/run/${run}?q=loss&from=99&to=150`)
  const chart = viewer.chart('loss')
  await expect
    .poll(async () => {
      for (const key of ['Home', 'ArrowRight']) await chart.locator('.plot').press(key)
      return chart.locator('.tooltip-mark').allTextContents()
    })
    .toEqual([expect.stringMatching(/^Restarted\. Changed .*lr/)])
  expect(await page.getByRole('heading', { level: 1 }).innerText()).toBe('p · warmup')

  await viewer.go(`#/run/${run}?tab=about`)
  await expect.poll(() => page.locator('.overview').innerText()).toMatch(/Key\s+warmup[^]*lr: 0\.1 → 0\.01/)
})
