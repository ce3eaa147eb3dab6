/** Tables of completions, and videos, in a real browser. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { SIZE, Viewer } from './browser.ts'

const ODD = '<img src=x onerror="document.title=1">'
const GIF = 'R0lGODlhAQABAAAAACwAAAAAAQABAAACAkQBADs='
const TRAINER = `
import base64, io, rankzero, rankzero.wandb as wandb
for cfg in ("1.5", "4.0"):
    run = rankzero.init(name="dit-xl-2-imagenet256-rectified-flow-cfg" + cfg)
    for step in (0, 100, 200):
        order = range(30) if step else range(29, -1, -1)
        run.table("eval/completions", [{
            "id": 12345678901 + at, "prompt": f"Question {at}?", "reward": step + at / 7,
            "completion": f"Answer {at} at step {step}. " + ${JSON.stringify(ODD)} + " and so on" * 25,
        } for at in order], step=step)
    run.video("rollout/episode", "episode.webm", step=299, caption="solved")
    run.video("rollout/loop", io.BytesIO(base64.b64decode("${GIF}")), step=299)
    run.video("rollout/frames", [[0, 1]])
    run.end()
wandb.init(name="drop-in")
wandb.log({"rollout/logged": wandb.Video("episode.webm")})
wandb.finish()
`
const NODE = `
import { readFileSync } from 'node:fs'
import { init } from ${JSON.stringify(pathToFileURL(join(import.meta.dirname, '../../dist/index.js')).href)}
const run = init({ name: 'node' })
run.video('rollout/bytes', readFileSync('episode.webm'), { step: 1 })
run.video('rollout/broken', Buffer.from('\\0\\0\\0\\x18ftypisom and nothing else'), { step: 1 })
await run.end()
`
const place = new Place()
let viewer: Viewer
let stderr = ''

/** Chromium encodes a few frames. */
const record = (page: Page): Promise<number[]> =>
  page.evaluate(async () => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 64, height: 48 })
    const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm' })
    const parts: Blob[] = []
    recorder.ondataavailable = ({ data }) => parts.push(data)
    recorder.start(50)
    for (let frame = 0; frame < 10 || new Blob(parts).size < 400; frame++) {
      canvas.getContext('2d')!.fillRect(frame % 64, 0, 1, 48)
      await new Promise((resolve) => setTimeout(resolve, 40))
    }
    await new Promise((resolve) => {
      recorder.onstop = resolve
      recorder.stop()
    })
    return [...new Uint8Array(await new Blob(parts).arrayBuffer())]
  })

beforeAll(async () => {
  viewer = await Viewer.open(place)
  writeFileSync(join(place.root, 'episode.webm'), Uint8Array.from(await record(viewer.page)))
  for (const command of [
    [PYTHON, script(place, TRAINER)],
    [process.execPath, script(place, NODE, 'a.mjs')],
  ]) {
    const done = await place.run(['run', '--', ...command], envOf(place))
    expect(done.code, done.stderr).toBe(0)
    stderr += done.stderr
  }
  await viewer.page.locator('.run-row').nth(3).waitFor()
  await viewer.page.getByRole('button', { name: 'Media' }).click()
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

async function expectGenerations(page: Page): Promise<void> {
  const table = page.locator('.of-table .tile').first()
  const cells = table.locator('tbody tr').nth(1).locator('td')
  await cells.first().waitFor()
  const labels = page.locator('.of-table .tile-run')
  const names = ['cfg4.0', 'cfg1.5'].map((end) => `dit-xl-2-imagenet256-rectified-flow-${end}`)
  await expect.poll(() => labels.allTextContents()).toEqual(names)
  expect(await labels.evaluateAll((all) => all.map((one) => one.getAttribute('title')))).toEqual(names)
  expect((await cells.allTextContents()).slice(0, 3)).toEqual(['12345678902', 'Question 1?', '200.1'])
  expect((await cells.last().boundingBox())!.width).toBeGreaterThan(600)
  await table.getByRole('searchbox').fill('ANSWER 17 at')
  await table.getByText('1 of 30 rows').waitFor()
  await table.getByText('Question 17?').click()
  const panel = page.locator('.side-panel')
  await panel.getByText(String(200 + 17 / 7)).waitFor()
  await expect
    .poll(async () =>
      (await panel.locator('dd', { hasText: ODD }).allTextContents()).map((text) => text.split('.')[0]),
    )
    .toEqual([200, 100, 0].map((step) => `Answer 17 at step ${step}`))
  expect(await page.locator('img[src="x"]').count()).toBe(0)
  await page.keyboard.press('Escape')
}

async function expectVideos(page: Page): Promise<void> {
  for (const name of ['episode', 'logged', 'bytes']) {
    const video = page
      .getByRole('article', { name: `rollout/${name}` })
      .locator('video')
      .first()
    expect(
      await video.evaluate(async (one: HTMLVideoElement) => {
        one.muted = true
        await one.play()
        return one.videoWidth
      }),
    ).toBe(64)
  }
  await page.getByRole('article', { name: 'rollout/loop' }).locator('img').first().waitFor()
  await page.getByRole('article', { name: 'rollout/broken' }).getByText('cannot play its codec').waitFor()
}

it('a table gives its text the width, and follows a prompt across steps', () =>
  expectGenerations(viewer.page))

it('plays the videos of both clients and of wandb.Video, and refuses frames', async () => {
  await expectVideos(viewer.page)
  expect(stderr).toContain('encode the frames first')
  expect(viewer.complaints).toEqual([])
})

it('a saved report does both', async () => {
  const path = join(place.root, 'report.html')
  expect((await place.run(['ui', '--save', path])).code).toBe(0)
  const page = await viewer.browser.newPage({ viewport: SIZE })
  await page.goto(`${pathToFileURL(path).href}#/?tab=media`)
  await expectGenerations(page)
  await expectVideos(page)
})
