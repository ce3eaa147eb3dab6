/** One real sweep, listed by the run table, `rankzero runs` and the Python and Node readers. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runs } from '../../lib/read.ts'
import { editsPath } from '../../lib/query/edits.ts'
import type { RunSummary } from '../../lib/reader/run-summary.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

const HOSTILE = '=HYPERLINK("x"),<img src=x onerror="document.title=1">'
/** Name, lr, seed, and the best and last score. The last values rank the runs in the opposite order. */
const SWEEP = [
  ['a', 0.003, 1, 0.25, 0.6],
  ['b', 0.003, 123, 0.125, 0.9],
  ['c', 0.03, 1, 0.5, 0.55],
  [HOSTILE, 0.03, 123, 0.375, 0.58],
  ['old', 0.003, 1, 0.01, 0.99],
] as const
const TRAINER = `
import json, sys, rankzero
name, lr, seed, best, last = json.loads(sys.argv[1])
odd = len(name) > 3
config = {"lr": lr, "seed": seed, "opt": {"name": "sgd"}, **({name: name} if odd else {})}
run = rankzero.init(name=name, config=config, tags=[name if odd else "baseline"])
run.define("val/score", best="min")
for step, score in enumerate([1, best, last]):
    run.log({"val/score": score, "lr": lr / 10, **{"loss/%d" % n: n for n in range(4)}}, step=step)
run.summary["test/acc"] = 1 - best
run.end()
`

let place: Place
let viewer: Viewer
const dirOf = (name: string): string =>
  runs({ dir: place.dir }).find(({ status }) => status.name === name)!.dir

beforeAll(async () => {
  place = new Place()
  const trainer = script(place, TRAINER)
  for (const trial of SWEEP) {
    const { code, stderr } = await place.run(
      ['run', '--', PYTHON, trainer, JSON.stringify(trial)],
      envOf(place),
    )
    if (code !== 0) throw new Error(stderr)
  }
  writeFileSync(editsPath(dirOf('old')), '{"archived":true}')
  viewer = await Viewer.open(place)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const names = (): Promise<string[]> => viewer.page.locator('.run-table tr[data-run] a').allTextContents()
const button = (name: string) => viewer.page.getByRole('button', { name, exact: true })

async function listed(...args: string[]): Promise<RunSummary[]> {
  const { stdout } = await place.run(['runs', '--json', ...args])
  return stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as RunSummary)
}

test('the best run by a declared metric is two clicks from the home page', async () => {
  const { page } = viewer
  await page.getByRole('link', { name: 'Runs', exact: true }).click()
  await button('Sort by val/score, best').click()
  await expect.poll(names).toEqual(['b', 'a', HOSTILE, 'c'])
  expect(await page.locator('td[data-metric="val/score"]').allTextContents()).toEqual([
    '★ 0.125',
    '0.25',
    '0.375',
    '0.5',
  ])
})

test('the table applies typed filters and explains invalid ones', async () => {
  const box = viewer.page.getByRole('searchbox', { name: 'Filter runs' })
  await box.fill('lr=3e-3 seed=1')
  await expect.poll(names).toEqual(['a'])
  await box.fill('val/scor<0.3')
  await viewer.page.getByText("did you mean 'val/score'?").waitFor()
  await box.fill('archived:true')
  await expect.poll(names).toEqual(['old'])
  await box.fill('')
})

test('group rows show the mean and standard deviation, best group first', async () => {
  const { page } = viewer
  await page.getByRole('combobox', { name: 'Group by' }).selectOption('param:lr')
  const cells = page.locator('tr.group td[data-column="metric:val/score"]')
  await expect.poll(() => cells.allTextContents()).toEqual(['★ 0.1875 ± 0.088', '0.4375 ± 0.088'])
  expect(await page.locator('tr.group th').allTextContents()).toEqual(['lr=0.003n = 2', 'lr=0.03n = 2'])
  await button('lr=0.03').click()
  await expect.poll(names).toEqual(['b', 'a'])
  await page.getByRole('combobox', { name: 'Group by' }).selectOption('')
})

test('user text stays text in cells and in the CSV, which has exact values', async () => {
  const { page } = viewer
  await expect.poll(names).toContain(HOSTILE)
  expect(await page.locator('.run-table td', { hasText: HOSTILE }).count()).toBe(2)
  expect(await page.locator('img').count()).toBe(0)
  const [file] = await Promise.all([page.waitForEvent('download'), button('Download CSV').click()])
  const [header, ...lines] = readFileSync(await file.path(), 'utf8')
    .trim()
    .split('\n')
  expect(header).toMatch(/^id,name,status,val\/score \(best\),val\/score \(last\),.*,tags,summary.test\/acc/)
  expect(lines).toHaveLength(4)
  expect(lines[0]).toMatch(/,b,finished,0\.125,0\.9,.*,"\[""baseline""\]",/)
  expect(lines[2]!.split(`,"'${HOSTILE.replaceAll('"', '""')}",`)).toHaveLength(3)
})

test('chosen columns survive a reload', async () => {
  const { page } = viewer
  await button('Columns').click()
  await page.getByRole('searchbox', { name: 'Search columns' }).fill('OPT')
  await page.getByRole('checkbox', { name: 'opt.name' }).check()
  await button('Sort by opt.name, config').waitFor()
  await page.reload()
  await expect
    .poll(() => page.locator('td[data-column="param:opt.name"]').allTextContents())
    .toEqual(['sgd', 'sgd', 'sgd', 'sgd'])
})

test('runs selected with the keyboard open in the workspace, with their differences first', async () => {
  const { page } = viewer
  for (const key of ['j', ' ', 'j', ' ']) await page.keyboard.press(key)
  await button('Compare 2 runs').click()
  const rows = page.locator('.compare tbody tr')
  await expect
    .poll(async () => (await rows.allTextContents()).slice(0, 4))
    .toEqual([
      'Hyperparameters that differ',
      'seed1231',
      expect.stringMatching(/^Metrics/),
      'val/score best★ 0.1250.25',
    ])
})

test('rankzero runs filters, sorts and limits, and hides archived runs', async () => {
  expect((await listed()).map(({ name }) => name)).toEqual(['a', 'b', 'c', HOSTILE])
  const [best, ...others] = await listed(
    '--archived',
    '--sort',
    'val/score',
    '--limit',
    '1',
    '--metric',
    'lr',
  )
  expect([best?.name, best?.metrics.map(({ metric }) => metric), others]).toEqual(['old', ['lr'], []])
  const { stdout } = await place.run(['runs', '--filter', 'lr=3e-3 tag:baseline', '--sort', '-val/score'])
  expect(stdout).toMatch(/name +val\/score \(best\) +lr .*\n.* a +0.25 +0.003 .*\n.* b +0.125 +0.003 .*\n$/)
  const none = await place.run(['runs', '--filter', 'lr>1'])
  expect(none).toMatchObject({ code: 0, stdout: '', stderr: 'rankzero: no run matches the filter\n' })
  const invalid = await place.run(['runs', '--filter', 'seed=1 lr>'])
  expect(invalid).toMatchObject({ code: 2, stdout: '' })
  expect(invalid.stderr).toContain("invalid filter at character 11: 'lr>' needs a value")
})

test('the Python and Node readers take the same filter', async () => {
  const code = `
import rankzero
print([run.params["seed"] for run in rankzero.runs(filter="-lr>0.01", sort="-test/acc")])
print(len(rankzero.runs()), len(rankzero.runs(archived=True)), len(rankzero.runs(limit=0)))
try:
    rankzero.runs(filter="sed=1")
except rankzero.RankzeroError as error:
    print(error.code, error)
`
  const { stdout } = await place.run([PYTHON, '-c', code], envOf(place))
  expect(stdout).toMatch(/^\[123, 1]\n4 5 0\nUSAGE .*did you mean 'seed'/)
  const { dir } = place
  expect(runs({ dir, filter: '-lr>0.01', sort: '-test/acc' }).map(({ params }) => params['seed'])).toEqual([
    123, 1,
  ])
  expect([{}, { archived: true }, { limit: 2 }].map((more) => runs({ dir, ...more }).length)).toEqual([
    4, 5, 2,
  ])
})

test('a long table renders only the rows in view, under its header', async () => {
  const { page } = viewer
  const source = dirOf('c')
  for (let copy = 0; copy < 150; copy++) {
    cpSync(source, join(place.dir, `20200101-000000.000-${String(copy).padStart(6, '0')}`), {
      recursive: true,
    })
  }
  await viewer.go('#/runs?sort=-metric:val/score')
  await page.getByText('154 of 155 runs').waitFor()
  expect((await names()).length).toBeLessThan(60)
  await page.locator('.run-table').evaluate((box) => box.scrollTo(0, box.scrollHeight))
  await expect.poll(async () => (await names()).slice(-2)).toEqual(['a', 'b'])
  const [box, header] = await Promise.all(
    ['.run-table', '.run-table thead'].map((part) => page.locator(part).boundingBox()),
  )
  expect(header!.y).toBe(box!.y)
  expect(viewer.complaints).toEqual([])
})
