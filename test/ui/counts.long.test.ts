/** Histograms and confusion matrices in a real browser, of a run that goes on, and in a saved page. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it, test } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until, type Started } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

const ODD = '<img src=x onerror="document.title=1">'

/** Each rank has values of its own; the matrix gets better. */
const TRAINER = `
import os, time, rankzero
run = rankzero.init(project="counted")
def show(step):
    run.log({"loss": 1 / (step + 1)}, step=step)
    run.histogram("grads", [run.rank * 10 + i / 100 for i in range(100)], step=step)
    if step % 100 == 0:
        right = 10 + step // 100
        run.confusion("val", [[right, 2], [0, 5]], labels=["cat", ${JSON.stringify(ODD)}], step=step)
for step in range(0, 1000, 10): show(step)
while not os.path.exists("end"):
    step += 10
    # A barrier: if one rank stayed ahead, the newest step would never have the values of both.
    open("at-%d-%d" % (run.rank, step), "w").close()
    while not (os.path.exists("at-%d-%d" % (1 - run.rank, step)) or os.path.exists("end")): time.sleep(0.01)
    show(step)
    time.sleep(0.3)
`
let place: Place
let live: Started
let viewer: Viewer
let run: string

beforeAll(async () => {
  place = new Place()
  live = place.start(['run', '--nproc', '2', '--', PYTHON, script(place, TRAINER)], envOf(place))
  await until('the first steps', 60_000, () => place.picture()?.counts?.some(({ step }) => step >= 990))
  ;[run = ''] = place.runs()
  viewer = await Viewer.open(place)
  await viewer.go(`#/run/${run}`)
})
afterAll(async () => {
  writeFileSync(join(place.root, 'end'), '')
  await viewer?.close()
  await live?.ended
  place.dispose()
})

const heatOf = (page: Page): Locator => page.getByRole('img', { name: 'histogram of grads' })
const stepOf = async (chart: Locator): Promise<number> => {
  const title = (await chart.locator('h3').textContent()) ?? ''
  return Number(/step ([\d,]+)/.exec(title)?.[1]?.replaceAll(',', '') ?? -1)
}

it('shows the values of all ranks over the steps, and follows the run', async () => {
  const chart = viewer.chart('grads')
  await expect.poll(() => chart.locator('h3').textContent()).toContain('200 values from 2 ranks')
  const before = await stepOf(chart)
  await expect.poll(() => stepOf(chart)).toBeGreaterThan(before)
  // Rank 0 has 0 to 1, rank 1 has 10 to 11: two stripes, and nothing between them.
  const parts = await heatOf(viewer.page)
    .locator('canvas')
    .evaluate((canvas: HTMLCanvasElement) => {
      const { width, height } = canvas
      const { data } = canvas.getContext('2d')!.getImageData(0, 0, width, height)
      const isDrawn = (line: number): boolean => data[4 * (line * width + Math.floor(width / 2)) + 3]! > 0
      return [0.02, 0.5, 0.98].map((part) => isDrawn(Math.floor(part * height)))
    })
  expect(parts).toEqual([true, false, true])
})

it.each(['dark', 'light'] as const)('fades sparse bins into the %s background', async (colorScheme) => {
  await viewer.page.emulateMedia({ colorScheme })
  const look = (canvas: HTMLCanvasElement): { hasOneColour: boolean; fades: boolean } => {
    const { data } = canvas.getContext('2d')!.getImageData(Math.floor(canvas.width / 2), 0, 1, canvas.height)
    const [red] = getComputedStyle(canvas).color.match(/\d+/g)!.map(Number)
    const drawn = [...data.keys()].filter((at) => at % 4 === 0 && data[at + 3]! > 30)
    const opacities = drawn.map((at) => data[at + 3]!)
    return {
      hasOneColour: drawn.every((at) => Math.abs(data[at]! - red!) < 10),
      fades: Math.min(...opacities) < 220 && Math.max(...opacities) > 240,
    }
  }
  const canvas = heatOf(viewer.page).locator('canvas')
  await expect.poll(() => canvas.evaluate(look)).toEqual({ hasOneColour: true, fades: true })
})

it('tells of each step by keyboard, and of that below the cursor of another chart', async () => {
  const { page } = viewer
  const chart = viewer.chart('grads')
  await heatOf(page).focus()
  expect(await chart.locator('h3').getAttribute('aria-live')).toBe('polite')
  await page.keyboard.press('Home')
  await expect.poll(() => stepOf(chart)).toBe(0)
  // The run goes on, so the second column can merge into the first just after the key was pressed.
  await expect.poll(() => page.keyboard.press('ArrowRight').then(() => stepOf(chart))).toBeGreaterThan(0)
  const box = (await viewer.chart('loss').locator('canvas').boundingBox())!
  await page.mouse.move(box.x + box.width / 2, box.y + box.height / 2)
  const from = Number(await viewer.chart('loss').locator('.tooltip [data-run]').getAttribute('data-first'))
  expect(Math.abs((await stepOf(chart)) - from)).toBeLessThanOrEqual(40)
  await page.mouse.move(0, 0)
})

it('shows a matrix with counts and shares, of any step, and odd names as they are', async () => {
  const { page } = viewer
  const chart = viewer.chart('val')
  await chart.getByRole('rowheader', { name: ODD }).waitFor()
  expect([await page.locator('img').count(), await page.title()]).toEqual([0, 'counted · rankzero'])
  const slider = chart.getByRole('slider', { name: 'step of val' })
  await slider.focus()
  await page.keyboard.press('Home')
  await expect
    .poll(() => chart.getByRole('cell').allTextContents())
    .toEqual(['20 83.3%', '4 16.7%', '', '10 100%'])
  expect(await chart.locator('h3 small').textContent()).toBe('Accuracy 88.2% (n = 34) · step 0')
  await page.keyboard.press('ArrowRight')
  await expect.poll(() => chart.getByRole('cell').first().textContent()).toBe('22 84.6%')
  expect(await slider.getAttribute('aria-valuetext')).toBe('step 100')
})

it('is in a saved page', async () => {
  const path = join(place.root, 'report.html')
  expect((await place.run(['ui', 'latest', '--save', path])).code).toBe(0)
  const page = await viewer.browser.newPage()
  await page.goto(pathToFileURL(path).href)
  await heatOf(page).waitFor()
  const chart = viewer.chart('grads', page)
  await expect.poll(() => stepOf(chart)).toBeGreaterThan(990)
  await heatOf(page).press('Home')
  await expect.poll(() => stepOf(chart)).toBe(0)
  await viewer.chart('val', page).getByRole('rowheader', { name: ODD }).waitFor()
  await page.close()
})

it('has the last step when the run has ended', async () => {
  writeFileSync(join(place.root, 'end'), '')
  await live.ended
  const last = place.status().counts!.find(({ name }) => name === 'grads')!.step
  await expect.poll(() => stepOf(viewer.chart('grads'))).toBe(last)
})

test('the page had no error', () => {
  expect(viewer.complaints).toEqual([])
})
