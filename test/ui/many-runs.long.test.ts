/** The dashboard of a directory that is too large to send every metric of every run. */
import { linkSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import type { MetricNames, RunPage, RunsAnswer } from '../../lib/ui/types.ts'
import { writeRun as writeLedger } from '../query/a-run.ts'
import { idOf, metricOf, writeRun } from '../reader/ended-runs.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

const [RUNS, LAYERS] = [1500, 20]
/** `zeta` is no default column, and highest in run 700. */
const metricsOf = (n: number) => [
  metricOf('loss', n / RUNS),
  ...Array.from({ length: LAYERS }, (_, layer) => metricOf(`layer/${layer}`, layer)),
  metricOf('zeta', -Math.abs(n - 700)),
]

let place: Place
let viewer: Viewer
const sizes: number[] = []

beforeAll(async () => {
  place = new Place()
  writeLedger(place.root, idOf(0))
  const ledger = ledgerPath(join(place.root, idOf(0)))
  for (let n = 0; n < RUNS; n++) linkSync(ledger, ledgerPath(writeRun(place.dir, n, metricsOf(n))))
  viewer = await Viewer.open(place, '--no-token')
  viewer.page.on('response', (response) => {
    if (!response.url().includes('/api/run')) return
    response.body().then(
      ({ length }) => sizes.push(length),
      () => {},
    )
  })
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const get = async <Answer>(path: string): Promise<Answer> =>
  (await (await fetch(new URL(`api/${path}`, viewer.link))).json()) as Answer
const names = (): Promise<string[]> => viewer.page.locator('.run-table tr[data-run] a').allTextContents()
const counted = (): Promise<string | null> => viewer.page.locator('.run-count').textContent()
const filter = (text: string): Promise<void> => viewer.page.getByLabel('Filter runs').fill(text)

test('the table lists every run, and filters and sorts by a metric that was not loaded', async () => {
  await viewer.go('#/runs')
  await expect.poll(counted).toBe('1,500 runs')
  await filter('zeta>-2')
  await expect.poll(counted).toBe('3 of 1,500 runs')
  expect(await names()).toEqual(['trial-701', 'trial-700', 'trial-699'])
  await filter('layer/199>0')
  await expect.poll(() => viewer.page.locator('#run-filter-error').textContent()).toContain("mean 'layer/19'")
  await viewer.go('#/runs?sort=-metric%3Azeta')
  await expect.poll(async () => (await names())[0]).toBe('trial-700')
  expect(sizes.length).toBeGreaterThan(2)
  expect(sizes.filter((size) => size >= 1e6)).toEqual([])
})

test('the column picker and the sweep target offer metrics that were not loaded', async () => {
  const { page } = viewer
  await page.getByRole('button', { name: 'Columns' }).click()
  await page.getByLabel('Search columns').fill('layer/17')
  await page.getByRole('checkbox', { name: 'layer/17' }).check()
  await expect
    .poll(() => page.locator('.run-table tr[data-run]').last().locator('td').allTextContents())
    .toContain('17')
  await page.keyboard.press('Escape')
  await viewer.go('#/sweep?filter=seed%3C50')
  await page.getByLabel('Target').selectOption('metric:layer/18')
  await expect.poll(() => page.locator('.scatter h2').textContent()).toContain('layer/18')
})

test('a run page shows all metrics of its run', async () => {
  await viewer.go(`#/run/${idOf(3)}?tab=about`)
  await expect.poll(() => viewer.page.locator('main').textContent()).toContain('layer/16')
})

test('polls carry only changes', async () => {
  await viewer.go('#/runs?filter=seed%3C3')
  await expect.poll(counted).toBe('3 of 1,500 runs')
  const poll = await viewer.page.waitForResponse((one) => /run-changes(?!.*next=)/.test(one.url()))
  expect(((await poll.json()) as RunsAnswer).runs).toEqual([])
  rmSync(join(place.dir, idOf(0)), { recursive: true })
  writeRun(place.dir, 1, metricsOf(1), { name: 'changed' })
  await expect.poll(names).toEqual(['trial-2', 'changed'])
  expect(await counted()).toBe('2 of 1,499 runs')
  expect(viewer.complaints).toEqual([])
})

test('the server filters, sorts, pages and searches names; the unpaged route has all', async () => {
  const page = await get<RunPage>('run-page?filter=zeta>-3&sort=-loss&offset=1&limit=2&metric=layer/9')
  expect(page).toMatchObject({ matching: 5, error: '', runs: [{ name: 'trial-701' }, { name: 'trial-700' }] })
  expect(page.runs[0]!.metrics).toContainEqual({ metric: 'layer/9', step: 9, value: 9 })
  expect(page.runs[0]!.metrics.length).toBeLessThan(LAYERS)
  const found = await get<MetricNames>('metric-names?search=ER/1&limit=2')
  expect(found).toEqual({ names: ['layer/1', 'layer/10'], matching: 11 })
  const runs: RunsAnswer['runs'] = []
  for (let since = 0, isPart = true; isPart;) {
    const changes = await get<RunsAnswer>(`run-changes?since=${since}`)
    runs.push(...changes.runs)
    since = changes.now
    isPart = changes.isPart
  }
  expect(runs.map(({ metrics }) => metrics.length)).toEqual(Array(page.total).fill(LAYERS + 2))
})
