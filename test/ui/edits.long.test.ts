/** In a real browser: no action loses or alters what it does not name. */
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { expect, it } from 'vitest'
import { storeOf } from '../../lib/artifact/index.ts'
import { read } from '../../lib/read.ts'
import { button, textsOf, useDashboard } from './page-kit.ts'

const RUNS = `
import os, rankzero
runs = os.environ["RANKZERO_DIR"]
for name in ["first", "second", "third", "fourth"]:
    with rankzero.init(name=name, config={"data": "/mnt" + runs + "/x", "parent": runs + "/y"}) as run:
        run.log({"train/a": 1, "train/b": 2, "val/c": 3}, step=0)
        if name == "first":
            open("model.pt", "w").write("weights" * 1000)
            run.artifact("net", "model.pt")
        if name == "fourth":
            run.table("samples", [[1]], ["x"], step=0)
            open(os.path.join(run.dir, "best.pt"), "wb").write(bytes(3 * 2**20))
`
const { place, open, idOf, viewer } = useDashboard(RUNS)

const sectionOf = (page: Page, title: string) => page.getByRole('region', { name: title, exact: true })
const dialogOf = (page: Page) => page.getByRole('dialog')

async function type(page: Page, title: string, text: string): Promise<void> {
  await button(sectionOf(page, title), 'Section options').click()
  await button(page, 'Edit title and text').click()
  await page.getByLabel('Section text').fill(text)
}

async function write(page: Page, title: string, text: string): Promise<void> {
  await type(page, title, text)
  await button(page, 'Done').click()
}

async function saveView(page: Page, name: string): Promise<void> {
  await button(page, /^Saved views/).click()
  await button(page, 'Save view…').click()
  await dialogOf(page).getByLabel('Name').fill(name)
  await button(page, /^(Save|Replace)$/).click()
}

async function report(...words: string[]): Promise<Page> {
  const path = join(place.root, 'report.html')
  expect(await place.run(['ui', ...words, '--save', path])).toMatchObject({ code: 0 })
  const page = await (await viewer().browser.newContext()).newPage()
  await page.goto(`file://${path}`)
  return page
}

it("keeps one tab's text when another moves a chart", async () => {
  const first = await open('#/')
  const second = await first.context().newPage()
  await second.goto(viewer().link.href)
  await sectionOf(second, 'train').waitFor()
  await Promise.all([first.waitForResponse(/set-viewer/), write(first, 'train', 'The loss is fine.')])
  await second.locator('[data-chart="train/a"]').hover()
  await button(second, 'Options for train/a').click()
  await button(second, 'Move later').click()
  await textsOf(second, '.section-text').toEqual(['The loss is fine.'])
  await first.reload()
  await textsOf(first, '.section-text').toEqual(['The loss is fine.'])
  expect(await first.locator('[data-chart]').first().getAttribute('data-chart')).toBe('train/b')
})

it('keeps a draft while the filter matches nothing, and notes after Escape', async () => {
  const page = await open('#/')
  await type(page, 'train', 'A draft')
  await page.getByLabel('Filter runs').fill('nothing')
  await page.getByLabel('Section text').waitFor({ state: 'detached' })
  await page.getByLabel('Filter runs').fill('')
  expect(await page.getByLabel('Section text').inputValue()).toBe('A draft')
  await button(page, 'Actions for first').click()
  await button(page, 'Edit notes…').click()
  await dialogOf(page).getByLabel('Notes').fill('A long note')
  for (let press = 0; press < 2; press++) await page.keyboard.press('Escape')
  expect(await dialogOf(page).getByLabel('Notes').inputValue()).toBe('A long note')
})

it('asks before it drops the text of a saved view, and refuses to replace a newer one', async () => {
  const author = await open('#/')
  await saveView(author, 'weekly')
  await dialogOf(author).waitFor({ state: 'detached' })
  const [first, second] = [await open('#/?view=weekly'), await open('#/?view=weekly')]
  await write(first, 'train', 'Mine')
  await write(second, 'val', 'Yours')
  await button(first, 'Back to my view').click()
  await button(dialogOf(first), 'Cancel').click()
  await saveView(first, 'weekly')
  await dialogOf(first).waitFor({ state: 'detached' })
  await saveView(second, 'weekly')
  await textsOf(dialogOf(second), '[role=alert]').toEqual([expect.stringContaining('changed this view')])
  expect(viewer().complaints.splice(0)).toEqual([expect.stringContaining('409')])
  await textsOf(await open('#/?view=weekly'), '.section-text').toEqual(['Mine'])
})

it('drops the error about a deleted view once the viewer goes on', async () => {
  const page = await open('#/?view=gone')
  await textsOf(page, '.problem').toEqual([expect.stringContaining('“gone”')])
  await page.getByRole('link', { name: 'Runs', exact: true }).click()
  await textsOf(page, '.problem').toEqual([])
})

it('keeps logged paths exact in a report', async () => {
  const page = await report('first')
  await button(page, 'Overview').click()
  for (const path of [`/mnt${place.dir}/x`, `${place.dir}/y`])
    await expect.poll(() => page.locator('.overview').innerText()).toContain(path)
})

it('exports a view of the Artifacts page with its versions, and without runs', async () => {
  const page = await open('#/artifacts/net')
  await page.getByRole('link', { name: 'net:1' }).first().waitFor()
  await saveView(page, 'models')
  await dialogOf(page).waitFor({ state: 'detached' })
  const saved = await report('--view', 'models')
  await saved.getByRole('link', { name: 'net:1' }).first().click()
  await saved.getByText('model.pt').waitFor()
  await saved.getByRole('link', { name: 'Runs', exact: true }).click()
  await saved.getByText('No runs yet').waitFor()
  expect(await saved.content()).not.toContain(idOf('second'))
})

it('gives all runs the tag that was submitted, whatever is typed meanwhile', async () => {
  const page = await open('#/runs')
  const { promise: typed, resolve } = Promise.withResolvers<void>()
  await page.route('**/api/edit', (route) => typed.then(() => route.continue()))
  await page.getByLabel('Select all').check()
  await button(page, 'Tag…').click()
  await page.getByLabel('Add tags').fill('basline')
  await page.keyboard.press('Enter')
  await page.locator('form[aria-busy=true]').waitFor()
  await page.keyboard.press('Backspace')
  expect(await page.getByLabel('Add tags').inputValue()).toBe('basline')
  resolve()
  await dialogOf(page).waitFor({ state: 'detached' })
  for (const run of place.runs()) expect(read(run, { dir: place.dir }).status.tags).toEqual(['basline'])
})

it('says that a run was archived, and undoes that', async () => {
  const page = await open('#/runs')
  await button(page, 'Actions for third').click()
  await button(page, 'Archive').click()
  await page.getByText('Archived third.').waitFor()
  await button(page, 'Undo').click()
  await button(page, 'Actions for third').waitFor()
  expect(read('third', { dir: place.dir }).status.archived).not.toBe(true)
})

it('says why a download was refused', async () => {
  const page = await open('#/artifacts/net:1')
  const digest = await page.locator('tr', { hasText: 'model.pt' }).locator('code').getAttribute('title')
  expect(readdirSync(storeOf(place.dir))).toContain(digest)
  writeFileSync(join(storeOf(place.dir), digest!), 'damaged'.repeat(1000))
  await page.getByRole('link', { name: 'model.pt' }).click()
  await textsOf(page, 'td [role=alert]').toEqual([expect.stringContaining('The download failed')])
})

it('names the files that deleting a run takes along, and the media that stay', async () => {
  const dir = join(place.dir, idOf('fourth'))
  const named = 'a file that rankzero did not write: best.pt (3.0 MiB)'
  expect((await place.run(['rm', 'fourth'])).stderr).toContain(named)
  expect((await place.run(['rm', 'third'])).stderr).not.toContain('did not write')
  const page = await open('#/runs')
  await button(page, 'Actions for fourth').click()
  await button(page, 'Delete…').click()
  await expect
    .poll(() => dialogOf(page).innerText())
    .toMatch(/did not write: best\.pt \(3(\.0)? MiB\)[^]*artifacts gc/)
  await button(page, 'Delete').click()
  await expect.poll(() => existsSync(dir)).toBe(false)
})
