/** The workspace in a real browser, from an empty directory to a restart of the server. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { serve, Viewer } from './browser.ts'

const ODD = '<img src=x onerror="document.title=1">'
const RUNS = 12
/** The newest run also has enough metrics to fill many screens. */
const TRAINER = `
import rankzero
for n in range(${RUNS}):
    name = ${JSON.stringify(ODD)} if n == 5 else f"run-{n}"
    run = rankzero.init(project="sweep", name=name, config={"lr": [3e-3, 0.1][n % 2], "seed": n // 2})
    for step in range(20):
        run.log({"train/loss": (n + 1) / (step + 1), "val/acc": step / 20, "lr": 0.1}, step=step)
    if n == ${RUNS - 1}:
        run.log({f"weights/layer{i:03}": i for i in range(300)}, step=20)
    run.end()
`

let place: Place
let viewer: Viewer
let page: Page

beforeAll(async () => {
  place = new Place()
  viewer = await Viewer.open(place)
  page = viewer.page
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const button = (name: string, within = page): Locator => within.getByRole('button', { name, exact: true })
const section = (name: string, within = page): Locator => within.getByRole('region', { name, exact: true })
const shownNames = (within = page): Promise<string[]> =>
  within.locator('.run-row:not(.off) .run-name').allTextContents()
const colours = async (): Promise<Record<string, string | null>> =>
  Object.fromEntries(
    await page
      .locator('.run-row:not(.off)')
      .evaluateAll((rows) =>
        rows.map((row) => [
          row.querySelector('.run-name')!.textContent,
          row.querySelector('.swatch path')!.getAttribute('stroke'),
        ]),
      ),
  )
/** This viewer's layout as the server has stored it. */
const storedLayout = (): Promise<unknown> =>
  page.evaluate(async () => {
    const response = await fetch(`api/viewer?id=${/viewer=(\w+)/.exec(document.cookie)![1]}`)
    return (JSON.parse((await response.text()).replace(/project:\\"\w*\\":/g, '')) as { own: unknown }).own
  })

it('starts in an empty directory, and then shows the newest ten runs as they arrive', async () => {
  await page.getByRole('heading', { name: 'No runs yet' }).waitFor()
  const job = await place.run(['run', '--', PYTHON, script(place, TRAINER)], envOf(place))
  expect(job.code, job.stderr).toBe(0)
  await expect
    .poll(() => page.locator('.run-row .badge').allTextContents())
    .toEqual(Array(RUNS).fill('Finished'))
  expect(await shownNames()).toEqual(
    [11, 10, 9, 8, 7, 6, 5, 4, 3, 2].map((n) => (n === 5 ? ODD : `run-${n}`)),
  )
  expect(await page.locator('img').count()).toBe(0)
  await viewer.chart('train/loss').locator('canvas').waitFor()
})

it('loads only the charts near the screen, and finds the others by search', async () => {
  const asked = new Set<string>()
  page.on('request', (request) => {
    for (const metric of new URL(request.url()).searchParams.getAll('metric')) asked.add(metric)
  })
  await page.reload()
  await viewer.chart('train/loss').locator('canvas').waitFor()
  expect(asked).toContain('train/loss')
  expect(asked.size).toBeLessThan(20)
  expect(await page.locator('.chart').count()).toBeLessThan(40)
  await page.keyboard.press('/')
  await page.keyboard.type('layer299')
  await expect.poll(() => page.locator('.chart .metric').allTextContents()).toEqual(['weights/layer299'])
  await page.getByLabel('Search metrics').fill('')
})

it('keeps colours when runs are hidden or shown in another order', async () => {
  expect(new Set(Object.values(await colours())).size).toBe(10)
  // Runs that were created out of order still have the colours of their arrival, until they are hidden.
  await button('Show none').click()
  for (const name of ['run-11', 'run-3']) await button(`Show ${name}`).click()
  await expect.poll(() => shownNames()).toEqual(['run-11', 'run-3'])
  const before = await colours()
  await button('Show none').click()
  await page.getByRole('heading', { name: 'No run is visible' }).waitFor()
  // These two take the same colour unless they are visible together.
  await button('Show run-1').click()
  const alone = await colours()
  await button('Show run-11').click()
  expect(await colours()).toMatchObject(alone)
  await button('Show none').click()
  for (const name of ['run-3', 'run-11', 'run-1']) await button(`Show ${name}`).click()
  await expect.poll(() => shownNames()).toEqual(['run-11', 'run-3', 'run-1'])
  const after = await colours()
  expect(after).toMatchObject({ 'run-3': before['run-3'], 'run-11': before['run-11'] })
  expect(new Set(Object.values(after)).size).toBe(3)
})

it('filters by typed values, and explains an invalid filter', async () => {
  const box = page.getByLabel('Filter runs')
  await box.fill('lr=3e-3 seed<2')
  await expect.poll(() => page.locator('.run-name').allTextContents()).toEqual(['run-2', 'run-0'])
  await box.fill('sede=1')
  await expect.poll(() => page.locator('.run-filter .field-error').textContent()).toContain('sede')
  expect(await page.locator('.run-row').count()).toBe(RUNS)
  await box.fill('')
  await box.press('Escape')
})

it('shows and opens runs by keyboard, and lists the shortcuts', async () => {
  for (const key of ['j', 'j', ' ']) await page.keyboard.press(key)
  await expect.poll(() => shownNames()).toEqual(['run-11', 'run-10', 'run-3', 'run-1'])
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'sweep · run-10' }).waitFor()
  await page.keyboard.press('?')
  await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor()
  await page.keyboard.press('Escape')
  await page.locator('dialog.keys').waitFor({ state: 'detached' })
  expect(await page.locator('h1').count()).toBe(1)
  await page.keyboard.press('Escape')
  await page.locator('.sidebar').waitFor()
})

it('keeps the layout and the link across a restart, also on another port', async () => {
  await button('Pin val/acc').click()
  await section('train').getByRole('button', { expanded: true }).click()
  await expect.poll(storedLayout).toMatchObject({ pinned: ['val/acc'], collapsed: ['train/'] })
  expect(viewer.complaints).toEqual([])

  const other = await serve(place)
  const again = await page.context().newPage()
  try {
    expect(other.link.search).toBe(viewer.link.search)
    await again.goto(other.link.href)
    await expect.poll(() => shownNames(again)).toEqual(['run-11', 'run-10', 'run-3', 'run-1'])
    expect(await section('Pinned', again).locator('.metric').allTextContents()).toEqual(['val/acc'])
    expect(await section('train', again).locator('.chart').count()).toBe(0)
  } finally {
    await again.close()
    other.server.child.kill()
    await other.server.ended
  }

  // The open page reconnects, and learns of what changed while the server was away.
  await viewer.restart(place, () => rmSync(join(place.dir, place.runs()[0]!), { recursive: true }))
  await expect.poll(() => page.locator('.run-row').count()).toBe(RUNS - 1)
  await expect.poll(() => page.getByRole('alert').count()).toBe(0)
})

it('copies a link that shows the same runs and settings in another browser', async () => {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await page.getByRole('slider', { name: 'Smoothing' }).fill('0.85')
  await expect.poll(() => page.url()).toContain('smooth=0.85')
  await button('Copy link').click()
  await page.getByText('Link copied').waitFor()
  const link = await page.evaluate(() => navigator.clipboard.readText())
  await page.keyboard.press('Escape')
  await button('Show all').click()
  await expect.poll(storedLayout).toMatchObject({ selection: { others: 'all' } })

  const { context, page: other } = await viewer.elsewhere(link)
  await expect.poll(() => shownNames(other)).toEqual(['run-11', 'run-10', 'run-3', 'run-1'])
  expect(await other.getByRole('slider', { name: 'Smoothing' }).inputValue()).toBe('0.85')
  await context.close()
})

it('fits 1000 pixels, where the sidebar can be hidden', async () => {
  await page.setViewportSize({ width: 1000, height: 800 })
  const content = page.locator('.workspace > .content')
  await expect.poll(() => content.evaluate((box) => box.scrollWidth - box.clientWidth)).toBe(0)
  await button('Run sidebar').click()
  await expect.poll(() => content.evaluate((box: HTMLElement) => box.offsetWidth)).toBe(1000)
})
