/** Tooltips, chart titles and table cells against `rankzero export`, on a long run with a rewind. */
import type { Locator } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { decodeSeries, encodeSeries } from '../../lib/ui/model/core-frame.ts'
import type { RunsAnswer } from '../../lib/ui/types.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

/**
 * The first launch diverges after the checkpoint, with a higher spike and a better score than any that count.
 * `val/score` is best when lowest, although its name suggests the opposite.
 */
const TRAINER = `
import math, sys, rankzero
first, end, offset = int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3])
run = rankzero.init()
run.define("val/score", best="min")
if first:
    run.resume(step=first - 1)
special = {777: [math.nan, 3.5][run.rank], 12_345: 25 + run.rank, 90_001: math.inf, 150_003: -4.0}
special.update(dict.fromkeys(range(50_000, 50_600), math.nan))
for step in range(first, end):
    is_discarded = not first and step >= 120_000
    loss = offset + 8 / (1 + step / 300) + math.sin(step * (1 + run.rank)) / 20
    run.log({"loss": 1000.0 if is_discarded else special.get(step, loss)}, step=step)
    if step % 10_000 == 99:
        run.log({"val/score": 0.001 if is_discarded else offset + abs(step - 70_000) / 3e5}, step=step)
`
const place = new Place()
let viewer: Viewer
let long: string
let short: string
/** By run and metric: the exported values by step. */
const exported = new Map<string, Map<number, number>>()
const valuesOf = (run: string, metric: string): Map<number, number> => exported.get(`${run} ${metric}`)!

async function train(options: string[], ...args: number[]): Promise<void> {
  const command = [PYTHON, script(place, TRAINER), ...args.map(String)]
  const done = await place.run(['run', ...options, '--', ...command], envOf(place))
  expect(done.code, done.stderr).toBe(0)
}

beforeAll(async () => {
  await train(['--nproc', '2', '--name', 'long'], 0, 135_000, 0.25)
  await train(['--nproc', '2', '--resume', 'latest'], 120_000, 200_000, 0.25)
  await train(['--name', 'short'], 0, 300, 0.5)
  ;[long, short] = place.runs() as [string, string]
  for (const run of [long, short]) {
    for (const { metric, step, value } of place.rows(run)) {
      const key = `${run} ${metric}`
      exported.set(key, (exported.get(key) ?? new Map<number, number>()).set(step, Number(value ?? NaN)))
    }
  }
  expect(valuesOf(long, 'loss').size).toBe(200_000)
  viewer = await Viewer.open(place)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

/** A fresh page, so that nothing of the previous view is on it. */
async function open(hash: string): Promise<void> {
  await viewer.go(hash)
  await viewer.page.reload()
}

async function loaded(metric: string): Promise<Locator> {
  const chart = viewer.chart(metric)
  await chart.scrollIntoViewIfNeeded()
  await expect.poll(() => chart.getAttribute('aria-busy')).toBe('false')
  await chart.locator('canvas').waitFor()
  return chart
}

interface Tooltip {
  heading: string
  rows: { run: string; first: number; last: number; value: string; low: string; high: string }[]
}

/** What the tooltip shows at each point of a chart, from left to right. */
async function tooltipsOf(metric: string): Promise<Tooltip[]> {
  const chart = await loaded(metric)
  await chart.locator('.plot').press('Home')
  await chart.getByRole('tooltip').waitFor()
  // One round trip to the browser for each of a thousand points would take too long.
  return chart.evaluate(async (card) => {
    const textOf = (parent: Element, selector: string): string =>
      parent.querySelector(selector)?.textContent ?? ''
    const valueOf = (row: Element, selector: string): string =>
      row.querySelector(selector)?.getAttribute('data-value') ?? ''
    const all: Tooltip[] = []
    for (;;) {
      const rows = [...card.querySelectorAll<HTMLElement>('.tooltip tr[data-run]')].map((row) => ({
        run: row.dataset['run']!,
        first: Number(row.dataset['first']),
        last: Number(row.dataset['last']),
        value: valueOf(row, '.value'),
        low: valueOf(row, '.low'),
        high: valueOf(row, '.high'),
      }))
      const tooltip = { heading: textOf(card, '.tooltip-step'), rows }
      if (JSON.stringify(tooltip) === JSON.stringify(all.at(-1))) return all
      all.push(tooltip)
      card.querySelector('.plot')!.dispatchEvent(new KeyboardEvent('keydown', { key: 'ArrowRight' }))
      // Preact renders in a microtask, and so before the next task.
      await new Promise((done) => {
        const { port1, port2 } = new MessageChannel()
        port1.addEventListener('message', done)
        port1.start()
        port2.postMessage(null)
      })
    }
  })
}

const stepText = (step: number): string => step.toLocaleString('en-US')
const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at)

/** Returns the steps of `run` that the tooltips cover. */
function expectExported(tooltips: Tooltip[], run: string, metric: string): number[] {
  const values = valuesOf(run, metric)
  const rows = tooltips.flatMap((one) => one.rows).filter((row) => row.run === run)
  for (const { first, last, value, low, high } of rows) {
    const where = `${metric} at steps ${first} to ${last}`
    if (first === last) {
      expect(value, where).toBe(String(values.get(first)))
      continue
    }
    const finite = range(first, last)
      .flatMap((step) => values.get(step) ?? [])
      .filter(Number.isFinite)
    const mean = finite.reduce((sum, one) => sum + one, 0) / finite.length
    expect([value, low, high].map(Number), where).toEqual(
      finite.length === 0
        ? [NaN, NaN, NaN]
        : [expect.closeTo(mean, 11), Math.min(...finite), Math.max(...finite)],
    )
  }
  return [...new Set(rows.flatMap(({ first, last }) => range(first, last)))]
}

it('labels the tooltips of the whole run as step ranges, with their spikes', async () => {
  await open(`#/run/${long}`)
  const tooltips = await tooltipsOf('loss')
  expect(expectExported(tooltips, long, 'loss')).toHaveLength(200_000)
  const rows = tooltips.map((one) => one.rows[0]!)
  expect(tooltips.map(({ heading }) => heading)).toEqual(
    rows.map(({ first, last }) => `Mean of steps ${stepText(first)}–${stepText(last)}`),
  )
  expect(rows.filter(({ high }) => Number(high) > 10).map(({ high }) => high)).toEqual(['25.5'])
  expect(rows.some(({ value }) => value === 'NaN')).toBe(true)
})

it('shows exact values when zoomed in on a spike, NaN, infinity and the rewind', async () => {
  for (const step of [777, 12_345, 50_000, 90_001, 120_000, 150_003, 199_979]) {
    await open(`#/run/${long}?from=${step - 20}&to=${step + 20}`)
    const tooltips = await tooltipsOf('loss')
    const steps = range(step - 20, step + 20)
    expect(tooltips.map(({ heading }) => heading)).toEqual(steps.map((one) => `Step ${stepText(one)}`))
    expect(expectExported(tooltips, long, 'loss')).toEqual(steps)
  }
})

it('shows the exact last value in a title, and each value of a sparse metric', async () => {
  await open(`#/run/${long}`)
  for (const metric of ['loss', 'val/score']) {
    const [step, value] = [...valuesOf(long, metric)].at(-1)!
    const title = (await loaded(metric)).locator('h3')
    expect(await title.locator('b').getAttribute('data-value')).toBe(String(value))
    expect(await title.locator('b').textContent()).toBe(String(Number(value.toPrecision(4))))
    expect(await title.textContent()).toContain(`step ${stepText(step)}`)
  }
  const steps = expectExported(await tooltipsOf('val/score'), long, 'val/score')
  expect(steps).toEqual([...valuesOf(long, 'val/score').keys()])
})

it('keeps the same numbers in a comparison', async () => {
  await open(`#/run/${long}+${short}`)
  const tooltips = await tooltipsOf('loss')
  expect(expectExported(tooltips, long, 'loss')).toHaveLength(200_000)
  expect(expectExported(tooltips, short, 'loss').length).toBeGreaterThan(0)
  for (const run of [long, short]) {
    const entry = viewer.chart('loss').locator(`[data-line="${run}"] [data-value]`)
    expect(await entry.getAttribute('data-value')).toBe(String([...valuesOf(run, 'loss').values()].at(-1)))
  }
})

it('shows the best value of a declared metric in the run table, and the last of another', async () => {
  await open('#/runs')
  const cellOf = (run: string, metric: string): Locator =>
    viewer.page.locator(`tr[data-run="${run}"] td[data-metric="${metric}"]`)
  for (const run of [long, short]) {
    const cells = [
      ['val/score', 'best', Math.min(...valuesOf(run, 'val/score').values())],
      ['loss', 'last', [...valuesOf(run, 'loss').values()].at(-1)!],
    ] as const
    for (const [metric, kind, value] of cells) {
      const cell = cellOf(run, metric)
      expect(await cell.getAttribute('data-value')).toBe(String(value))
      expect(await cell.getAttribute('data-kind')).toBe(kind)
      expect(await cell.textContent()).toContain(String(Number(value.toPrecision(4))))
    }
  }
  expect(await cellOf(long, 'val/score').textContent()).toContain('★')
  expect(await cellOf(short, 'val/score').textContent()).not.toContain('★')
})

it('has no point on the time axis while the job was down', async () => {
  const { page, link } = viewer
  const { runs } = (await (
    await page.request.get(new URL('api/run-changes', link).href)
  ).json()) as RunsAnswer
  const restartedAt = runs.find(({ id }) => id === long)!.restarts![0]!.at
  const body = await (await page.request.get(new URL(`api/series?run=${long}&metric=loss`, link).href)).body()
  const { step, time } = decodeSeries(new Uint8Array(body).buffer).series[0]!.columns
  expect([...time].map((at) => at >= restartedAt)).toEqual([...step].map((one) => one >= 120_000))
})

it('smooths for a script that asks api/series to', async () => {
  const { page, link } = viewer
  const columnsAt = async (factor: number) => {
    const url = new URL(`api/series?run=${long}&metric=loss&smooth=${factor}`, link)
    const body = await (await page.request.get(url.href)).body()
    return decodeSeries(new Uint8Array(body).buffer).series[0]!.columns
  }
  const [raw, { value, smooth }] = [await columnsAt(0), await columnsAt(0.9)]
  expect([raw.smooth, value, smooth[0]]).toEqual([raw.value, raw.value, value[0]])
  expect(Math.max(...smooth)).toBeLessThanOrEqual(Math.max(...value))
  expect(smooth.filter((one, at) => one !== value[at]).length).toBeGreaterThan(value.length / 2)
})

it('marks a chart as loading until all of its rows have been read', async () => {
  let isPart = true
  // The real answers, as a slow server gives them while it is still reading.
  await viewer.page.route('**/api/series?*', async (route) => {
    const { series } = decodeSeries(new Uint8Array(await (await route.fetch()).body()).buffer)
    await route.fulfill({ body: Buffer.from(encodeSeries(series, isPart)) })
  })
  await open(`#/run/${short}`)
  const chart = viewer.chart('loss')
  await chart.locator('h3 b').waitFor()
  expect(await chart.getAttribute('aria-busy')).toBe('true')
  isPart = false
  await expect.poll(() => chart.getAttribute('aria-busy')).toBe('false')
  await viewer.page.unrouteAll({ behavior: 'wait' })
  expect(viewer.complaints).toEqual([])
})
