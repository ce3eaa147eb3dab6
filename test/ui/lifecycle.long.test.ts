/** A page stays open while a run is live, is killed, resumes with a rewind and ends. It never reloads. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { replaceFile } from '../../lib/base/temporary.ts'
import { read } from '../../lib/read.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { kill, Place, until, type Started } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

/** Values depend on the attempt. In its last steps, rank 0 is alone, so those rows wait for rank 1. */
const TRAINER = `
import os, sys, time, rankzero
attempt, first = map(int, sys.argv[1:3])
run = rankzero.init(name="lifecycle")
run.define("val/acc", best="max")
if first:
    run.resume(step=first - 1)
def train(steps):
    for step in steps:
        run.log({"train/loss": attempt + run.rank / 4 + 1 / (step + 1), "lr": attempt / 8}, step=step)
        if step % 5 == 4:
            run.log({"val/acc": step / 64 / attempt}, step=step)
            run.histogram("grads", [attempt, step], step=step)
            print("attempt %d, step %d" % (attempt, step), flush=True)
for stage in sys.argv[3:]:
    name, count = stage.split(":")
    while not os.path.exists(name):
        time.sleep(0.02)
    if run.rank == 0 or not name.startswith("alone"):
        train(range(first, first + int(count)))
    first += int(count)
run.text("rank %d is done" % run.rank)
`
const METRICS = ['lr', 'train/loss', 'val/acc']
const place = new Place()
let viewer: Viewer
/** Stays on the Logs tab, whereas `viewer.page` leaves its charts to look at the table and the logs. */
let logsTab: Page
let job: Started
let run: string
let server: number

const release = (stage: string): string => script(place, '', stage)
const launch = (attempt: number, first: number, ...stages: string[]): Started => {
  const command = [PYTHON, script(place, TRAINER), String(attempt), String(first), ...stages]
  return place.start(
    ['run', '--nproc', '2', '--key', 'k', '--resume', 'allow', '--', ...command],
    envOf(place),
  )
}
const stored = (): ReturnType<typeof read> => read(run, { dir: place.dir })
const untilStored = (attempt: number, step: number, ranks: number): Promise<boolean> =>
  until(`step ${step} of attempt ${attempt}`, 60_000, () => {
    const last = [...stored().rows('val/acc')].at(-1)
    return last?.step === step && last.count === ranks && last.value === step / 64 / attempt
  })

beforeAll(async () => {
  viewer = await Viewer.open(place)
  ;[server = 0] = place.processes()
  release('start')
  job = launch(1, 0, 'start:10', 'more:30', 'alone-1:5', 'never:1')
  run = await until('the run', 60_000, () => (place.picture()?.metrics.length ?? 0) > 0 && place.runs()[0])
  await viewer.go(`#/run/${run}`)
  await viewer.chart('train/loss').locator('canvas').waitFor()
  logsTab = await viewer.page.context().newPage()
  viewer.listen(logsTab)
  await logsTab.goto(`${viewer.link.origin}/#/run/${run}`)
  await logsTab.getByRole('button', { name: 'Logs', exact: true }).click()
  await logsTab.getByRole('log').waitFor()
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

/** Unlike Playwright's own scrolling, it does not fail if the chart is rendered anew meanwhile. */
const bringIntoView = (name: string): Promise<void> =>
  viewer.chart(name).evaluate((chart) => chart.scrollIntoView({ block: 'center' }))

/** The steps and values that a chart draws, from its download. */
async function drawn(metric: string): Promise<number[][]> {
  const { page } = viewer
  await page.getByRole('button', { name: `Options for ${metric}`, exact: true }).click()
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Download CSV' }).click(),
  ])
  const lines = readFileSync(await download.path(), 'utf8')
    .trim()
    .split(/\r?\n/)
  const [head = [], ...rows] = lines.map((line) => line.split(','))
  return rows.map((row) => ['step', 'value'].map((name) => Number(row[head.indexOf(name)])))
}

type Line = [ranks: string, text: string]

const shownLines = (page: Page): Promise<Line[]> =>
  page
    .locator('.said .words:not(.columns)')
    .evaluateAll((rows) =>
      rows.map((row): Line => [row.querySelector('b')!.title, row.querySelector('code')!.textContent]),
    )

/** In a live run, ranks that print a line over a second apart get a row each, as in `console --follow`. */
const byRank = (lines: Line[]): string[][] =>
  ['0', '1'].map((rank) => lines.filter(([ranks]) => ranks.includes(rank)).map(([, text]) => text))

/** The output of `rankzero console`, once it has this line: from both ranks, if they are still running. */
const consoleWith = (text: string, state: string): Promise<Line[]> =>
  vi.waitFor(async () => {
    const { stdout } = await place.run(['console', run, '--json'])
    const blocks = stdout
      .trim()
      .split('\n')
      .map((one) => JSON.parse(one) as { ranks: string; line: string })
    const lines = blocks.map(({ ranks, line }): Line => [ranks, line])
    for (const texts of byRank(lines).slice(0, state === 'Live' ? 2 : 1)) expect(texts).toContain(text)
    return lines
  }, 60_000)

async function expectLogs(page: Page, state: string, printed: Line[]): Promise<void> {
  const form = state === 'Live' ? byRank : (lines: Line[]): Line[] => lines
  await expect.poll(async () => form(await shownLines(page))).toEqual(form(printed))
}

/** Compares the page with `export` and `console`, which must have the attempt's last step. */
async function expectCurrent(state: string, attempt: number, lastStep: number): Promise<void> {
  const { page } = viewer
  const rows = place.rows(run)
  const exported = (metric: string): number[][] =>
    rows.filter((row) => row.metric === metric).map(({ step, value }) => [step, Number(value)])
  expect([...new Set(rows.map(({ metric }) => metric))].toSorted()).toEqual(METRICS)
  expect(exported('lr').at(-1)).toEqual([lastStep, attempt / 8])

  await expect.poll(() => page.locator('.heading .badge').textContent()).toContain(state)
  for (const metric of METRICS) {
    const title = async (): Promise<string | null> => {
      await bringIntoView(metric)
      return viewer.chart(metric).locator('h3 b').getAttribute('data-value')
    }
    await expect.poll(title).toBe(String(exported(metric).at(-1)![1]))
    await expect.poll(() => drawn(metric)).toEqual(exported(metric))
  }
  await bringIntoView('grads')
  const histograms = page.getByRole('img', { name: /^histogram of grads/ })
  // A killed job may not have stored the last histogram and line.
  const isKilled = state === 'Interrupted'
  const steps = isKilled ? [...stored().histograms('grads')].length : (lastStep + 1) / 5
  await expect
    .poll(() => histograms.getAttribute('aria-label'))
    .toBe(`histogram of grads over ${steps} steps`)

  const printed = await consoleWith(`attempt ${attempt}, step ${isKilled ? lastStep - 5 : lastStep}`, state)
  await expectLogs(logsTab, state, printed)
  await page.getByRole('button', { name: 'Logs', exact: true }).click()
  await expectLogs(page, state, printed)

  await viewer.go('#/runs')
  const cell = (metric: string): Promise<string | null> =>
    page.locator(`tr[data-run="${run}"] td[data-metric="${metric}"]`).getAttribute('data-value')
  // The best value is that of a closed row, and the end of the run closes those that lack a rank.
  const closed = rows.filter(
    ({ metric, count }) => metric === 'val/acc' && (count === 2 || state === 'Finished'),
  )
  const best = Math.max(...closed.map(({ value }) => Number(value)))
  await expect
    .poll(async () => (await Promise.all(METRICS.map(cell))).map(Number))
    .toEqual([exported('lr').at(-1)![1], exported('train/loss').at(-1)![1], best])

  await viewer.go(`#/run/${run}`)
  await viewer.chart('train/loss').locator('canvas').waitFor()
  expect(viewer.complaints).toEqual([])
}

it('follows the live run', async () => {
  release('more')
  await untilStored(1, 39, 2)
  await expectCurrent('Live', 1, 39)
})

it('shows all that was stored when every process of the job is killed', async () => {
  const statusFile = join(place.dir, run, 'status.json')
  const earlier = readFileSync(statusFile)
  release('alone-1')
  await untilStored(1, 44, 1)
  // They restart each other, so all are stopped first.
  const processes = place.processes().filter((pid) => pid !== server)
  for (const pid of processes) kill(pid, 'SIGSTOP')
  // The status is written once a second, so a kill usually leaves it behind the ledger. Here it always does.
  replaceFile(statusFile, earlier)
  for (const pid of processes) kill(pid)
  await job.ended
  await expectCurrent('Interrupted', 1, 44)
})

it('drops the steps that a resume rewinds', async () => {
  job = launch(2, 20, 'start:5', 'alone-2:5')
  await untilStored(2, 24, 2)
  await expectCurrent('Live', 2, 24)
})

it('shows the rows that close only when the run ends', async () => {
  release('alone-2')
  expect((await job.ended).code).toBe(0)
  await expectCurrent('Finished', 2, 29)
})

it('catches up with a whole attempt that ran while the tabs were hidden', async () => {
  const hide = (value: boolean): Promise<unknown> =>
    Promise.all(
      [viewer.page, logsTab].map((page) =>
        page.evaluate((hidden) => {
          Object.defineProperty(document, 'hidden', { value: hidden, configurable: true })
          document.dispatchEvent(new Event('visibilitychange'))
        }, value),
      ),
    )
  await hide(true)
  expect((await launch(3, 25, 'start:10').ended).code).toBe(0)
  await hide(false)
  await expectCurrent('Finished', 3, 34)
})
