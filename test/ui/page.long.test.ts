/** The page in a real browser, over runs of real trainers: one that goes on, and one with odd names. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, test } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until, type Started } from '../scenario/harness.ts'
import { drawnWithin, pixelsOf, showAllProjects, Viewer } from './browser.ts'

/** Far from the others, so that averages would hide it; all ranks log half a million points. */
const [RANKS, STEPS, SPIKE, SPIKE_AT] = [6, 40_000, 50, 12_345]
const SLOW = { rank: 4, from: 15_000 }
const ODD = '<img src=x onerror="document.title=1">\u202e"\'&amp;'

const TRAINER = `
import os, time, rankzero
run = rankzero.init(project="sweep", name="first", config={"lr": 0.1}, tags=["try"])
for step in range(${STEPS}):
    spike = ${SPIKE} if run.rank == 2 and step == ${SPIKE_AT} else 1
    slow = 1.8 if run.rank == ${SLOW.rank} and step >= ${SLOW.from} else 1
    run.log({"train/loss": spike, "time/compute_ms": 10 * slow}, step=step)
run.log({"train/loss": float("nan") if run.rank == 3 else 1}, step=${STEPS})
run.text("all planned steps are done")
step = ${STEPS}
while not os.path.exists("end"):
    step += 1
    run.log({"train/loss": 1, "time/compute_ms": 10}, step=step)
    time.sleep(0.1)
`
const HOSTILE = `
import rankzero
odd = ${JSON.stringify(ODD)}
run = rankzero.init(project=odd, name="x" * 5000, config={odd: odd})
run.log({odd: 1, "train/loss": 2}, step=0)
run.text(odd)
run.end()
`

let place: Place
let live: Started
let viewer: Viewer
let first: string
let last: string

beforeAll(async () => {
  place = new Place()
  const hostile = place.run(['run', '--', PYTHON, script(place, HOSTILE, 'hostile.py')], envOf(place))
  expect((await hostile).code).toBe(0)
  live = place.start(['run', '--nproc', `${RANKS}`, '--', PYTHON, script(place, TRAINER)], envOf(place))
  await until('all planned steps', 120_000, () => (place.picture()?.books.merged ?? 0) > 2 * RANKS * STEPS)
  ;[first = '', last = ''] = place.runs()
  viewer = await Viewer.open(place)
  await showAllProjects(viewer.page)
})
afterAll(async () => {
  writeFileSync(join(place.root, 'end'), '')
  await viewer?.close()
  await live?.ended
  place.dispose()
})

it('lists runs, text as text, and finds one by any of its words', async () => {
  const { page } = viewer
  await viewer.go('#/runs')
  const rows = page.locator('.run-table tr[data-run]')
  await rows.nth(1).waitFor()
  expect(await page.locator('img').count()).toBe(0)
  expect(await rows.first().textContent()).toMatch(/^first.*sweep/)
  expect(await rows.last().textContent()).toContain(ODD)
  await page.keyboard.press('/')
  await page.keyboard.type('lr=0.1 try')
  await expect.poll(() => rows.count()).toBe(1)
  await page.keyboard.press('Escape')
})

it.each(['charts', 'ranks', 'console', 'about'])('shows odd names as they are: %s', async (tab) => {
  const { page } = viewer
  await viewer.go(`#/run/${first}?tab=${tab}`)
  await page.getByText(ODD).first().waitFor()
  expect(await page.locator('img').count()).toBe(0)
  expect(await page.title()).not.toBe('1')
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(1440)
})

it('draws the spike of one rank at every zoom, and marks what is no number', async () => {
  const chart = viewer.chart('train/loss')
  for (const around of [STEPS, 5000, 700, 40]) {
    const [from, to] = [Math.max(0, SPIKE_AT - around), Math.min(STEPS, SPIKE_AT + around)]
    await viewer.go(`#/run/${last}?q=loss&from=${from}&to=${to}`)
    // Where the band is: only the spike reaches the upper half. At the widest, its axis ends beyond it.
    await expect
      .poll(async () => {
        const columns = await drawnWithin(chart, 0.2, 0.6)
        return columns.at(-1)! - columns[0]!
      })
      .toBeLessThan(around < 100 ? 0.06 : 0.02)
  }
  await viewer.go(`#/run/${last}?q=loss`)
  await expect
    .poll(() => chart.locator('h3').textContent())
    .toContain(`first NaN: rank 3, step ${STEPS.toLocaleString('en-US')}`)
})

it('follows a run that goes on', async () => {
  await viewer.go(`#/run/${last}?q=loss`)
  const step = async (): Promise<number> => {
    const title = (await viewer.chart('train/loss').locator('h3').textContent()) ?? ''
    return Number(/step ([\d,]+)/.exec(title)?.[1]?.replaceAll(',', '') ?? 0)
  }
  await expect.poll(step).toBeGreaterThan(STEPS)
  const before = await step()
  await expect.poll(step).toBeGreaterThan(before)
})

it('does not touch what somebody has zoomed into, while the run goes on', async () => {
  const chart = viewer.chart('train/loss')
  await viewer.go(`#/run/${last}?q=loss&from=10000&to=14000`)
  await expect.poll(async () => (await drawnWithin(chart, 0.2, 0.6)).length).toBeGreaterThan(0)
  let answers = 0
  const count = (response: { url(): string }): void => {
    if (response.url().includes('api/series')) answers++
  }
  viewer.page.on('response', count)
  // Until the response for the new range arrives, the chart shows the previous view's buckets.
  await expect.poll(() => answers).toBeGreaterThan(1)
  const before = await pixelsOf(chart)
  answers = 0
  await expect.poll(() => answers).toBeGreaterThan(4)
  viewer.page.off('response', count)
  expect(await pixelsOf(chart)).toBe(before)
})

it('names the slow rank, and shows from where on it is slow', async () => {
  const { page } = viewer
  await viewer.go(`#/run/${last}?tab=ranks`)
  await page.getByRole('img', { name: `Highest: rank ${SLOW.rank}, since step` }).waitFor()
  const change = await page.locator('.cells canvas').evaluate((canvas: HTMLCanvasElement, rank) => {
    const row = canvas.getContext('2d')!.getImageData(0, rank, canvas.width, 1).data
    const lightness = Array.from({ length: canvas.width }, (_, x) => row[4 * x]! + row[4 * x + 1]!)
    return lightness.findIndex((one) => one > 300) / canvas.width
  }, SLOW.rank)
  expect(change).toBeGreaterThan(SLOW.from / STEPS - 0.02)
  expect(change).toBeLessThan(SLOW.from / STEPS + 0.02)
  // From a cell of the slow part to what that rank logged and said there.
  const box = (await page.locator('.cells canvas').boundingBox())!
  await page.mouse.click(box.x + 0.7 * box.width, box.y + ((SLOW.rank + 0.5) / RANKS) * box.height)
  await page.locator('.map').getByRole('button', { name: `Rank ${SLOW.rank} metrics` }).click()
  await expect
    .poll(() => viewer.chart('time/compute').locator('.single').textContent())
    .toContain(`rank ${SLOW.rank}:`)
})

it.each([
  ['two runs', '#/run/LAST+FIRST?q=loss&from=100&to=900&smooth=0.6&log=1'],
  ['one rank by another metric', '#/run/LAST?q=loss&x=time%2Fcompute_ms&from=14000&to=16000&rank=4'],
])('is the same elsewhere by its link: %s', async (_, link) => {
  await viewer.go(link.replace('LAST', last).replace('FIRST', first))
  const { context, page } = await viewer.elsewhere(new URL(viewer.page.url()).hash)
  try {
    const charts = [viewer.page, page].map((each) => viewer.chart('train/loss', each))
    for (const chart of charts) {
      await chart.locator('canvas').waitFor()
      await expect.poll(() => chart.locator('h3').textContent()).toMatch(/\d/)
    }
    await expect.poll(async () => (await pixelsOf(charts[1]!)) === (await pixelsOf(charts[0]!))).toBe(true)
  } finally {
    await context.close()
  }
})

it('leads from the list to the value of a rank without a mouse', async () => {
  const { page } = viewer
  await viewer.go('#/runs?sort=startedAt')
  await page.getByRole('row').nth(1).waitFor()
  for (const key of ['j', 'j', 'Enter', 'l', 'l', 's', 's', 's', 's']) await page.keyboard.press(key)
  expect(new URL(page.url()).hash).toBe(`#/run/${last}?sort=startedAt`)
  const chart = viewer.chart('train/loss').getByRole('img', { name: 'chart of train/loss' })
  await chart.locator('canvas').waitFor()
  for (let tabs = 0; tabs < 40 && !(await chart.evaluate((one) => one === document.activeElement)); tabs++) {
    await page.keyboard.press('Tab')
  }
  await page.keyboard.press('Home')
  const step = viewer.chart('train/loss').locator('[aria-live=polite] .tooltip-step')
  await expect.poll(() => step.textContent()).toMatch(/^Mean of steps 0–\d+$/)
  await page.keyboard.press('Escape')
  await page.getByRole('row').first().waitFor()
})

test('the page has loaded nothing from elsewhere, and had no error', () => {
  expect(viewer.complaints).toEqual([])
})
