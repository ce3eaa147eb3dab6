/** Pictures, sounds, tables and pages of a run in a real browser. */
import { afterAll, beforeAll, expect, it, test } from 'vitest'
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
fetch('/api/runs').then(() => tell('fetched'), (error) => tell(error.name))
</script>`

const TRAINER = `
import math, rankzero
run = rankzero.init(project="seen")
for step in range(0, 30, 10):
    run.log({"loss": 1}, step=step)
    run.image("mask", [[0, 255, 0][: 1 + step // 10]] * 2, step=step)
run.audio("beep", [math.sin(i / 4) for i in range(4000)], rate=8000)
run.table("worst", [{"file": ${JSON.stringify(ODD)}, "why": "=1+1"}] + [{"file": "b", "why": 'a,"b"'}] * 50)
run.figure("drawn", ${JSON.stringify(SVG)})
run.figure("moving", ${JSON.stringify(PAGE)})
run.end()
`
let place: Place
let viewer: Viewer

beforeAll(async () => {
  place = new Place()
  const done = await place.run(['run', '--', PYTHON, script(place, TRAINER)], envOf(place))
  expect([done.code, done.stderr.includes('shown once')], done.stderr).toEqual([0, false])
  viewer = await Viewer.open(place)
  await viewer.go(`#/run/${place.runs()[0]}`)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const widthOf = (name: string): Promise<number> =>
  viewer
    .chart(name)
    .locator('img')
    .evaluate((image: HTMLImageElement) => image.naturalWidth)

it('a picture has a slider over its steps, and begins with the newest', async () => {
  await expect.poll(() => widthOf('mask.png')).toBe(3)
  await viewer.page.getByRole('slider', { name: 'step of mask.png' }).press('ArrowLeft')
  await expect.poll(() => widthOf('mask.png')).toBe(2)
  await viewer.page.getByRole('img', { name: 'mask.png, step 10 · rank 0' }).waitFor()
})

it('a drawing runs no script, also where somebody opens it by itself', async () => {
  await expect.poll(() => widthOf('drawn.svg')).toBe(30)
  const address = await viewer.chart('drawn.svg').locator('img').getAttribute('src')
  const page = await viewer.page.context().newPage()
  await page.goto(new URL(address!, viewer.link).href)
  expect(await page.locator('svg').getAttribute('width')).toBe('30')
  await page.close()
})

it('a sound plays, from any place in it', async () => {
  const sound = viewer.chart('beep.wav').locator('audio')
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

it('a table shows its first rows, text as text', async () => {
  const rows = viewer.chart('worst.csv').getByRole('row')
  await expect.poll(() => rows.count()).toBe(10)
  const cells = await viewer.chart('worst.csv').getByRole('cell').allTextContents()
  expect(cells.slice(0, 4)).toEqual([ODD, '=1+1', 'b', 'a,"b"'])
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

test('nothing went wrong but the attempts of that page', () => {
  const refused = /Content Security Policy|violates the following/
  expect(viewer.complaints.filter((one) => !refused.test(one))).toEqual([])
})
