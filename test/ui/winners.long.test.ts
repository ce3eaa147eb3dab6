/** In a real browser: the page names the right run, version, rank and step. */
import type { Page } from 'playwright-core'
import { describe, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'
import { button, textsOf, useDashboard } from './page-kit.ts'

const RUNS = `
import math, random, rankzero
for name, steps, offset in [("better", 10000, 0), ("worse", 500, 0.04)]:
    with rankzero.init(project="lengths", name=name) as run:
        for step in range(1, steps + 1):
            run.log({"loss": 0.5 + offset + 2 * math.exp(-step / 150)}, step=step)
for name, lr, seed, offset in [("good", 0.1, 1, 0), ("bad", 0.01, 2, 0.15)]:
    with rankzero.init(project="epochs", name=name, config={"lr": lr, "seed": seed}) as run:
        run.define("loss", step_metric="epoch")
        for step in range(200):
            loss = offset + 2 * math.exp(-step / 80) + (step == 199) * (name == "good")
            run.log({"loss": loss, "epoch": step // 50, "time": 1000 + 2 * step}, step=step)
draw = random.Random(5)
for trial in range(10):
    config = {"lr": 10 ** draw.uniform(-5, -1), "dropout": draw.random(), "opt": draw.choice(["adam", "sgd"])}
    with rankzero.init(project="sweep", name=f"trial{trial}", config=config) as run:
        run.log({"val/loss": (math.log10(config["lr"]) + 3) ** 2}, step=0)
with rankzero.init(project="versions", name="detector") as run:
    for epoch, val in enumerate([0.9, math.nan, 0.3, 0.6, 0.8]):
        for batch in range(20 * epoch, 20 * epoch + 20):
            run.log({f"train/{name}loss": 1 / (batch + 1) for name in ["a_", "b_", "c_", ""]}, step=batch)
        run.log({"val/loss": val, "val/acc": 1 - val}, step=epoch)
        open("model.pt", "w").write(str(epoch))
        run.artifact("net", "model.pt", step=epoch)
`
const LATE_TRIAL = `
import rankzero
with rankzero.init(project="sweep", name="late", config={"lr": 1e-9, "dropout": 0.5, "opt": "sgd"}) as run:
    run.log({"val/loss": 36}, step=0)
`
const SPIKE = `
import random, rankzero, time
run = rankzero.init(project="ranks", name="spike")
noise = random.Random(run.rank)
for step in range(400):
    print("batch", step)
    run.log({"train/loss": 3 + noise.gauss(0, 0.05) + 9 * (step == 220 and run.rank != 1)}, step=step)
    if step % 100 == 99:
        print("validating epoch", step // 100)
        run.log({"val/loss": 4}, step=step // 100)
    time.sleep(0.002)
if run.rank == 1:
    time.sleep(1)
    raise OSError("No space left on device")
time.sleep(60)
`
const ENDLESS = `
import os, rankzero, time
run = rankzero.init(project="ranks", name="killed")
run.log({"loss": 1}, step=0)
print("pid", os.getpid(), flush=True)
time.sleep(600)
`
const { place, train, open, hover, idOf } = useDashboard(RUNS)

const listedOn = (page: Page) => () =>
  page.locator('.tooltip tbody tr').evaluateAll((rows) => rows.map((row) => row.dataset['run']))
const pointOf = (run: string, metric: string, step: number): string =>
  `#/run/${run}?point=${encodeURIComponent(JSON.stringify([run, metric, step, 1]))}`

it.each([0.95, 0.99])(
  'keeps a long run below a short one on a logarithmic axis, smoothed by %d',
  async (factor) => {
    const chart = encodeURIComponent(JSON.stringify({ name: 'loss', isLogX: true }))
    const page = await open(`#/?project=lengths&smooth=${factor}&chart=${chart}`)
    for (const step of [100, 285, 450]) {
      await hover(page, 'loss', Math.log(step) / Math.log(10_000))
      await expect.poll(listedOn(page)).toEqual(['worse', 'better'].map(idOf))
    }
  },
)

it('reads all runs at one step of a repeating epoch', async () => {
  const page = await open('#/?project=epochs')
  await hover(page, 'loss', 1 / 3, 0.55)
  await expect.poll(listedOn(page)).toEqual(['bad', 'good'].map(idOf))
  const steps = await page
    .locator('.tooltip tbody tr')
    .evaluateAll((rows) => rows.map((row) => row.dataset['first']))
  expect(Number(steps[0])).toBeLessThan(99)
  expect(steps[1]).toBe(steps[0])
  expect(await page.locator('.tooltip-head').textContent()).toBe(`epoch 1step ${steps[0]}`)
})

it('keeps runs with their own seeds and different rates in different groups', async () => {
  const page = await open('#/runs?project=epochs&group=all-but-seed')
  await expect.poll(() => page.locator('.run-table tbody').innerText()).toMatch(/lr=0\.01[^]*lr=0\.1/)
})

it('uses a metric named time as the x axis', async () => {
  const page = await open(`#/run/${idOf('good')}`)
  await page.getByLabel('X axis').selectOption({ label: 'time' })
  await expect
    .poll(async () => {
      await hover(page, 'loss', 0.5)
      return page.locator('.tooltip-head').allTextContents()
    })
    .toEqual([expect.stringMatching(/time 1,?(19|20)\d$/)])
})

it('sorts by the lowest value of a metric without a declared goal', async () => {
  const page = await open('#/runs?project=epochs&sort=metric:loss')
  await textsOf(page, '.run-table tbody a').toEqual(['bad', 'good'])
  await button(page, 'Columns').click()
  await page.getByRole('checkbox', { name: 'loss min' }).check()
  await page.keyboard.press('Escape')
  await button(page, 'Sort by loss, min').click()
  await textsOf(page, '.run-table tbody a').toEqual(['good', 'bad'])
  expect(Number(await page.locator('td[data-column="min:loss"]').first().getAttribute('title'))).toBeCloseTo(
    2 * Math.exp(-198 / 80),
  )
})

it('lists the rate first in a sweep that it decides, and recommends nothing else', async () => {
  const page = await open('#/sweep?project=sweep')
  await textsOf(page, '.importance li .name').toEqual(['lr', expect.anything(), expect.anything()])
  const notes = await page.locator('.importance li small').allTextContents()
  expect(notes.map((note) => note.startsWith('Best'))).toEqual([true, false, false])
})

it('keeps the selected trials when another one ends', async () => {
  const page = await open('#/sweep?project=sweep')
  for (const end of ['Highest', 'Lowest'])
    for (let press = 0; press < 3; press++)
      await page.getByRole('slider', { name: `${end} lr` }).press(end === 'Highest' ? 'ArrowDown' : 'ArrowUp')
  await textsOf(page, '.ranking tbody a').toHaveLength(4)
  const selected = await page.locator('.ranking tbody a').allTextContents()
  expect(await train(LATE_TRIAL)).toMatchObject({ code: 0 })
  await expect.poll(() => page.locator('.parallel .line').count()).toBe(11)
  expect(await page.locator('.ranking tbody a').allTextContents()).toEqual(selected)
})

it('stars the version with the best validation, and shows NaN', async () => {
  const page = await open('#/artifacts/net')
  await textsOf(page, 'tr:has(.star) td:first-child').toEqual(['net:3'])
  expect(await page.locator('tr', { hasText: 'net:2' }).first().innerText()).toMatch(/NaN\s+NaN/)
  expect((await place.run(['artifacts', 'list', 'net'])).stdout).toMatch(/net:3 .* val\/loss 0\.3/)
})

it('gives a version that is named by its epoch the loss of its last batch, among all metrics', async () => {
  const page = await open('#/artifacts/net')
  await button(page, 'All metrics (2 more)').click()
  await expect
    .poll(() => page.locator('tr', { hasText: 'net:5' }).first().locator('[title="0.01"]').count())
    .toBe(4)
})

describe('a job in which two of three ranks spike, and one fails after a validation', () => {
  it('names the step of its training', async () => {
    expect((await train(SPIKE, '--nproc', '3')).code).not.toBe(0)
    const page = await open(`#/run/${idOf('spike')}?tab=ranks`)
    await textsOf(page, '.heading .verdict').toEqual([expect.stringMatching(/^crash: rank 1, step 399/)])
    expect(await page.locator('.processes tbody tr').first().innerText()).toContain('399')
  })

  it('selects a rank that has spiked', async () => {
    const page = await open(pointOf(idOf('spike'), 'train/loss', 220))
    await textsOf(page, '.step-ranks [aria-pressed=true]').toEqual([expect.stringMatching(/^Rank [02]/)])
  })

  it('opens all logs at the moment of a validation, also on a phone', async () => {
    const page = await open(pointOf(idOf('spike'), 'val/loss', 2))
    await page.getByRole('link', { name: 'All logs' }).click()
    const line = page.locator('.said code', { hasText: 'validating epoch 2' }).first()
    const isInView = () =>
      line.evaluate((code) => {
        const { x, y } = code.getBoundingClientRect()
        return document.elementFromPoint(x + 2, y + 2) === code
      })
    await expect.poll(isInView).toBe(true)
    await page.setViewportSize({ width: 390, height: 800 })
    expect((await line.boundingBox())!.x).toBeLessThan(130)
    const tabs = page.getByRole('navigation', { name: 'Views' }).getByRole('button')
    expect(
      await tabs.evaluateAll((all) => all.filter((one) => one.scrollWidth > one.clientWidth).length),
    ).toBe(0)
  })
})

it('blames no rank when all were killed', async () => {
  const job = place.start(['run', '--nproc', '2', '--', PYTHON, script(place, ENDLESS)], envOf(place))
  const pidsOf = (): number[] => [...job.stdout().matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid))
  await until('both ranks', 60_000, () => pidsOf().length === 2)
  for (const pid of pidsOf()) process.kill(pid, 'SIGKILL')
  await job.ended
  const page = await open(`#/run/${idOf('killed')}`)
  await textsOf(page, '.heading .verdict').toEqual([expect.stringMatching(/^crash: origin unknown/)])
})
