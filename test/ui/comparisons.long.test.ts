/** Comparisons in a real browser: what the page concludes, and what a reload, a link or a view keeps. */
import type { Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import { envOf, script, VENV_PYTHON } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

const SWEEP = `
import rankzero
for power, acc in enumerate([0.11, 0.52, 0.88, 0.95, 0.86, 0.4, 0.1, None]):
    with rankzero.init(project="sweep", name=f"trial{power}", config={"lr": 10.0 ** (power - 6)}) as run:
        run.log({"train/loss": 1, **({"val/acc": acc} if acc else {})}, step=0)
`
const CURVES = `
import math, rankzero
for name, steps, offset in [("sparse", range(0, 600, 50), -0.1), ("dense", range(600), 0),
                            ("long", range(20000), 3)]:
    with rankzero.init(project="curves", name=name) as run:
        for step in steps:
            run.log({"loss": 1 + 4 * math.exp(-step / 40) + offset}, step=step)
with rankzero.init(project="other", name="epochs") as run:
    for epoch in range(3):
        for step in range(3):
            run.log({"loss": epoch}, step=step)
with rankzero.init(project="other", name="media") as run:
    for step in range(3):
        run.table("counts", [[1234567.891 + step], [1234999.123]], ["tokens"], step=step)
`
const ACCUMULATION = `
import rankzero, torch
run = rankzero.init(project="other", name="accumulation")
optimizer = torch.optim.SGD([torch.zeros(1, requires_grad=True)], lr=1)
for batch in range(200):
    if (run.rank, batch) == (1, 190):
        raise ValueError("bad batch")
    if batch % 4 == 3:
        optimizer.step()
    run.log({"loss": 1, "norm": 1 + run.rank / 100 if batch < 137 else 9 + run.rank + batch % 2}, step=batch)
`
const place = new Place()
let viewer: Viewer

const train = (program: string, ...flags: string[]) =>
  place.run(['run', ...flags, '--', VENV_PYTHON, script(place, program)], envOf(place))
const idOf = (name: string): string => read(name, { dir: place.dir }).id
const open = async (hash: string): Promise<Page> => (await viewer.elsewhere(hash)).page
const textsOf = (page: Page, selector: string) => expect.poll(() => page.locator(selector).allTextContents())

beforeAll(async () => {
  expect(await train(SWEEP)).toMatchObject({ code: 0 })
  viewer = await Viewer.open(place)
})
afterEach(async () => {
  for (const context of viewer.browser.contexts().slice(1)) await context.close()
  expect(viewer.complaints.splice(0)).toEqual([])
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

async function copyLink(page: Page): Promise<string> {
  const box = page.getByRole('textbox', { name: 'Link' })
  await expect.poll(() => box.inputValue()).toContain('#/')
  return box.inputValue()
}

async function saveView(page: Page, name: string, followsFilter: boolean): Promise<string> {
  await page.getByRole('button', { name: /^Saved views/ }).click()
  await page.getByRole('button', { name: 'Save view…' }).click()
  await page.getByRole('dialog').getByLabel('Follow the filter').setChecked(followsFilter)
  await page.getByRole('dialog').getByLabel('Name').fill(name)
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await page.getByRole('button', { name: /^Saved views/ }).click()
  await page.getByRole('button', { name: `Share view ${name}` }).click()
  return copyLink(page)
}

it('finds an optimum in the middle of a sweep whose last trial has no validation', async () => {
  const page = await open('#/sweep')
  await expect.poll(() => page.getByLabel('Target').inputValue()).toBe('metric:val/acc')
  await textsOf(page, '.importance li small').toEqual([expect.stringMatching(/^Best|May be chance/)])
  expect(await page.locator('.ranking tbody a').first().textContent()).toBe('trial3')
})

it('keeps the selection of parallel coordinates in a saved view', async () => {
  const page = await open('#/sweep')
  await page.getByRole('slider', { name: 'Highest lr' }).press('ArrowDown')
  await expect.poll(() => page.locator('.ranking tbody a').count()).toBeLessThan(7)
  const selected = await page.locator('.ranking tbody a').allTextContents()
  await textsOf(await open(await saveView(page, 'selection', false)), '.ranking tbody a').toEqual(selected)
})

it('keeps the colors of runs across a reload and a link', async () => {
  const page = await open('#/')
  const colorsOf = (on: Page) =>
    on.locator('.run-row:not(.off) .swatch path').evaluateAll((all) => all.map((one) => one.outerHTML))
  for (const trial of [0, 7, 4])
    await page.getByRole('button', { name: `Show trial${trial}`, exact: true }).click()
  const colors = await colorsOf(page)
  expect(colors).toHaveLength(5)
  await page.reload()
  await expect.poll(() => colorsOf(page)).toEqual(colors)
  await page.getByRole('button', { name: 'Copy link', exact: true }).click()
  const recipient = await open(await copyLink(page))
  await expect.poll(() => colorsOf(recipient)).toEqual(colors)
})

it('keeps later projects out of a view that follows its filter', async () => {
  const page = await open('#/')
  await textsOf(page, '.run-row').toHaveLength(8)
  const link = await saveView(page, 'following', true)
  expect(await train(CURVES)).toMatchObject({ code: 0 })
  await textsOf(await open(link), '.run-row').toEqual(Array(8).fill(expect.stringContaining('trial')))
})

it('keeps a sparse run below a dense one after smoothing, beside a long run', async () => {
  const page = await open('#/?project=curves&smooth=0.99')
  const chart = viewer.chart('loss', page).and(page.locator('[aria-busy=false]'))
  const box = (await chart.locator('.u-over').boundingBox())!
  await page.mouse.move(box.x + (box.width * 300) / 20_000, box.y + box.height / 2)
  await expect
    .poll(() =>
      page.locator('.tooltip tbody tr').evaluateAll((rows) => rows.map((row) => row.dataset['run'])),
    )
    .toEqual(['long', 'dense', 'sparse'].map(idOf))
})

it("shows a chart's downloads without scrolling, and the warnings about rows", async () => {
  const page = await open(`#/run/${idOf('epochs')}`)
  await page.setViewportSize({ width: 1366, height: 680 })
  await textsOf(page, '.replacement').toEqual([expect.stringContaining('replaced 6 values')])
  await page.getByRole('button', { name: 'Options for loss' }).click()
  const isOnTop = await page.getByRole('button', { name: 'Download CSV' }).evaluate((button) => {
    const { x, y, width, height } = button.getBoundingClientRect()
    return button.contains(document.elementFromPoint(x + width / 2, y + height / 2))
  })
  expect(isOnTop).toBe(true)
})

it('keeps the media step in the address, and the digits of large cells', async () => {
  const page = await open(`#/run/${idOf('media')}?tab=media`)
  await page.getByRole('button', { name: 'Previous step' }).click()
  await textsOf(page, '.media td').toEqual(['1234568.891', '1234999.123'])
  expect(page.url()).toContain('media=1')
  await textsOf(await open(new URL(page.url()).hash), '.media td').toEqual(['1234568.891', '1234999.123'])
})

it('names the step of the charts for a crash, and no rank for a rise on all ranks', async () => {
  expect((await train(ACCUMULATION, '--nproc', '2')).code).not.toBe(0)
  const run = idOf('accumulation')
  const page = await open(`#/run/${run}?point=${encodeURIComponent(JSON.stringify([run, 'loss', 137, 1]))}`)
  await textsOf(page, '.verdict').toEqual([expect.stringMatching(/rank 1, step 189/i)])
  await textsOf(page, '.step-moves li').toEqual([expect.stringMatching(/^norm[\d.]+ → [\d.]+$/)])
})
