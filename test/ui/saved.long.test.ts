/** A page that was saved: one file, in a browser without any server; also within the cell of a notebook. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { openBrowser, SIZE } from './browser.ts'

const ODD = '</script><!--<script>"&amp;'
const TRAINER = `
import sys, rankzero
odd = ${JSON.stringify(ODD)}
run = rankzero.init(project="saved", name=sys.argv[1], config={"lr": float(sys.argv[1]), odd: odd})
for step in range(500):
    run.log({"loss": float(sys.argv[1]) + (7 if step == 123 else 0), "time/own_ms": 5}, step=step)
run.text(odd)
for step in range(3):
    run.image("val/input", [[step] * (1 + step)], step=step, caption=odd)
    run.table("val/rows", [{"text": odd if i == step else "x" * 1000} for i in range(31)], step=step)
svg = '<svg xmlns="http://www.w3.org/2000/svg" width="30" height="20"><script>oops()</script></svg>'
run.figure("drawn", svg)
run.figure("moving", "<p>a page</p><script>oops()</script>")
`
let place: Place
let browser: Browser
let page: Page
const complaints: string[] = []

beforeAll(async () => {
  place = new Place()
  for (const lr of ['0.1', '0.2']) {
    const done = place.run(['run', '--nproc', '2', '--', PYTHON, script(place, TRAINER), lr], envOf(place))
    expect((await done).code).toBe(0)
  }
  browser = await openBrowser()
  page = await browser.newPage({ viewport: SIZE })
  page.on('console', (message) => {
    if (message.type() === 'error') complaints.push(message.text())
  })
  page.on('pageerror', (error) => complaints.push(error.message))
  page.on('request', (request) => {
    if (!/^(file|data|about|blob):/.test(request.url())) complaints.push(request.url())
  })
})
afterAll(async () => {
  await browser?.close()
  place.dispose()
})

it('shows a run in all its parts, and lets one zoom', async () => {
  const path = join(place.root, 'report.html')
  const done = await place.run(['ui', 'latest', '--save', path])
  expect([done.code, done.stdout]).toEqual([0, ''])
  expect(readFileSync(path, 'utf8')).not.toContain(place.root)
  await page.goto(pathToFileURL(path).href)
  await page.getByText('2 ranks, finished').waitFor()
  const title = page.locator('.chart h3').first()
  await expect.poll(() => title.textContent()).toContain('0.2')
  const box = (await page.locator('.chart canvas').first().boundingBox())!
  await page.mouse.move(box.x + 0.4 * box.width, box.y + 50)
  await page.mouse.down()
  await page.mouse.move(box.x + 0.6 * box.width, box.y + 50)
  await page.mouse.up()
  await page.getByRole('button', { name: 'Reset zoom', disabled: false }).waitFor()
  await page.getByRole('button', { name: 'Ranks', exact: true }).click()
  await page.getByRole('img', { name: 'time/own_ms of 2 ranks' }).waitFor()
  await page.getByRole('button', { name: 'Logs', exact: true }).click()
  await page.getByRole('log').getByText(ODD).waitFor()
  await page.getByRole('button', { name: 'Overview', exact: true }).click()
  await page.getByText(ODD).first().waitFor()
})

it('embeds images and tables up to the limit, and says what it omits', async () => {
  const path = join(place.root, 'media.html')
  // Two of the three tables, of 30 kB each, fit.
  const done = await place.run(['ui', 'latest', '--save', path, '--media-limit', '0.07'])
  const omitted = /omits 2 of 8 media files: 1 over the limit of 0\.07 MB .*; 1 HTML page/
  expect(done.stderr).toMatch(omitted)
  await page.goto(pathToFileURL(path).href)
  await page.getByRole('button', { name: 'Media', exact: true }).click()
  await page.getByText(omitted).waitFor()
  const widths = (): Promise<number[]> =>
    page.locator('.picture img').evaluateAll((all: HTMLImageElement[]) => all.map((one) => one.naturalWidth))
  await expect.poll(widths).toEqual([30, 3])
  expect(await page.locator('.caption').allTextContents()).toEqual([ODD])
  await page.getByRole('article', { name: 'val/rows' }).scrollIntoViewIfNeeded()
  await page.getByText('31 rows').waitFor()
  expect(await page.getByRole('cell').nth(2).textContent()).toBe(ODD)
  await page.getByRole('slider', { name: 'step of val' }).press('Home')
  await expect.poll(widths).toEqual([30, 1])
  await page.getByText('Nothing up to this step').waitFor()
  expect(await page.locator('iframe').count()).toBe(0)
  const refused = await place.run(['ui', 'latest', '--save', path, '--media-limit', '1e9'])
  expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('specify 0 to 200')])
})

it('compares those that were named', async () => {
  const page2 = await place.run(['ui', ...place.runs(), '--save', '-'])
  const path = join(place.root, 'both.html')
  writeFileSync(path, page2.stdout)
  await page.goto(pathToFileURL(path).href)
  await expect.poll(() => page.locator('.compare thead th').count()).toBe(2)
  expect(await page.locator('.compare .winner').first().textContent()).toBe('★ 0.1')
})

it('is in the cell of a notebook', async () => {
  const code = 'import rankzero; print(rankzero.read()._repr_html_())'
  const { stdout, stderr } = await place.run([PYTHON, '-c', code], envOf(place))
  expect(stderr).toBe('')
  const path = join(place.root, 'cell.html')
  writeFileSync(path, `<!doctype html><meta charset="utf-8">${stdout}`)
  await page.goto(pathToFileURL(path).href)
  const cell = page.frameLocator('iframe')
  await expect.poll(() => cell.locator('.chart h3').first().textContent()).toContain('0.2')
  await cell.getByRole('button', { name: 'Ranks', exact: true }).click()
  await cell.getByRole('img', { name: 'time/own_ms of 2 ranks' }).waitFor()
})

it('asked nobody for anything, and had no error', () => {
  expect(complaints).toEqual([])
})
