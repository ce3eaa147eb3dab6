/** Everything that a run has logged can be found in the dashboard, under the right name. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

const TRAININGS = `
import rankzero
with rankzero.init(project="p", name="checkpoints") as run:
    run.define("val/acc", best="max")
    for step in range(300):
        run.histogram("weights", [0, 1, 99 if step == 137 else 2], step=step)
        if step < 50:
            run.confusion("classes", [0, 1], [0, step % 2], step=step)
        if step < 60:
            losses = {f"loss/{name}": 1 + step / 1e6 for name in "abcd"}
            run.log({**losses, "val/acc": 0.9 - abs(step - 3) / 1e6}, step=step)
            run.artifact("net", b"weights %d" % step, step=step)
with rankzero.init(project="p", name="rollback") as run:
    for step in range(30):
        if step == 10: state = run.state_dict()
        run.log({"loss": 900 if step == 20 else 1, "tokens": 7 * step}, step=step)
    run.load_state_dict(state)
    for step in range(10, 40):
        run.log({"loss": 2, "tokens": 8 * step}, step=step)
for lr in (1, 2):
    for seed in range(3):
        with rankzero.init(project="seeds", config={"lr": lr, "seed": seed}) as run:
            run.log({"test/acc": lr + seed / 10, **({"gain": 1} if lr == 1 else {})}, step=79 + 10 * seed)
            run.log({"Loss/val": seed + 9 * lr}, step=1)
`
const CRASHES = `
import sys, time, rankzero
first, culprit = int(sys.argv[1]), int(sys.argv[2])
run = rankzero.init(project="p", name="crashes")
for step in range(first, first + 600):
    if (run.rank, step) == (culprit, first + 10):
        raise ValueError(f"bad batch {step}")
    print("batch", step)
    run.log({"loss": 1}, step=step)
    time.sleep(0.05)
`
const BAR = `
import sys, time, rankzero
rankzero.init(project="p", name=sys.argv[1]).log({"loss": 1})
for percent in range(43):
    sys.stderr.write(f"\\rEpoch 1: {percent}%")
time.sleep(600)
`
const place = new Place()
let viewer: Viewer

beforeAll(async () => {
  const done = await place.run(['run', '--', PYTHON, script(place, TRAININGS)], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  viewer = await Viewer.open(place)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const idOf = (name: string): string => read(name, { dir: place.dir }).id
const button = (name: string | RegExp) => viewer.page.getByRole('button', { name, exact: true })
const expectText = (text: string | RegExp) =>
  expect.poll(() => viewer.page.getByText(text).count()).toBeGreaterThan(0)

it('finds the best checkpoint in one click, and downloads it', async () => {
  await viewer.go('#/artifacts/net')
  const table = viewer.page.getByRole('region', { name: 'Versions' })
  await button('val/acc').click()
  await table.getByRole('img', { name: 'Highest' }).waitFor()
  expect((await table.locator('th').allTextContents()).slice(5, 7)).toEqual(['val/acc ↓', 'loss/a'])
  expect((await table.locator('tbody td:nth-child(6)').allTextContents()).slice(0, 2)).toEqual([
    '★ 0.9',
    '0.899999',
  ])
  await table.locator('tbody a').first().click()
  await expectText(/artifacts get net:4 --out DIR --dir /)
  const link = viewer.page.getByTitle('Download')
  const [file] = await Promise.all([viewer.page.waitForEvent('download'), link.click()])
  expect(readFileSync(await file.path(), 'utf8')).toBe('weights 3')
  const get = (path: string) =>
    viewer.page.request.get(`${viewer.link.origin}/api/artifact-file?version=net:4&path=${path}`)
  expect((await get('../registry.sqlite')).status()).toBe(404)
})

it('loads the histograms and matrices of a zoom', async () => {
  await viewer.go(`#/run/${idOf('checkpoints')}?q=weights&from=137&to=139`)
  await viewer.page.getByRole('img', { name: 'histogram of weights over 3 steps' }).focus()
  await viewer.page.keyboard.press('Home')
  await expectText('step 137 · 3 values')
  await viewer.go(`#/run/${idOf('checkpoints')}?q=classes`)
  await button(/showing 1 of every/).click()
  await button(/showing 1 of every/).waitFor({ state: 'detached' })
  await viewer.page.getByLabel('step of classes').fill('0')
  await expect.poll(() => viewer.page.locator('.confusion h3').textContent()).toMatch(/100%.*step 4[57]/)
})

it.each([
  ['step', 'Step 20'],
  ['tokens', 'Step 20tokens 140'],
])('draws abandoned values on request, by %s', async (axis, heading) => {
  await viewer.go(`#/run/${idOf('rollback')}?q=loss&x=${axis}`)
  const toggle = button('Abandoned')
  expect(await toggle.getAttribute('aria-pressed')).toBe('false')
  await toggle.click()
  await expect
    .poll(async () => {
      const box = (await viewer.chart('loss').locator('.u-over').boundingBox())!
      await viewer.page.mouse.move(0, 0)
      await viewer.page.mouse.move(box.x + box.width * (axis === 'step' ? 20 / 39 : 140 / 312), box.y + 9)
      return viewer.page.locator('.tooltip-head, .tooltip tr.near').allTextContents()
    })
    .toEqual([heading, expect.stringMatching(/^abandoned900/)])
  await toggle.click()
})

it('has the same abandoned rows in export, Node and Python', async () => {
  const exported = place.rows('rollback', '--abandoned', '--metric', 'loss')
  const expected = Array.from({ length: 20 }, (_, at) => ({
    step: 10 + at,
    branch: 1,
    value: at === 10 ? 900 : 1,
  }))
  expect(exported).toMatchObject(expected)
  expect([...read('rollback', { dir: place.dir }).rows('loss', { abandoned: true })]).toMatchObject(expected)
  const code =
    'import json, rankzero; print(json.dumps(list(rankzero.read("rollback").rows("loss", abandoned=True))))'
  const { stdout } = await place.run(['/usr/bin/env', PYTHON, '-c', code], envOf(place))
  expect(JSON.parse(stdout)).toMatchObject(expected)
})

it('averages the final scores of seeds that stopped at different steps, under any filter', async () => {
  await viewer.go('#/?project=seeds&filter=lr%3D1')
  await viewer.page.getByLabel('Group by').selectOption({ label: 'All but the seed' })
  await viewer.page.getByLabel('Filter runs').fill('')
  await expect
    .poll(() => viewer.chart('test/acc').locator('[data-value]').allTextContents())
    .toEqual(['1.1 ± 0.1 (n = 3)', '2.1 ± 0.1 (n = 3)'])
  await viewer.page.getByLabel('Sort runs').selectOption('metric:test/acc')
  await expect.poll(() => viewer.page.locator('.group-name').first().textContent()).toContain('lr=2')
})

it('says which runs lack the x axis', async () => {
  await viewer.go('#/?project=seeds&x=gain')
  await expect
    .poll(() => viewer.chart('test/acc').locator('.badge').textContent())
    .toBe('3 runs without gain')
})

it('does not apply a direction to another target', async () => {
  await viewer.go('#/sweep?project=seeds&target=metric:gain')
  await viewer.page.getByLabel('Direction').selectOption('max')
  await viewer.page.getByLabel('Filter runs').fill('lr=2')
  await expect.poll(() => viewer.page.getByLabel('Direction').inputValue()).toBe('min')
  expect(await viewer.page.locator('.ranking tbody td:nth-child(2)').allTextContents()).toEqual([
    '18',
    '19',
    '20',
  ])
})

it('names how the last attempt has ended, as status does', async () => {
  const job = (...args: string[]) =>
    place.start(
      [
        'run',
        '--key',
        'k',
        '--resume',
        'allow',
        '--nproc',
        '3',
        '--',
        PYTHON,
        script(place, CRASHES),
        ...args,
      ],
      envOf(place),
    )
  const failures = async () => (await place.run(['status', 'k'])).stdout.match(/^failed .*/gm)!
  await job('0', '0').ended
  await job('10', '2').ended
  await viewer.go(`#/run/${idOf('k')}`)
  await expect.poll(() => viewer.page.locator('.verdict').textContent()).toMatch(/^crash: rank 2, step 19/)
  await expect
    .poll(() => viewer.page.locator('.trace details[open]').allTextContents())
    .toEqual([expect.stringContaining('bad batch 20')])
  expect((await failures()).map((line) => line.includes('an earlier attempt'))).toEqual([true, false])
  const third = job('20', '9')
  // The failure of rank 2 stands until that rank has joined again.
  const live = () => place.status(idOf('k')).members.filter((one) => one.state === 'live' && one.rank >= 0)
  await expect.poll(live).toHaveLength(3)
  third.child.kill()
  await third.ended
  await viewer.page.reload()
  await expect.poll(() => viewer.page.locator('.verdict').textContent()).toContain('SIGTERM')
  expect(await viewer.page.locator('.trace details[open]').count()).toBe(0)
  await viewer.go(
    `#/run/${idOf('k')}?point=${encodeURIComponent(JSON.stringify([idOf('k'), 'loss', 10, 1]))}`,
  )
  await viewer.page.locator('.step-lines').getByRole('separator').getByText('Attempt 2').waitFor()
})

it.each([['captured'], ['piped', '--nproc', '1']])(
  'shows the progress bar of a killed job: %s',
  async (name, ...flags) => {
    place.start(['run', ...flags, '--', PYTHON, script(place, BAR), name], envOf(place))
    await expect.poll(() => place.run(['status', name]).then(({ code }) => code)).toBe(0)
    await viewer.go(`#/run/${idOf(name)}?tab=console`)
    await expectText('Epoch 1: 42%')
    await viewer.restart(place, () => {
      for (const pid of place.processes()) process.kill(pid, 'SIGKILL')
    })
    await viewer.page.reload()
    await expectText('Epoch 1: 42%')
  },
)
