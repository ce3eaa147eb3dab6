/** The projects of team.py in a real browser. A project's runs are made when a test first needs them. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest'
import { envOf, PYTHON } from '../python/kit.ts'
import { CLI, Place } from '../scenario/harness.ts'
import { violationsOn } from './accessibility.ts'
import { SIZE, Viewer } from './browser.ts'

const PROJECTS = {
  vision: 'cifar100',
  search: 'ticket-classifier',
  llm: 'pretrain',
  grpo: 'math-grpo',
  ppo: 'hopper',
  crash: 'sft',
  markup: 'web <i>text</i>',
  plots: 'pets',
  speech: 'speech',
  finetune: 'intents',
  debug: 'debug',
}
type Scenario = keyof typeof PROJECTS
const MARKUP = '"></script><img src="data:," id="injected"> & $& ?#%'
const place = new Place()
const made = new Set<Scenario>()
let viewer: Viewer

beforeAll(async () => void (viewer = await Viewer.open(place)))
afterEach(() => expect(viewer.complaints).toEqual([]))
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

async function make(scenario: Scenario): Promise<void> {
  if (made.has(scenario)) return
  made.add(scenario)
  const env = { ...envOf(place), RANKZERO_CLI: JSON.stringify([process.execPath, CLI]) }
  await place.run([PYTHON, join(import.meta.dirname, 'team.py'), place.dir, scenario], env)
}

async function visit(hash: string): Promise<Page> {
  const { page, context } = await viewer.elsewhere(hash)
  onTestFinished(() => context.close())
  return page
}

async function open(scenario: Scenario, hash = '#/?'): Promise<Page> {
  await make(scenario)
  return visit(`${hash}&project=${encodeURIComponent(PROJECTS[scenario])}`)
}

const expectTexts = (page: Page | Locator, selector: string) =>
  expect.poll(() => page.locator(selector).allTextContents())
const strokesOf = (page: Page | Locator, selector: string) =>
  page.locator(selector).evaluateAll((all) => all.map((one) => one.getAttribute('stroke')))
const press = (page: Page | Locator, name: string | RegExp) =>
  page.getByRole('button', { name }).first().press('Enter')

async function expectAccessible(page: Page): Promise<void> {
  const violations = await violationsOn(page)
  const serious = violations.filter(({ id, impact }) =>
    /serious|critical|heading-one/.test(`${impact} ${id}`),
  )
  expect(serious.map(({ id, nodes }) => `${id}: ${nodes[0]!.html}`)).toEqual([])
}

const cutLabels = (page: Page) =>
  page
    .locator('.middle-cut, .middle-cut > span')
    .evaluateAll((all) =>
      all.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.textContent),
    )

it.each(Object.keys(PROJECTS) as Scenario[])(
  '%s: labels are whole, plots large, and a metric in view',
  async (scenario) => {
    for (const group of ['vision', 'finetune'].includes(scenario) ? ['', 'all-but-seed'] : ['']) {
      const page = await open(scenario, `#/?group=${group}`)
      const card = page.locator('.chart[aria-busy="false"]').first()
      const [plot, whole] = [await card.locator('.u-over').boundingBox(), await card.boundingBox()]
      expect(plot!.height / whole!.height).toBeGreaterThanOrEqual(0.6)
      expect(await cutLabels(page)).toEqual([])
      await expectAccessible(page)
      await page.getByRole('link', { name: 'Runs', exact: true }).click()
      const cell = await page.locator('td[data-metric]').first().boundingBox()
      expect([cell!.x + cell!.width < SIZE.width, await cutLabels(page)]).toEqual([true, []])
      await expectAccessible(page)
    }
  },
)

it('keeps two algorithms apart, and marks only runs that have not finished', async () => {
  let page = await open('ppo', '#/runs?group=all-but-seed')
  await expectTexts(page, 'tr.group th button').toEqual(['exp_name=ppo', 'exp_name=sac'])
  await expectTexts(page, '.end-mark').toEqual([])
  page = await open('vision', '#/runs?group=all-but-seed&filter=model.depth=12')
  await expectTexts(page, 'tr.group [data-column="metric:val/loss"] .end-mark').toEqual(['failed'])
  page = await open('vision', '#/sweep?')
  await expectTexts(page, '.point[data-apart]').toHaveLength(1)
  await expectAccessible(page)
})

it('the user chooses the drawn runs, groups, labels and axes', async () => {
  const page = await open('finetune')
  const check = async (menu: string, name: string): Promise<void> => {
    await press(page, menu)
    await page.getByRole('checkbox', { name, exact: true }).press('Space')
    await page.keyboard.press('Escape')
  }
  const firstEntry = '.chart-legend > :first-child .middle-cut'
  await page.getByLabel('Sort runs').selectOption('metric:eval/loss')
  await expectTexts(page, firstEntry).toEqual(['…7B…lr1e-05-bs32-seed42'])
  await page.getByLabel('Group by').selectOption({ label: 'All but the seed' })
  const names = ['_name_or_path', 'learning_rate', 'per_device_train_batch_size']
  await expectTexts(page, '.group-by option:checked').toEqual([...names, 'None'])
  expect(page.url()).toContain('group=all-but-seed')
  await expectTexts(page, firstEntry).toEqual(['…1.5B…, 1e-5, 16'])
  await check('Label by', 'hidden_size')
  await expectTexts(page, firstEntry).toEqual(['hidden_size=768 (1)'])
  await page.getByRole('link', { name: 'Sweep', exact: true }).click()
  await expectTexts(page, '.axis title').toHaveLength(5)
  await expectTexts(page, '.point[data-apart], .end-mark').toEqual([])
  await check('Axes', 'hidden_size')
  for (const name of names) await check('Axes', name)
  await page.reload()
  await expectTexts(page, '.axis title').toEqual(['seed', 'hidden_size', 'eval/loss'])
  await expectAccessible(page)
})

it('a click on a spike names its rank and what moved, and the link opens that step', async () => {
  const page = await open('llm')
  const area = viewer.chart('train/loss', page).locator('.u-over')
  const { width, height } = (await area.boundingBox())!
  await area.click({ position: { x: (width * 4321) / 5999 + 1, y: 0.86 * height } })
  await expectTexts(page, '.step-moves a').toEqual(['train/grad_norm', 'grad_norm/layers.17.attn'])
  await expectAccessible(page)
  const other = await visit(new URL(page.url()).hash)
  await expectTexts(other, '.side-panel h2').toEqual(['Step 4,321'])
  await other.getByText('document 88213').waitFor()
  await other.locator('.open-step').first().waitFor({ state: 'attached' })
  await other.locator('.side-panel').getByRole('link', { name: 'Run page' }).click()
  await other.setViewportSize({ width: 390, height: 800 })
  expect((await other.locator('.finding p').first().boundingBox())!.width).toBeGreaterThan(280)
  await expectAccessible(other)
})

it('of two ranks, selects the one that has changed', async () => {
  const page = await open('crash', '#/?from=0&to=72')
  const area = viewer.chart('train/tokens_per_s', page).locator('.u-over')
  const { width, height } = (await area.boundingBox())!
  await area.click({ position: { x: (width * 40) / 72, y: height / 2 } })
  await expectTexts(page, '.step-ranks [aria-pressed="true"] > :first-child').toEqual(['Rank 1'])
})

async function expectReport(page: Page, colors: unknown[]): Promise<void> {
  await expectTexts(page, '.report-title').toEqual([expect.stringMatching(/^weekly Saved \d.* · 10 runs$/)])
  expect(await strokesOf(page, '.run-row .swatch path')).toEqual(colors)
  expect(await page.title()).toBe('weekly · rankzero')
}

it('a workspace is arranged by keyboard, stays in its project, and becomes a report', async () => {
  await make('plots')
  await make('search')
  let page = await visit('#/')
  await expectTexts(page, '.picker.project').toEqual([PROJECTS[[...made].at(-1)!]])
  const choose = async (menu: string | RegExp, item: string): Promise<void> => {
    await press(page, menu)
    await press(page.locator(':popover-open'), item)
  }
  const pick = async (menu: string, label: string, option: string): Promise<void> => {
    await press(page, menu)
    await page.locator(':popover-open').getByRole('combobox', { name: label }).selectOption({ label: option })
    await page.keyboard.press('Escape')
  }
  await choose('Project', PROJECTS.search)
  await choose('Layout', 'Add section')
  await page.getByLabel('Section title').fill(MARKUP)
  await page.getByLabel('Section text').fill(`Why:\n${MARKUP}`)
  await expectAccessible(page)
  await press(page, 'Done')
  for (const name of ['train/loss', 'eval/f1']) await pick(`Options for ${name}`, 'Section', MARKUP)
  await choose('Options for eval/f1', 'Move earlier')
  await page.locator('[aria-label="Options for eval/f1"]:focus').waitFor()
  await choose('Options for eval/runtime', 'Hide chart')
  await pick('Options for eval/f1', 'X axis', 'eval/loss')
  await pick('Layout', 'Columns', '1')
  await press(page, 'Label by')
  await page.getByLabel('learning_rate', { exact: true }).press('Space')
  await page.keyboard.press('Escape')
  const expectArranged = async (): Promise<void> => {
    await expectTexts(page, '.chart .metric').toEqual(['eval/f1', 'train/loss', 'eval/loss'])
    await expectTexts(page, '.section-text').toEqual([`Why:\n${MARKUP}`])
    await expectTexts(page, '.run-name').toContainEqual(expect.stringMatching(/^learning_rate=\d\.\d\de-5$/))
    const chart = viewer.chart('eval/f1', page)
    await chart.locator('.u-over').hover()
    await page.locator('.tooltip-head', { hasText: 'eval/loss' }).waitFor()
    await viewer.chart('train/loss', page).locator('[data-highlighted]').waitFor()
    expect([(await chart.boundingBox())!.width > 1000, await page.locator('#injected').count()]).toEqual([
      true,
      0,
    ])
  }
  await expectArranged()
  await choose('Project', PROJECTS.plots)
  await expectTexts(page, '.run-name, .section-text').toEqual(['skill=0.6', 'skill=0.2'])
  await page.goBack()
  await page.reload()
  await expectArranged()
  const colors = await strokesOf(page, '.run-row:not(.off) .swatch path')
  expect(new Set(colors).size).toBe(10)
  await choose('Saved views', 'Save view')
  await page.getByLabel('Name', { exact: true }).fill('weekly')
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  page = await visit('#/?view=weekly')
  await expectArranged()
  await expectReport(page, colors)
  await press(page, 'List all runs')
  await page.locator('.run-row.off').first().waitFor()
  const path = join(place.root, 'report.html')
  expect((await place.run(['ui', '--view', 'weakly', '--save', path])).stderr).toContain('one of: "weekly"')
  expect((await place.run(['ui', '--view', 'weekly', '--save', path])).stderr).toContain('10 runs saved')
  expect(readFileSync(path, 'utf8')).not.toContain(MARKUP)
  page = await viewer.browser.newPage({ viewport: SIZE })
  await page.goto(pathToFileURL(path).href)
  await expectArranged()
  await expectReport(page, colors)
  await page.close()
})

it('compares system metrics across runs', async () => {
  const page = await open('llm', '#/?tab=system')
  await expectTexts(viewer.chart('sys/cpu', page), '.middle-cut').toEqual([
    'sys/cpu',
    '1b-main',
    '1b-warmup200',
  ])
})

it('draws each kind of wandb.plot', async () => {
  const page = await open('plots', '#/?tab=media')
  const marks = { bar: 9, confusion: 9, line: 6, pr: 6, roc: 6, scatter: 1, series: 4 }
  for (const [name, count] of Object.entries(marks)) {
    const tile = page.getByRole('article', { name }).locator('.tile, .shared-plot').first()
    await tile.scrollIntoViewIfNeeded()
    await expectTexts(tile, '.values, .value-bars i, .matrix td').toHaveLength(count)
  }
  await expectTexts(page, '.media b').toEqual([])
  await expectAccessible(page)
  await press(page, 'Table')
  await expectTexts(page, '.row-count').toEqual(['9 rows'])
  await press(page, 'Side by side')
  await expectTexts(page.getByRole('article', { name: 'line' }), '.tile').toHaveLength(2)
})

it('a section holds the PR curves of all runs, also in a report', async () => {
  let page = await open('plots')
  await press(page, 'Layout')
  await press(page, 'Add section')
  await page.getByLabel('Section text').fill('See https://example.org/pr.')
  await press(page, 'Done')
  await press(page, 'Options for pr')
  await page.getByRole('combobox', { name: 'Section' }).selectOption({ label: 'New section' })
  await page.getByLabel('Series of pr').selectOption({ index: 2 })
  const colors = await strokesOf(page, '.run-row .swatch path')
  expect(colors).toHaveLength(2)
  const expectPlot = async (): Promise<void> => {
    const section = page.getByRole('region', { name: 'New section' })
    await expect.poll(() => strokesOf(section, '.values')).toEqual(colors)
    expect(await section.getByRole('link').getAttribute('href')).toBe('https://example.org/pr')
  }
  await expectPlot()
  await press(page, 'Saved views')
  await press(page, 'Save view')
  await page.getByLabel('Follow the filter').check()
  await page.getByLabel('Name', { exact: true }).fill(MARKUP)
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  const path = join(place.root, 'plots.html')
  await place.run(['ui', '--view', MARKUP, '--save', path])
  page = await viewer.browser.newPage({ viewport: SIZE })
  await page.goto(pathToFileURL(path).href)
  await expectPlot()
  await expectTexts(page, '.report-title bdi, #injected').toEqual([MARKUP])
  await expectAccessible(page)
  await page.close()
})

it('finds a phrase among completions, and keeps their history short', async () => {
  const page = await open('grpo', '#/?tab=media')
  await page.getByPlaceholder('Search rows').first().fill('7 boxes')
  await page.getByText('4 of 32 rows').waitFor()
  await page.locator('.logged-table tbody tr').first().click()
  await expectTexts(page, '.row-step dl').toHaveLength(40)
  expect(await page.locator('.side-panel').evaluate((one) => one.scrollHeight)).toBeLessThan(9000)
})

it('the terminal shows what matters, and repeated flags add up', async () => {
  await make('llm')
  await make('vision')
  const cli = async (line: string): Promise<string> => {
    const { stdout, stderr } = await place.run(line.split(' '), { COLUMNS: '200' })
    return stdout + stderr
  }
  const status = await cli('status 1b-main')
  expect(status.match(/^ +\d +3 +ended/gm)).toHaveLength(8)
  expect(status).toMatch(/^train\/tokens +5,999 +12582912000 [^]*^val\/loss/m)
  for (const command of ['status 1b-main', 'export 1b-main', 'runs']) {
    const names = (await cli(`${command} --metric val/hella* --metric perf/mfu`)).match(/\b(val|perf)\/\w+/g)
    expect(new Set(names)).toEqual(new Set(['val/hellaswag', 'perf/mfu']))
  }
  const runs = await cli('runs --filter model.depth=12 --filter seed=1||seed=2')
  expect([runs.match(/finished/g)!.length, /optim\.lr[^]*failed/.test(runs)]).toEqual([7, true])
  expect(await cli('compare 1b-main 1b-warmup200')).toMatch(/layers\.2\.[^]*layers\.10\./)
  expect(await cli('runs --filter lr=0.4')).toContain("did you mean 'optim.lr'")
  expect(await cli('status 1b-man')).toContain('did you mean "1b-main"')
  expect(await cli('runs --project x')).toContain('--filter project=')
})
