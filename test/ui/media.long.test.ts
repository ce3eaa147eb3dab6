/** Pictures, sounds, tables and pages of a run in a real browser. */
import { userInfo } from 'node:os'
import type { Locator } from 'playwright-core'
import { afterAll, beforeAll, expect, it, test } from 'vitest'
import type { MediaAnswers } from '../../lib/ui/model/core-media.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

const ODD = '<img src=x onerror="document.title=1">'
const SVG = '<svg xmlns="http://www.w3.org/2000/svg" width="30" height="20"><style>rect{fill:red}</style>'
  + '<rect width="30" height="20"/>'
  + '<script>document.documentElement.setAttribute("width", "99")</script></svg>'
/** What a page may not do: each attempt says how it went. */
const PAGE = `<!doctype html><ul id="told"></ul><script>
const tell = (text) => { told.append(Object.assign(document.createElement('li'), { textContent: text })) }
const attempt = (what) => { try { tell(what()) } catch (error) { tell(error.name) } }
attempt(() => document.cookie)
attempt(() => parent.document.title)
fetch('/api/run-changes').then(() => tell('fetched'), (error) => tell(error.name))
</script>`

const TRAINER = `
import math, rankzero
odd = ${JSON.stringify(ODD)}
config = {"lr": 0.1, "model": {"depth": 4, "head": {"dropout": 0.25}}, "api_key": "hunter2hunter2", odd: odd}
run = rankzero.init(project="seen", name="first", config=config, notes=odd, tags=["base"])
run.define("loss", best="min")
run.image("truth", [[0] * 7], step=0, caption=odd)
for step in range(0, 30, 10):
    run.log({"loss": [3, 1, 2][step // 10]}, step=step)
    run.image("val/mask", [[0, 255, 0][: 1 + step // 10]] * (1 + run.rank), step=step, caption="at %d" % step)
    if step != 10: run.image("val/input", [[9] * (5 + step // 10)], step=step)
run.image("shards/all/0/1", [[0] * (2 + run.rank)], step=20)
run.table("shards/all", [{"sample": run.rank, "input": "shards/all/0/1"}], step=20)
run.table("shards/odd", [{"of%d" % run.rank: "x"}], step=20)
if run.rank == 0:
    run.audio("beep", [math.sin(i / 4) for i in range(4000)], rate=8000)
    rows = [{"file": "b", "why": 'a,"b"', "loss": i * i - 4.5, "input": ""} for i in range(1, 25)]
    run.image("worst/0/3", [[0] * 6], step=20, caption="in a cell")
    run.table("worst", [{"file": odd, "why": "=1+1", "loss": None, "input": "worst/0/3"}] + rows, step=20)
    run.figure("drawn", ${JSON.stringify(SVG)})
    run.figure("moving", ${JSON.stringify(PAGE)})
    run.summary["verdict"] = "good"
run.end()
`
/** More files than a status lists, more steps than a slider has, and a rewind that replaces the last ones. */
const MANY = `
import rankzero
run = rankzero.init(project="seen", name="second")
run.image("val/mask", [[0] * 9], step=10, caption="of the second run")
for step in range(1100):
    run.log({"loss": 1}, step=step)
    run.image("long/sample", [[0] * (4 if step == 0 else 8)], step=step, caption="old %d" % step)
run.resume(step=1050)
run.log({"loss": 1}, step=1050)
run.image("long/sample", [[0] * 2], step=1050, caption="new")
for i in range(60): run.image("wide/%d" % i, [[0]], step=1050)
run.end()
`
let place: Place
let viewer: Viewer
let [first, second] = ['', '']

beforeAll(async () => {
  place = new Place()
  const command = [PYTHON, script(place, TRAINER), '--api-key', 'hunter2hunter2']
  const done = await place.run(['run', '--nproc', '2', '--', ...command], envOf(place))
  expect([done.code, done.stderr.includes('shown once')], done.stderr).toEqual([0, false])
  const many = await place.run(['run', '--', PYTHON, script(place, MANY, 'many.py')], envOf(place))
  expect(many.code, many.stderr).toBe(0)
  ;[first = '', second = ''] = place.runs()
  viewer = await Viewer.open(place)
  await viewer.go(`#/run/${first}?tab=media`)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const card = (name: string): Locator => viewer.page.getByRole('article', { name, exact: true })
const region = (name: string): Locator => viewer.page.getByRole('region', { name, exact: true })
const textsOf = (name: string, selector: string): Promise<string[]> =>
  card(name).locator(selector).allTextContents()
const widthsOf = (name: string): Promise<number[]> =>
  card(name)
    .locator('img')
    .evaluateAll((images: HTMLImageElement[]) => images.map(({ naturalWidth }) => naturalWidth))

it('one slider moves all images of a section, with ranks side by side and captions', async () => {
  await expect.poll(() => widthsOf('val/mask')).toEqual([3, 3])
  expect(await textsOf('val/mask', 'small')).toEqual(['step 20 · rank 0', 'step 20 · rank 1'])
  expect(await textsOf('val/input', 'small')).toEqual(['step 20 · same on 2 ranks'])
  await region('val').getByRole('slider').press('ArrowLeft')
  await expect.poll(() => widthsOf('val/mask')).toEqual([2, 2])
  expect(await textsOf('val/mask', '.caption')).toEqual(['at 10', 'at 10'])
  // It was not logged at step 10, so it shows the step before, and says so.
  await expect.poll(() => widthsOf('val/input')).toEqual([5])
  expect(await textsOf('val/input', 'small')).toEqual(['step 0 · same on 2 ranks'])
})

it('an image enlarges by keyboard, and its caption stays text', async () => {
  expect(await textsOf('truth', '.caption')).toEqual([ODD])
  const button = card('truth').getByRole('button')
  const small = (await button.boundingBox())!
  await button.press('Enter')
  const dialog = viewer.page.getByRole('dialog')
  expect(await dialog.locator('p').textContent()).toBe(ODD)
  expect((await dialog.locator('img').boundingBox())!.width).toBeGreaterThan(3 * small.width)
  await viewer.page.keyboard.press('Escape')
  await dialog.waitFor({ state: 'detached' })
  expect(await viewer.page.locator('img[src=x]').count()).toBe(0)
})

it('a drawing runs no script, also where somebody opens it by itself', async () => {
  await expect.poll(() => widthsOf('drawn')).toEqual([30])
  const address = await card('drawn').locator('img').getAttribute('src')
  const page = await viewer.page.context().newPage()
  await page.goto(new URL(address!, viewer.link).href)
  expect(await page.locator('svg').getAttribute('width')).toBe('30')
  await page.close()
})

it('a sound plays, from any place in it', async () => {
  const sound = card('beep').locator('audio')
  const heard = await sound.evaluate(async (audio: HTMLAudioElement) => {
    audio.muted = true
    await audio.play()
    audio.currentTime = 0.25
    await new Promise((done) => {
      audio.addEventListener('ended', done)
    })
    return [audio.duration, audio.currentTime]
  })
  expect(heard).toEqual([0.5, 0.5])
})

it("a table has the rows of all ranks, each with its rank's image, unless the columns differ", async () => {
  await card('shards/all').scrollIntoViewIfNeeded()
  await expect.poll(() => textsOf('shards/all', 'td:first-child')).toEqual(['0', '1'])
  await expect.poll(() => widthsOf('shards/all')).toEqual([2, 3])
  expect(await textsOf('shards/all', 'small')).toEqual(['step 20 · 2 ranks'])
  await card('shards/odd').scrollIntoViewIfNeeded()
  await expect.poll(() => textsOf('shards/odd', 'th')).toEqual(['of0', 'of1'])
  expect(await textsOf('shards/odd', 'p.dim')).toEqual(
    [0, 1].map((rank) => `The ranks logged different columns. These rows are from rank ${rank}.`),
  )
})

it('a table has a row count, image cells, pages and numeric sorting, and text stays text', async () => {
  const table = card('worst')
  const losses = (): Promise<string[]> => textsOf('worst', 'td:nth-child(3)')
  await table.scrollIntoViewIfNeeded()
  await table.getByText('25 rows').waitFor()
  await expect.poll(() => widthsOf('worst')).toEqual([6])
  const cells = await textsOf('worst', 'td')
  expect(cells.slice(0, 7)).toEqual([ODD, '=1+1', '', 'in a cell', 'b', 'a,"b"', '-3.5'])
  expect(await card('worst/0/3').count()).toBe(0)
  await table.getByRole('button', { name: 'loss' }).click()
  await expect.poll(async () => (await losses()).slice(0, 4)).toEqual(['-3.5', '-0.5', '4.5', '11.5'])
  await table.getByRole('button', { name: 'loss' }).click()
  await expect.poll(async () => (await losses())[0]).toBe('571.5')
  await table.getByRole('button', { name: 'Last page' }).click()
  await expect.poll(losses).toEqual(['11.5', '4.5', '-0.5', '-3.5', ''])
})

it('a page runs its scripts, which reach nothing but itself', async () => {
  const told = viewer.page.frameLocator('iframe').locator('li')
  await expect.poll(() => told.count()).toBe(3)
  expect(await told.allTextContents()).toEqual(['SecurityError', 'SecurityError', 'TypeError'])
  const address = await viewer.page.locator('iframe').getAttribute('src')
  // Also where somebody opens it by itself.
  const page = await viewer.page.context().newPage()
  await page.goto(new URL(address!, viewer.link).href)
  await expect.poll(() => page.locator('li').allTextContents()).toContain('TypeError')
  expect(await page.locator('li').first().textContent()).toBe('SecurityError')
  await page.close()
})

it('reaches the oldest image of many, and hides those that a rewind superseded', async () => {
  expect(place.status().assets!.newest.some(({ step }) => step === 0)).toBe(false)
  await viewer.go(`#/run/${second}?tab=media`)
  await expect.poll(() => textsOf('long/sample', '.caption')).toEqual(['new'])
  await region('long').getByRole('slider').press('Home')
  await expect.poll(() => textsOf('long/sample', '.caption')).toEqual(['old 0'])
  await expect.poll(() => widthsOf('long/sample')).toEqual([4])
  const query = `api/media?show=section&section=long&run=${second}`
  const answer = await viewer.page.request.get(new URL(query, viewer.link).href)
  const { steps } = (await answer.json()) as MediaAnswers['section']
  expect([steps.length, steps.at(-1)]).toEqual([1000, 1050])
  const unlisted = steps.findIndex((step, at) => step !== at)
  const field = region('long').getByRole('textbox', { name: 'Step' })
  await field.fill(String(unlisted + 1))
  await field.press('Enter')
  await expect.poll(() => textsOf('long/sample', '.caption')).toEqual([`old ${unlisted + 1}`])
  await region('long').getByRole('button', { name: 'Previous step' }).click()
  await expect.poll(() => textsOf('long/sample', '.caption')).toEqual([`old ${unlisted}`])
})

it('pages through a section of many names', async () => {
  const names = region('wide').locator('h3')
  await expect.poll(() => names.count()).toBe(48)
  await region('wide').getByRole('button', { name: 'Next page' }).click()
  const rest = Array.from({ length: 12 }, (_, at) => `wide/${48 + at}`)
  await expect.poll(() => names.allTextContents()).toEqual(rest)
})

it('shows the visible runs of the workspace side by side', async () => {
  await viewer.go('#/?tab=media&metrics=mask')
  await expect.poll(() => textsOf('val/mask', '.tile-run')).toEqual(['second', 'first', 'first'])
  await expect.poll(() => widthsOf('val/mask')).toEqual([9, 3, 3])
  await viewer.page.getByRole('button', { name: 'Show first' }).click()
  await expect.poll(() => widthsOf('val/mask')).toEqual([9])
})

it('the overview has a nested, searchable config, best values and the command, without secrets', async () => {
  const { page } = viewer
  await viewer.go(`#/run/${first}?tab=about`)
  const config = region('Config')
  expect(await config.locator('details details').innerText()).toMatch(/^head\s+dropout\s+0\.25$/)
  expect(await config.getByText(ODD).count()).toBe(2)
  expect(await region('Notes and tags').locator('dd').allTextContents()).toEqual([
    ODD,
    'base',
    'seen',
    userInfo().username,
  ])
  expect(await region('Summary').locator('dl').innerText()).toMatch(/^verdict\s+good$/)
  const loss = await region('Metrics').locator('td').allTextContents()
  expect(loss).toEqual(['loss', '2 step 20', '1min, step 10'])
  expect(await page.locator('.overview').textContent()).not.toContain('hunter2')
  await config.getByRole('searchbox').fill('model.dep')
  await expect.poll(() => config.locator('dt').allTextContents()).toEqual(['depth'])
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await region('Command').getByRole('button', { name: 'Copy' }).click()
  await region('Command').getByText('Copied').waitFor()
  const copied = await page.evaluate(() => navigator.clipboard.readText())
  expect(copied).toContain('--api-key')
  expect(copied).toBe(await region('Command').locator('pre').textContent())
})

test('nothing went wrong but the attempts of that page', () => {
  const refused = /Content Security Policy|violates the following/
  expect(viewer.complaints.filter((one) => !refused.test(one))).toEqual([])
})
