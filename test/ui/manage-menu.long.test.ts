/** The run menu in a browser. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { editRun } from '../../lib/cli/manage/edit.ts'
import { read } from '../../lib/read.ts'
import { makeRun } from '../cli/manage-kit.ts'
import { Place } from '../scenario/harness.ts'
import { serve, Viewer } from './browser.ts'

const HOSTILE = '<img src=x onerror=alert(1)> "a" </script>'
const PATIENT = { timeout: 60_000 }
const place = new Place()
const ids = { first: '', second: '' }
let viewer: Viewer

beforeAll(async () => {
  for (const name of ['first', 'second'] as const) {
    const found = await makeRun(place, name)
    ids[name] = (await editRun(found, { name })).run
  }
  viewer = await Viewer.open(place)
})
afterAll(async () => {
  await viewer.close()
  place.dispose()
})

const button = (name: string, page = viewer.page) => page.getByRole('button', { name, exact: true })
const dialog = () => viewer.page.locator('.run-dialog')
const statusOf = (run: string) => read(run, { dir: place.dir }).status

async function choose(name: string, item: string): Promise<void> {
  await button(`Actions for ${name}`).click()
  await button(item).click()
}

it('renames a run in three clicks from the home page, and keeps the name as text', async () => {
  await choose('first', 'Rename…')
  await dialog().waitFor()
  await viewer.page.keyboard.type(HOSTILE)
  await button('Save').click()
  await button(`Actions for ${HOSTILE}`).waitFor()
  expect(statusOf(ids.first).name).toBe(HOSTILE)
  await viewer.page.reload()
  await viewer.page.getByText(HOSTILE).first().waitFor()
  expect(await viewer.page.locator('img[src="x"]').count()).toBe(0)
  expect(viewer.complaints).toEqual([])
})

it('edits tags and notes, and shows a refusal in the dialog', async () => {
  await choose(HOSTILE, 'Edit tags…')
  await dialog().getByLabel('Add tags').fill('x'.repeat(200))
  await button('Save').click()
  expect(await dialog().getByRole('alert').textContent()).toContain('use at most 128')
  expect(viewer.complaints.splice(0)).toEqual([expect.stringContaining('400')])
  await dialog().getByLabel('Add tags').fill('<b>a</b>, b')
  await viewer.page.keyboard.press('Enter')
  await dialog().waitFor({ state: 'detached' })
  await choose(HOSTILE, 'Edit tags…')
  await button('Remove tag b').click()
  await button('Save').click()
  await dialog().waitFor({ state: 'detached' })
  await choose(HOSTILE, 'Edit notes…')
  await dialog().getByLabel('Notes').fill('one\ntwo')
  await button('Save').click()
  await dialog().waitFor({ state: 'detached' })
  expect(statusOf(ids.first)).toMatchObject({ tags: ['<b>a</b>'], notes: 'one\ntwo' })
})

it('explains the missing token under --no-token', async () => {
  const { link } = await serve(place, '--no-token')
  const context = await viewer.browser.newContext()
  const page = await context.newPage()
  await page.goto(link.href)
  await button('Actions for second', page).click()
  await page.getByText('open the link with a token').waitFor()
  expect(await button('Rename…', page).count()).toBe(0)
  await context.close()
})

it('hides an archived run, and deletes a run from its page after a confirmation', async () => {
  await choose('second', 'Archive')
  await button('Actions for second').waitFor({ state: 'detached' })
  expect(statusOf(ids.second).archived).toBe(true)
  await viewer.go(`#/run/${ids.first}`)
  await viewer.page.getByRole('heading', { level: 1, name: HOSTILE }).waitFor()
  await choose(HOSTILE, 'Delete…')
  await dialog().waitFor()
  await viewer.page.keyboard.press('Escape')
  await dialog().waitFor({ state: 'detached' })
  expect([place.runs().length, viewer.page.url()]).toEqual([2, expect.stringContaining(ids.first)])
  await choose(HOSTILE, 'Delete…')
  await button('Delete').click()
  await expect.poll(() => viewer.page.url(), PATIENT).not.toContain(ids.first)
  expect(place.runs()).toEqual([ids.second])
})
