/** The Sweep page and grouped charts in a browser, on a grid of eight runs. */
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

// It ends in "seed" so that the grid keeps its four configurations.
const HOSTILE = `<img src=x onerror="alert(1)">&'#,% seed`
const TRAINER = `
import itertools, sys, rankzero
for lr, hidden, seed in itertools.product([0.003, 0.1], [32, 128], [1, 2]):
    config = {"lr": lr, "hidden": hidden, "seed": seed}
    config[sys.argv[1]] = "</svg><b>%d" % seed
    if seed == 1:
        config.update({"__proto__": {"seed": 1}})
    run = rankzero.init(name=f"lr{lr}-h{hidden}-s{seed}", config=config)
    run.define("val/error", best="min")
    for step in range(20):
        run.log({"val/error": 1 / (1 + lr * (65 - abs(step - 15))) + 0.1 / hidden + seed / 700}, step=step)
    run.end()
`
const place = new Place()
let viewer: Viewer
const textsOf = (selector: string) => viewer.page.locator(selector).allTextContents()
const ranked = () => textsOf('.ranking tbody a')
const poll = <Value>(read: () => Promise<Value>) => expect.poll(read, { timeout: 30_000 })

beforeAll(async () => {
  const done = await place.run([PYTHON, script(place, TRAINER), HOSTILE], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  viewer = await Viewer.open(place)
})
beforeEach(async () => {
  await viewer.page.mouse.move(0, 0)
  await viewer.go('#/')
  await poll(() => viewer.page.locator('.run-row').count()).toBe(8)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

async function openSweep(): Promise<void> {
  await viewer.page.getByRole('link', { name: 'Sweep', exact: true }).click()
  await poll(ranked).toHaveLength(8)
}

it('shows which hyperparameter matters in one click', async () => {
  await openSweep()
  const { page } = viewer
  expect(await page.getByLabel('Target').inputValue()).toBe('metric:val/error')
  expect(await page.getByLabel('Direction').inputValue()).toBe('min')
  // Ranks 0-3 against 4-7 leave squares of 10 within the levels, out of 42: 1 - (10 / 6) / (42 / 7).
  // Each parameter separates eight runs like this in 2 of 70 orders, which is over 5% for all of them.
  const first = await textsOf('.importance li:first-child :is(.name, small, b)')
  expect(first).toEqual(['lr', 'May be chance', '72%'])
  expect(await textsOf('.scatter .title')).toEqual(['lr (log scale)', 'val/error'])
  expect((await ranked())[0]).toBe('lr0.1-h128-s1')
})

it('shows the mean over seeds in two clicks, equal to that of export', async () => {
  const { page } = viewer
  await page.getByLabel('Group by').selectOption({ label: 'All but the seed' })
  const chart = viewer.chart('val/error')
  const row = chart.locator('.tooltip tr[data-group="hidden=32, lr=0.1"]')
  await poll(async () => {
    await chart.locator('.plot').press('End')
    return chart.locator('.tooltip tr[data-group][data-first="19"]').count()
  }).toBe(4)
  const ids = await page
    .locator('.run-row[data-run]', { hasText: 'lr0.1-h32-' })
    .evaluateAll((rows) => rows.map((one) => one.getAttribute('data-run')!))
  const [a = NaN, b = NaN] = ids.map((id) => Number(place.rows(id).at(-1)!.value))
  expect(Number(await row.locator('.value').getAttribute('data-value'))).toBeCloseTo((a + b) / 2, 14)
  expect(await row.locator('.std').textContent()).toBe(`± ${(Math.abs(a - b) / Math.SQRT2).toPrecision(3)}`)
  expect(await row.locator('.n').textContent()).toBe('2')
})

it('names the run of a point, with its exported value, and opens it', async () => {
  await openSweep()
  const point = viewer.page.locator('.scatter .point').last()
  const id = (await point.getAttribute('data-run'))!
  await point.hover()
  await poll(() => textsOf('.sweep-tooltip b')).toEqual(['lr0.1-h128-s1'])
  const best = Math.min(...place.rows(id).map(({ value }) => Number(value)))
  expect(Number((await textsOf('.sweep-tooltip dd'))[0])).toBe(best)
  expect(await viewer.page.locator('.parallel .highlight').count()).toBe(1)
  await point.click()
  await poll(() => viewer.page.evaluate(() => location.hash)).toBe(`#/run/${id}`)
})

it('narrows the runs by dragging along an axis and by keyboard', async () => {
  await openSweep()
  const { page } = viewer
  const axis = page.locator('.parallel .axis', { has: page.getByLabel('Lowest lr') })
  const { x, y, height } = (await axis.locator('.track').boundingBox())!
  await page.mouse.move(x + 5, y + height / 2)
  await page.mouse.down()
  await page.mouse.move(x + 5, y - 20)
  await page.mouse.up()
  await poll(ranked).toEqual(['lr0.1-h128-s1', 'lr0.1-h128-s2', 'lr0.1-h32-s1', 'lr0.1-h32-s2'])
  await page.getByRole('slider', { name: 'Highest hidden' }).press('ArrowDown')
  await poll(ranked).toEqual(['lr0.1-h32-s1', 'lr0.1-h32-s2'])
  expect(await page.locator('.parallel .line.faded').count()).toBe(6)
  await page.locator('.scatter svg').press('ArrowRight')
  await poll(() => textsOf('.sweep-tooltip b')).toEqual(['lr0.1-h32-s1'])
  await page.getByRole('slider', { name: 'Highest hidden' }).press('Escape')
  await poll(ranked).toHaveLength(4)
  await page.getByRole('button', { name: 'Clear selection' }).click()
  await poll(ranked).toHaveLength(8)
})

it('keeps hostile names as text in the plots, the link and the grouping', async () => {
  await openSweep()
  const { page } = viewer
  expect(await textsOf('.importance .name')).toEqual(expect.arrayContaining([HOSTILE, '__proto__.seed']))
  await page.locator('.importance button', { hasText: HOSTILE }).click()
  await page.reload()
  await poll(() => textsOf('.scatter .x-tick')).toEqual(['</svg><b>1', '</svg><b>2'])
  await page.locator('.scatter .point').last().hover()
  await poll(() => textsOf('.sweep-tooltip dt')).toContain(HOSTILE)
  expect(await page.locator('img').count()).toBe(0)
  await viewer.go('#/')
  await page.getByLabel('Group by').selectOption({ label: HOSTILE })
  await page.getByLabel('Grouping hyperparameter 2').selectOption({ label: 'lr' })
  await page.getByTitle(`${HOSTILE}=</svg><b>2, lr=0.1`).getByText('</svg><b>2, 0.1').first().waitFor()
  expect(await page.locator('img').count()).toBe(0)
  expect(viewer.complaints).toEqual([])
})

it('explains an empty result and a single run', async () => {
  await viewer.go('#/sweep?filter=lr0.1-h32-s2')
  await poll(ranked).toEqual(['lr0.1-h32-s2'])
  expect(await textsOf('.empty h2')).toEqual(['Only one run to compare'])
  await viewer.page.getByLabel('Filter runs').fill('lr>5')
  await poll(() => textsOf('.empty h2')).toEqual(['No runs match the filter'])
})
