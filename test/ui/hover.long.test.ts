/** Every number in a tooltip and in the step panel belongs to the x that is printed with it. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

/** Two groups of two seeds. Each group has its own interval and its own tokens per step. */
const TRAINER = `
import random, rankzero, time
for group, (interval, batch) in enumerate([(7, 10), (45, 12)]):
    for seed in (1, 2):
        noise = random.Random(10 * group + seed)
        run = rankzero.init(project="p", name=f"g{group}s{seed}", config={"g": group, "seed": seed})
        for step in range(0, 316, interval):
            time.sleep(interval / 100)  # Far longer than a start, so that the runs overlap by time.
            loss = round(9 - step / 50 + group + noise.random(), 3)
            run.log({"loss": loss, "tokens": batch * step}, step=step)
        run.end()
run = rankzero.init(project="long", name="long")
noise = random.Random(1)
for step in range(20_000):
    run.log({"loss": round(10 / (1 + step / 300) + noise.random(), 3)}, step=step)
run.end()
`
interface Logged {
  step: number
  value: number
  tokens: number
  seconds: number
}

const place = new Place()
const logged = new Map<string, Logged[]>()
const groups: string[][] = [[], []]
let viewer: Viewer
let long: string

beforeAll(async () => {
  const done = await place.run(['run', '--', PYTHON, script(place, TRAINER)], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  for (const run of place.runs()) {
    const { name, startedAt } = place.status(run)
    const tokens = new Map(place.rows(run, '--metric', 'tokens').map(({ step, value }) => [step, value]))
    const times = new Map(place.points(run, '--metric', 'loss').map(({ step, time }) => [step, time]))
    const rows = place.rows(run, '--metric', 'loss').map(({ step, value }) => {
      const seconds = (times.get(step)! - startedAt) / 1000
      return { step, value: Number(value), tokens: Number(tokens.get(step)), seconds }
    })
    logged.set(run, rows)
    if (name === 'long') long = run
    else groups[Number(name[1])]!.push(run)
  }
  expect((await place.run(['ui', '--save', 'report.html'])).code).toBe(0)
  viewer = await Viewer.open(place)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const numberIn = (text: string): number => Number(/[\d,]+(\.\d+)?/.exec(text)![0].replaceAll(',', ''))
const meanOf = (values: number[]): number => values.reduce((sum, one) => sum + one) / values.length

async function hover(page: Page, share: number): Promise<void> {
  const chart = viewer.chart('loss', page).and(page.locator('[aria-busy=false]'))
  const box = (await chart.locator('.u-over').boundingBox())!
  await page.mouse.move(box.x + share * box.width, box.y + box.height / 2)
  await page.getByRole('tooltip').waitFor()
}

const rowsOf = (tooltip: Locator) =>
  tooltip.locator('tbody tr').evaluateAll((rows: HTMLElement[]) =>
    rows.map((row) => {
      const [value, step, x, n] = ['value', 'step', 'x', 'n'].map(
        (one) => row.querySelector(`.${one}`)?.textContent,
      )
      return { run: row.dataset['run'], group: row.dataset['group'], value: value!, step, x, n }
    }),
  )

/** A run's value at an x: linear between two rows, and absent outside them. */
function valueAt(run: string, key: keyof Logged, x: number): number[] {
  const rows = logged.get(run)!
  const [before, after] = [
    rows.findLast((row) => row[key] <= x + 5e-4),
    rows.find((row) => row[key] >= x - 5e-4),
  ]
  if (before === undefined || after === undefined) return []
  const share = before === after ? 0 : (x - before[key]) / (after[key] - before[key])
  return [before.value + share * (after.value - before.value)]
}

describe.each(['live', 'report'])('%s', (source) => {
  async function open(hash: string): Promise<Page> {
    const base = source === 'live' ? viewer.link : pathToFileURL(join(place.root, 'report.html'))
    await viewer.page.goto('about:blank')
    await viewer.page.goto(new URL(hash, base).href)
    return viewer.page
  }

  describe.each([
    ['step', 'step'],
    ['tokens', 'tokens'],
    ['time', 'seconds'],
  ] as const)('by %s', (axis, key) => {
    it.each(['', 'param:g'])('has the exported values in its tooltips, grouped by "%s"', async (groupBy) => {
      const page = await open(`#/run/${groups.flat().join('+')}?q=loss&x=${axis}&group=${groupBy}`)
      let checked = 0
      for (const share of [0.07, 0.19, 0.33, 0.41, 0.58, 0.66, 0.8, 0.93]) {
        await hover(page, share)
        const heading = (await page.locator('.tooltip-step').textContent())!
        for (const row of await rowsOf(page.getByRole('tooltip'))) {
          const step = numberIn(row.step ?? heading)
          const values =
            row.run === undefined
              ? groups[numberIn(row.group!)]!.flatMap((run) =>
                  valueAt(run, key, numberIn(row.x ?? row.step ?? heading)),
                )
              : valueAt(row.run, 'step', step)
          const error = Math.abs(numberIn(row.value) - meanOf(values))
          expect(error, `${heading} ${JSON.stringify(row)}`).toBeLessThan(6e-4)
          if (row.run === undefined) expect(numberIn(row.n!)).toBe(values.length)
          else if (row.x !== undefined) expect(valueAt(row.run, key, numberIn(row.x))).toEqual(values)
          checked++
        }
      }
      expect(checked).toBeGreaterThan(12)
    })
  })

  it.each([0.17, 0.4, 0.9])(
    'labels the value of the step panel at %d of a logarithmic axis',
    async (share) => {
      const options = encodeURIComponent(JSON.stringify({ name: 'loss', isLogX: true }))
      const page = await open(`#/run/${long}?q=loss&chart=${options}`)
      await viewer.chart('loss').getByText('log x').waitFor()
      await hover(page, share)
      await page.mouse.down()
      await page.mouse.up()
      await page.locator('.step-ranks').waitFor()
      const title = (await page.locator('.side-panel h2').textContent())!
      const [from, to = from] = title.split('–').map(numberIn)
      const values = logged
        .get(long)!
        .slice(from, to! + 1)
        .map(({ value }) => value)
      const shown = page.locator('.side-panel b[title]').first()
      expect(Number(await shown.getAttribute('title'))).toBeCloseTo(meanOf(values), 9)
      const ranks = await page.locator('.step-ranks button').allTextContents()
      const expected =
        to === from
          ? [['Rank 0', values[0]]]
          : [
              ['Max, rank 0', Math.max(...values)],
              ['Min, rank 0', Math.min(...values)],
            ]
      expect(ranks.toSorted()).toEqual(
        expected.map(([label, value]) => `${label}${Number(Number(value).toPrecision(4))}`),
      )
      expect((await shown.locator('..').textContent())!.includes('mean')).toBe(to !== from)
      expect(to !== from).toBe(source === 'report' && share === 0.9)
    },
  )
})
