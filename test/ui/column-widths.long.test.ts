/** The run table shows every number whole: a cut exponent or digit reads as a different value. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

/** Short names keep the headers from widening the columns. Trial 2 is the only one of its group with `d`. */
const TRAINER = `
import sys, rankzero
trial = int(sys.argv[1])
scale = 1 + trial / 7
run = rankzero.init(config={"g": trial // 2, "n": 8000000000000 + trial, "p": 0.000888888888 * scale})
run.define("a", best="min")
run.define("b", best="max")
if trial == 0:
    run.define("c", best="min")
values = {"a": 9.579e-10 * scale, "b": -1.234e-100 * scale, "c": 123456 * scale, "bytes": 888e6 * scale}
values["e"] = float("nan") if trial == 3 else 8.888e-20 * scale
if trial != 3:
    values["d"] = -888888 * scale
run.log({**values, "train/loss_scale": 1}, step=0)
if trial == 1:
    run.summary["c"] = -8.888e-10
run.end()
`

let place: Place
let viewer: Viewer

beforeAll(async () => {
  place = new Place()
  const trainer = script(place, TRAINER)
  for (const trial of ['0', '1', '2', '3']) {
    const { code, stderr } = await place.run(['run', '--', PYTHON, trainer, trial], envOf(place))
    if (code !== 0) throw new Error(stderr)
  }
  viewer = await Viewer.open(place)
  const { page } = viewer
  await page.getByRole('link', { name: 'Runs', exact: true }).click()
  await page.getByRole('button', { name: 'Columns', exact: true }).click()
  for (const name of ['a', 'b', 'c', 'd', 'e', 'bytes', 'train/loss_scale', 'n', 'p']) {
    await page.getByRole('checkbox', { name, exact: true }).first().check()
  }
  await page.keyboard.press('Escape')
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const cutCells = (): Promise<string[]> =>
  viewer.page
    .locator('.run-table :is(td.number, th.number .ellipsis)')
    .evaluateAll((cells) =>
      cells.filter((cell) => cell.scrollWidth > cell.clientWidth).map((cell) => cell.textContent),
    )

test('metrics and hyperparameters fit their columns', async () => {
  await viewer.page.locator('td.winner', { hasText: '9.579e-10' }).waitFor()
  await viewer.page.locator('td[data-metric="c"][data-kind="summary"]').waitFor()
  expect(await cutCells()).toEqual([])
})

test('they fit beside their difference from a baseline', async () => {
  await viewer.page.locator('.run-table button.flag').last().click()
  await viewer.page.locator('td[data-metric="b"] .delta').first().waitFor()
  expect(await cutCells()).toEqual([])
})

test('group means fit with their standard deviation and count', async () => {
  await viewer.page.getByRole('combobox', { name: 'Group by' }).selectOption('param:g')
  await viewer.page.locator('tr.group td', { hasText: '(n = 1)' }).first().waitFor()
  expect(await cutCells()).toEqual([])
  expect(viewer.complaints).toEqual([])
})
