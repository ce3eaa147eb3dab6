/** Views and comparisons in a real browser: what each viewer keeps, shares and sees of a sweep. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { runs } from '../../lib/read.ts'
import { editsPath } from '../../lib/query/edits.ts'
import { UserState } from '../../lib/ui/server/user-state.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { showAllProjects, SIZE, Viewer } from './browser.ts'

const HOSTILE = '=1+1,<img src=x onerror="document.title=1">'
const PREFIX = 'gpt2-medium-fineweb-edu-'
const VARIANTS = ['lion-bs64-seed1', 'lion-bs64-seed2', 'adam-bs64-seed1', 'adam-bs64-seed2']
/** Run n has its best val/acc, 0.5 + n / 8, at step 1009 + 10 n. Its train/loss is logged at even steps. */
const TRAINER = `
import rankzero
for n, name in enumerate(${JSON.stringify([...VARIANTS.map((one) => PREFIX + one), HOSTILE])}):
    config = {"a_seed": n % 2, "batch": 64 + n % 2, "optimizer": "lion" if n < 2 else "adam"}
    run = rankzero.init(project="lm" if n < 4 else name, name=name, config=config)
    run.define("val/acc", best="max")
    for step in range(0, 3000):
        if step % 2 == 0:
            run.log({"train/loss": 4000 - step + n}, step=step)
        if step % 10 == 9:
            acc = 0.5 + n / 8 if step == 1009 + 10 * n else 0.25
            run.log({"val/acc": acc, "val/loss": abs(step - 2009)}, step=step)
    run.end()
`

let place: Place
let viewer: Viewer
/** The current test's viewer, in a new browser profile. */
let page: Page

beforeAll(async () => {
  place = new Place()
  const job = await place.run(['run', '--', PYTHON, script(place, TRAINER)], envOf(place))
  if (job.code !== 0) throw new Error(job.stderr)
  viewer = await Viewer.open(place)
  await viewer.page.goto('about:blank')
})
afterEach(async () => {
  for (const context of viewer.browser.contexts().slice(1)) await context.close()
  expect(viewer.complaints.splice(0)).toEqual([])
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

async function profile(link = ''): Promise<Page> {
  const opened = (await viewer.elsewhere(link)).page
  await opened.locator('[data-run]').first().waitFor()
  if (!new URL(link, viewer.link).hash.includes('?')) await showAllProjects(opened)
  return opened
}

const button = (name: string | RegExp, on = page): Locator => on.getByRole('button', { name, exact: true })
const tab = (name: string | RegExp, on = page): Promise<void> =>
  on.getByRole('link', { name, exact: true }).click()
const runOf = (variant: string) =>
  runs({ dir: place.dir, archived: true }).find(({ status }) => status.name.endsWith(variant))!
const rowOf = (variant: string): Locator =>
  page.locator('tr[data-run]', { has: page.getByRole('link', { name: variant }) })
const api = (path: string, body?: object, link = viewer.link): Promise<Response> =>
  fetch(new URL(`api/${path}${path.includes('?') ? '&' : '?'}${link.search.slice(1)}`, link), {
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
    headers: { 'content-type': 'application/json' },
  })

/** The settings and the layout, as the workspace shows them. */
const stateOf = async (on = page) => ({
  smoothing: await on.getByRole('slider', { name: 'Smoothing' }).inputValue(),
  isLog: await button('Log scale', on).getAttribute('aria-pressed'),
  x: await on.getByLabel('X axis').inputValue(),
  pinned: await on.getByRole('region', { name: 'Pinned' }).locator('.metric').allTextContents(),
  visible: await on.locator('.run-row:not(.off)').count(),
})
const DEFAULT = { smoothing: '0', isLog: 'false', x: '', pinned: [], visible: 5 }
const CHANGED = { smoothing: '0.6', isLog: 'true', x: 'time', pinned: ['val/acc'], visible: 4 }
const expectState = (state: object, on = page): Promise<void> => expect.poll(() => stateOf(on)).toEqual(state)

async function changeView(): Promise<void> {
  await page.keyboard.press('s')
  await button('Log scale').click()
  await page.getByLabel('X axis').selectOption('time')
  await button('Pin val/acc').click()
  await button(`Show ${HOSTILE}`).click()
  await expectState(CHANGED)
}

/** Waits until the server has this text in the viewer's layout. */
const stored = (text: string, on = page): Promise<void> =>
  expect
    .poll(() =>
      on.evaluate(async () =>
        (await fetch(`api/viewer?id=${/viewer=(\w+)/.exec(document.cookie)![1]}`)).text(),
      ),
    )
    .toContain(text)

async function copiedLink(): Promise<string> {
  const box = page.getByRole('textbox', { name: 'Link' })
  await expect.poll(() => box.inputValue()).toContain('#/')
  const link = await box.inputValue()
  await page.keyboard.press('Escape')
  return link
}

async function saveAs(name: string): Promise<void> {
  await button(/^Saved views/).click()
  await button('Save view…').click()
  await page.getByRole('dialog').getByLabel('Name').fill(name)
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
}

it('keeps settings across page changes, Back and a new visit, for this viewer only', async () => {
  page = await profile()
  await changeView()
  await tab('Runs')
  await button('Sort by Name').click()
  await tab(new RegExp(PREFIX + VARIANTS[0]))
  expect(await page.getByRole('slider', { name: 'Smoothing' }).inputValue()).toBe('0.6')
  await page.keyboard.press('s')
  await page.goBack()
  await tab('Workspace')
  await expectState({ ...CHANGED, smoothing: '0.9' })
  await stored('smooth=0.9')
  await page.goto('about:blank')
  await page.goto(viewer.link.href)
  await showAllProjects(page)
  await expectState({ ...CHANGED, smoothing: '0.9' })
  await tab('Runs')
  expect(await page.locator('th[aria-sort]').getAttribute('data-column')).toBe('name')
  await expectState(DEFAULT, await profile())
})

it('keeps a change that had not reached the server before a reload', async () => {
  page = await profile()
  await page.route('**/api/set-viewer?*', () => {})
  await button('Pin val/acc').click()
  await page.reload()
  await expectState({ ...DEFAULT, pinned: ['val/acc'] })
})

it("opens a link without changing the sender's or the recipient's own view", async () => {
  page = await profile()
  await changeView()
  await button('Copy link').click()
  const link = await copiedLink()
  const recipient = await profile()
  await button('Pin train/loss', recipient).click()
  await stored('train/loss', recipient)
  const own = { ...DEFAULT, pinned: ['train/loss'] }

  await recipient.goto(link)
  await expectState(CHANGED, recipient)
  await button('Show all', recipient).click()
  await button('Pin val/acc', recipient).first().click()
  await recipient.reload()
  await expectState({ ...CHANGED, pinned: [], visible: 5 }, recipient)
  await button('Back to my view', recipient).click()
  await expectState(own, recipient)
  await recipient.goto(viewer.link.href)
  await showAllProjects(recipient)
  await expectState(own, recipient)
  await page.reload()
  await expectState(CHANGED)

  await recipient.goto(link)
  await button('Make it my view', recipient).click()
  await recipient.goto(new URL(link).href.split('#')[0]!)
  await showAllProjects(recipient)
  await expectState(CHANGED, recipient)
})

it('restores a saved view in a new browser profile in two clicks, and by its link', async () => {
  page = await profile()
  await changeView()
  await saveAs(HOSTILE)
  await button(/^Saved views/).click()
  await button(`Share view ${HOSTILE}`).click()
  const link = await copiedLink()

  const other = await profile()
  await expectState(DEFAULT, other)
  await button(/^Saved views/, other).click()
  await button(HOSTILE, other).click()
  await expectState(CHANGED, other)
  expect(await other.getByRole('region', { name: 'Temporary view' }).textContent()).toContain(HOSTILE)
  expect(await other.locator('img').count()).toBe(0)
  await other.goto(link)
  await expectState(CHANGED, other)

  await button(/^Saved views/).click()
  await button(`Delete view ${HOSTILE}`).click()
  await button('Delete').click()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await page.goto(link)
  await page.getByRole('alert').getByText('it was deleted').waitFor()
})

it("keeps a reader's views in the browser, and refuses invalid ones", async () => {
  const reader = new URL(
    `?token=${((await (await api('link')).json()) as { token: string }).token}`,
    viewer.link,
  )
  page = await profile(reader.href)
  await changeView()
  await saveAs('mine')
  await button('Show all').click()
  await page.goto(reader.href)
  await showAllProjects(page)
  await expectState({ ...CHANGED, visible: 5 })
  await button(/^Saved views/).click()
  await button('mine this browser').click()
  await expectState(CHANGED)

  const answers = await Promise.all([
    api('set-view', { name: 'a', link: '#/' }, reader),
    api(`set-viewer?id=${'0'.repeat(32)}`, {}, reader),
    api('set-viewer?id=../other', {}),
    api('set-view', { name: 'a', link: 'elsewhere' }),
    api('set-view', { name: 'a'.repeat(101), link: '#/' }),
    api('set-view', { name: ' ', link: '#/' }),
  ])
  expect(answers.map(({ status }) => status)).toEqual([403, 403, 400, 400, 400, 400])
  expect(await (await api('views')).json()).toEqual([])
})

it('starts each viewer from the layout that an earlier release stored', async () => {
  const path = `${new UserState(place.dir, place.env['HOME']).stem}.json`
  const layout = { pinned: ['val/loss'], 'chart:val/loss': { isLog: true } }
  writeFileSync(path, JSON.stringify(layout), { mode: 0o600 })
  page = await profile()
  await expectState({ ...DEFAULT, pinned: ['val/loss'] })
  await viewer.chart('val/loss', page).locator('.badge', { hasText: 'log' }).waitFor()
  rmSync(path)
})

it('lists one project, and shows the part of long names that differs', async () => {
  page = await profile()
  await button(/^Project/).click()
  await button('lm 4').click()
  const short = ['lion', 'adam'].flatMap((one) => [0, 1].map((at) => `…${one}…seed${1 + at}`))
  const whole = short.map((one) => PREFIX + one.slice(1).replace('…', '-bs64-'))
  const listed = (): Promise<string[]> => page.locator('.run-name').allTextContents()
  const handle = page.getByRole('separator', { name: 'Sidebar width' })
  for (let presses = 0; presses < 10; presses++) await handle.press('ArrowRight')
  await expect.poll(listed).toEqual(whole.toReversed())
  for (let presses = 0; presses < 10; presses++) await handle.press('ArrowLeft')
  await expect.poll(listed).toEqual(short.toReversed())
  await handle.dblclick()
  const chart = viewer.chart('train/loss', page)
  await expect.poll(() => chart.locator('h3').textContent()).toContain('4 runs')
  await chart.locator('.u-over').hover()
  await expect
    .poll(async () => (await page.locator('.tooltip .name').allTextContents()).toSorted())
    .toEqual(short.toSorted())

  const row = page.locator('.run-row').first()
  await row.hover()
  expect(await chart.locator('[data-highlighted]').getAttribute('data-highlighted')).toBe(
    await row.getAttribute('data-run'),
  )
  await button(/^Project/).hover()
  await chart.locator('[data-highlighted]').waitFor({ state: 'detached' })
  await button(`Color of ${PREFIX}adam-bs64-seed2`).click()
  await button('Color 9').click()
  await expect.poll(() => row.locator('.swatch path').getAttribute('stroke')).toBe('#442f2d')

  await page.getByLabel('Group by').selectOption('param:optimizer')
  await page.locator('.group-name').first().click()
  await expect.poll(() => page.locator('.run-name').allTextContents()).toEqual([short[1], short[0]])
  await page.getByLabel('Group by').selectOption('')
  await page.getByLabel('Sort runs').selectOption('metric:val/acc')
  await button('Reverse the descending order').click()
  await expect
    .poll(() => page.locator('.run-row small b').allTextContents())
    .toEqual(['0.5', '0.625', '0.75', '0.875'])
  await tab('Runs')
  await expect.poll(() => page.locator('tr[data-run] a').allTextContents()).toEqual(whole)
  expect(await (await api('run-page?project=lm')).json()).toMatchObject({ matching: 4, total: 5 })

  // As `rankzero ui RUN RUN` prints it. The viewer's project and filter hide neither run.
  await page.getByLabel('Filter runs').fill('optimizer=adam')
  await page.goto(new URL(`#/run/${runOf(VARIANTS[0]!).id}+${runOf(HOSTILE).id}`, viewer.link).href)
  await expect.poll(() => page.locator('.run-row:not(.off)').count()).toBe(2)
})

it('has a resizable sidebar, which neither the keyboard nor a phone has to get past', async () => {
  page = await profile()
  await page.reload()
  await viewer.chart('train/loss', page).locator('canvas').waitFor()
  for (const key of ['Tab', 'Enter']) await page.keyboard.press(key)
  expect(await page.locator('.chart :focus').count()).toBe(1)
  expect(await page.locator('.run-row:has(:is(a, button):not([tabindex="-1"]))').count()).toBe(1)

  await page.getByRole('separator', { name: 'Sidebar width' }).hover()
  await page.mouse.down()
  await page.mouse.move(450, SIZE.height / 2)
  await page.mouse.up()
  await stored('450')
  await page.reload()
  const widthOf = async (selector: string) => (await page.locator(selector).first().boundingBox())?.width
  await expect.poll(() => widthOf('.sidebar')).toBe(450)

  await page.setViewportSize({ width: 390, height: 800 })
  await expect.poll(() => widthOf('.chart .u-over')).toBeGreaterThan(250)
  await button('Run sidebar').click()
  expect(await widthOf('.run-name')).toBeGreaterThan(250)
  await button('Run sidebar').click()
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390)
})

it('compares against a baseline in two clicks', async () => {
  page = await profile()
  await tab('Runs')
  await button(`Use ${PREFIX}lion-bs64-seed2 as the baseline`).click()
  await expect
    .poll(() => page.locator('tr[data-run] a').first().textContent())
    .toBe(`${PREFIX}lion-bs64-seed2`)
  const deltas = page.locator('td[data-metric="val/acc"] .delta')
  expect(await deltas.allTextContents()).toEqual(['+0.375', '+0.25', '+0.125', '−0.125'])
  expect(await deltas.evaluateAll((all) => all.map(({ classList }) => classList[1]))).toEqual([
    'better',
    'better',
    'better',
    'worse',
  ])
  expect(await rowOf('adam-bs64-seed2').locator('mark').allTextContents()).toEqual(['adam'])

  const params = page.locator('th[data-column^="param:"] .ellipsis')
  expect(await params.allTextContents()).toEqual(['optimizer', 'batch', 'a_seed'])
  await params.last().dragTo(params.first())
  await expect.poll(() => params.allTextContents()).toEqual(['a_seed', 'optimizer', 'batch'])
})

it("shows all metrics at a run's best step", async () => {
  page = await profile('#/runs')
  await button('0.75: show all metrics at this step').click()
  const rows = page.getByRole('dialog').locator('tbody tr')
  await expect
    .poll(() => rows.allTextContents())
    .toEqual(['Best step1,029', 'train/loss2,974 at step 1,028', 'val/loss980', 'val/acc0.75'])
  await page.getByLabel('Best step of').selectOption('val/loss')
  await expect
    .poll(() => rows.allTextContents())
    .toEqual(['Best step2,009', 'train/loss1,994 at step 2,008', 'val/loss0', 'val/acc0.25'])
  await button('Close').click()

  await tab('Workspace')
  await button('Differences').click()
  await page.getByLabel('Metric values').selectOption('val/acc')
  await expect
    .poll(() => page.locator('td[data-metric="val/loss"]').allTextContents())
    .toEqual(['960', '970', '980', '990', '1,000'])
})

it('tags, groups, archives and deletes selected runs, and reports those that failed', async () => {
  page = await profile('#/runs?filter=optimizer%3Dlion')
  const dialog = page.getByRole('dialog')
  const apply = async (verb: string, text?: string): Promise<void> => {
    await button(`${verb}…`).click()
    if (text !== undefined) await dialog.getByRole('textbox').fill(text)
    await dialog.getByRole('button', { name: verb, exact: true }).click()
  }
  const [first, second] = VARIANTS as [string, string]
  const [tag, damaged] = [HOSTILE.replace(',', ''), editsPath(runOf(second).dir)]
  await page.getByLabel('Select all').check()
  writeFileSync(damaged, '{')
  await apply('Tag', tag)
  await dialog.getByText('Tag failed for 1 run, listed above, and succeeded for 1 run.').waitFor()
  expect(await dialog.getByRole('list', { name: 'Runs' }).textContent()).toMatch(/^\S+seed2 .*cannot read/)
  expect(viewer.complaints.splice(0)).toEqual([expect.stringContaining('409')])
  expect(runOf(first).status.tags).toEqual([tag])
  writeFileSync(damaged, '{}')
  await button('Try again').click()
  await dialog.waitFor({ state: 'detached' })
  await apply('Group', HOSTILE)
  await dialog.waitFor({ state: 'detached' })
  for (const one of [first, second]) expect(runOf(one).status).toMatchObject({ tags: [tag], group: HOSTILE })
  expect(await page.locator('img').count()).toBe(0)
  const [file] = await Promise.all([page.waitForEvent('download'), button('Download CSV').click()])
  expect(readFileSync(await file.path(), 'utf8')).toContain(`,"'${HOSTILE.replaceAll('"', '""')}",`)

  await apply('Archive')
  await page.getByRole('heading', { name: 'No matching runs' }).waitFor()
  await page.getByLabel('Filter runs').fill('archived:true')
  await page.getByLabel('Select all').check()
  await apply('Delete')
  await dialog.waitFor({ state: 'detached' })
  expect(
    place
      .runs()
      .map((id) => join(place.dir, id))
      .toSorted(),
  ).toEqual([...VARIANTS.slice(2), HOSTILE].map((one) => runOf(one).dir).toSorted())
})
