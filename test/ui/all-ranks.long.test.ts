/** Tracebacks, the timeline, phase times, goodput, rank groups and logs, in a browser. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Viewer } from './browser.ts'

const MARKUP = '</pre><img src=x onerror="document.title=1"><script>document.title=1</script>'
const OUT_OF_MEMORY = `CUDA out of memory. ${'Tried to allocate 20.00 GiB. '.repeat(20)}`
const MESSAGE = `${OUT_OF_MEMORY}${MARKUP} ${'x'.repeat(400)} END`

/** Like torchrun, it starts the ranks itself, so that their output is not recorded. */
const LAUNCHER = `
import os, subprocess, sys
ranks = [subprocess.Popen([sys.executable, sys.argv[1]], env={**os.environ, "RANK": str(rank),
         "LOCAL_RANK": str(rank), "WORLD_SIZE": "2"}) for rank in range(2)]
sys.exit(max([one.wait() for one in ranks]))
`
const CRASH = `
import rankzero
run = rankzero.init(name="crashed", capture=False)
def allocate():
    raise MemoryError(${JSON.stringify(MESSAGE)})
def forward():
    try:
        allocate()
    except MemoryError as error:
        raise RuntimeError(str(error)) from error
for step in range(5):
    run.log({"loss": 1.0}, step=step)
if run.rank == 1:
    forward()
`
/** It calls the probe's step timer as the PyTorch hooks do, on its own clock. Rank 2 loads data slowly. */
const RESTARTED = `
import gc, glob, sys, time, rankzero
from rankzero._diagnosis import format, timing
from rankzero._logger import diagnosis
run = rankzero.init(name="restarted", mesh={"pp": 2, "dp": 2})
first, end = int(sys.argv[1]), int(sys.argv[2])
if first > 0:
    run.resume(step=first)
now, probe = [0.0], diagnosis._start().current()
timer = timing.StepTimer(probe, lambda: now[0])
def spend(phase, ms):
    phase.enter(); now[0] += ms / 1000; phase.leave()
gc.disable()
probe.counters[format.STEP_OFFSET] = first
for step in range(first, end):
    time.sleep(0.01)
    spend(timer.data, 32 if run.rank == 2 else 2)
    now[0] += 0.05
    spend(timer.wait, 4 if run.rank == 2 else 34)
    timer.end_step()
    probe.counters[format.STEP_AT] = 1000 * time.time()
    if step == first:
        probe.counters[format.FIRST_STEP_AT] = 1000 * time.time()
    probe.counters[format.STEPS] += 1
    run.log({"loss": 1 / (1 + step) + run.rank}, step=step)
open("%s.done%d" % (__file__, run.rank), "w").close()
if first == 0 and run.rank == 3:
    while len(glob.glob(__file__ + ".done*")) < 4:
        time.sleep(0.01)
    raise OSError("disk full")
`
const ROLES = `
import sys, rankzero
run = rankzero.init(name="calm", role=sys.argv[1])
for step in range(int(sys.argv[2])):
    run.log({"loss": 1.0}, step=step)
if sys.argv[1] == "learner":
    for line in range(300):
        run.text("line %d" % line)
    run.text(${JSON.stringify(MESSAGE)})
`

let place: Place
let viewer: Viewer
let [crashed, restarted, calm] = ['', '', '']

beforeAll(async () => {
  place = new Place()
  const run = async (...words: string[]): Promise<string> => {
    const before = place.runs()
    await place.run(['run', ...words], envOf(place))
    return place.runs().find((id) => !before.includes(id)) ?? ''
  }
  crashed = await run('--', PYTHON, script(place, LAUNCHER, 'launch.py'), script(place, CRASH, 'crash.py'))
  const job = ['--key', 'job', '--resume', 'allow', '--nproc', '4', '--', PYTHON, script(place, RESTARTED)]
  restarted = await run(...job, '0', '30')
  await run(...job, '20', '60')
  const roles = `${PYTHON} ${script(place, ROLES, 'roles.py')}`
  calm = await run('--', 'sh', '-c', `${roles} learner 40 & ${roles} actor 400; wait`)
  viewer = await Viewer.open(place)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

it("shows a crash's whole traceback as text, one click from the home page", async () => {
  const { page } = viewer
  await page.locator(`.run-row[data-run="${crashed}"]`).getByRole('link').click()
  const block = page.locator('.findings pre')
  await block.waitFor()
  const text = await block.innerText()
  expect(text).toBe(place.status(crashed).findings![0]!.traceback!.trimEnd())
  expect(text).toMatch(/^Traceback[^]*in allocate[^]*direct cause[^]*in forward/)
  expect(text.endsWith(`RuntimeError: ${MESSAGE}`)).toBe(true)
  expect(await block.evaluate((pre) => pre.scrollWidth - pre.clientWidth)).toBe(0)
  expect(await page.locator('main img, main script').count()).toBe(0)
  expect(await page.title()).not.toBe('1')
})

it('shortens the message after a word, and links to no empty log', async () => {
  const { page } = viewer
  await viewer.go(`#/run/${crashed}`)
  const kept = /(CUDA out of memory.*) …/.exec(await page.locator('.finding p').innerText())?.[1]
  expect(MESSAGE.startsWith(`${kept} `)).toBe(true)
  expect(await page.locator('.heading .verdict').innerText()).toMatch(/^crash: rank 1, step \d+/)
  const links = page.locator('.heading .leads[aria-busy="false"] button')
  await expect.poll(() => links.allTextContents()).toEqual(['Rank 1 metrics'])
})

it.each([true, false])('copies the traceback; Clipboard API available: %s', async (hasApi) => {
  const { page } = viewer
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await viewer.go(`#/run/${crashed}`)
  await page.evaluate(async (keep) => {
    await navigator.clipboard.writeText('')
    if (!keep) Object.assign(navigator.clipboard, { writeText: undefined })
  }, hasApi)
  await page.locator('.findings .copy').click()
  const traceback = await page.locator('.findings pre').innerText()
  await expect.poll(() => page.evaluate(() => navigator.clipboard.readText())).toBe(traceback)
})

it('labels attempts, the failure and the rewind on the timeline, with times', async () => {
  await viewer.go(`#/run/${restarted}`)
  const timeline = viewer.page.getByRole('region', { name: 'Timeline' })
  await expect.poll(() => viewer.page.locator('.findings .resolved').innerText()).toMatch(/the run recovered/)
  await timeline.getByText(/1 restart, \d failures?, 1 rewind in/).click()
  await expect
    .poll(() => timeline.locator('.attempt').allTextContents())
    .toEqual(['Attempt 1 · 4 ranks · failed', 'Attempt 2 · 4 ranks'])
  const events = (): Promise<string> => timeline.locator('.events').innerText()
  await expect
    .poll(events)
    .toMatch(/Failure\s+rank 3 .*disk full[^]*Restart\s+rank[^]*rewound to step 20[^]*run ended: finished/)
  const rewoundAt = await viewer.page.evaluate(
    (at) => new Date(at).toTimeString().slice(0, 8),
    place.status(restarted).rewinds![0]!.time,
  )
  expect(await timeline.locator('li', { hasText: 'rewound' }).locator('time').innerText()).toContain(
    rewoundAt,
  )
  expect(await timeline.locator('.axis').innerText()).toMatch(/(\d\d:\d\d:\d\d[^]*){5}/)
})

const phaseRows = (kind: string): Promise<string[][]> =>
  viewer.page
    .locator(`.phases tr.${kind}`)
    .evaluateAll((rows) =>
      rows.map((row) => [...row.querySelectorAll('.number')].map((td) => td.textContent)),
    )

it('shows goodput and the time per phase of a finished run', async () => {
  await viewer.go(`#/run/${restarted}?tab=ranks`)
  const [usual, slow] = [
    ['2.0', '50.0', '34.0', '86.0'],
    ['32.0', '50.0', '4.0', '86.0'],
  ]
  await expect.poll(() => phaseRows('rank')).toEqual([usual, usual, slow, usual])
  const { share } = place.status(restarted).goodput!
  const card = await viewer.page.getByRole('region', { name: 'Goodput' }).innerText()
  expect(card).toContain(`Goodput ${(100 * share).toFixed(1)}%`)
  expect(card).toMatch(/Useful steps \d[^]*Restarts \(1\) \d/)
})

it('shows the phases of each rank on one line', async () => {
  await viewer.go(`#/run/${restarted}?tab=ranks`)
  await expect.poll(() => phaseRows('rank')).toHaveLength(4)
  const heights = await viewer.page
    .locator('.phases tr')
    .evaluateAll((rows) => rows.map((row) => row.getBoundingClientRect().height))
  expect(Math.max(...heights)).toBeLessThan(36)
})

it('groups the phase times and the heatmap by a mesh dimension or by host', async () => {
  const { page } = viewer
  await viewer.go(`#/run/${restarted}?tab=ranks&map=metric%3Aloss`)
  await page.getByLabel('Group ranks by').selectOption('Mesh: dp')
  await expect
    .poll(() => phaseRows('group'))
    .toEqual([
      ['17.0', '50.0', '19.0', '86.0'],
      ['2.0', '50.0', '34.0', '86.0'],
    ])
  const labels = (): Promise<string[]> => page.locator('.rank-labels :is(b, span)').allTextContents()
  await expect.poll(labels).toEqual(['dp=0', '0', '2', 'dp=1', '1', '3'])
  expect(page.url()).toContain('ranks=mesh%3Adp')
  expect(await page.locator('.cells .axis span').allTextContents()).toEqual([
    '0',
    '10',
    '20',
    '30',
    '40',
    '50',
  ])
  await page.locator('.cells canvas').focus()
  for (const key of ['ArrowDown', 'ArrowDown', 'ArrowRight']) await page.keyboard.press(key)
  await expect.poll(() => page.locator('.map .under').innerText()).toMatch(/^Rank 2 on \S+, step 1: 2\.5/)
  await viewer.go(`#/run/${restarted}?tab=ranks`)
  await page.getByText(/^Highest: rank 2, 82 ms per step; the median rank works 52 ms/).waitFor()
  await viewer.go(`#/run/${restarted}?tab=ranks&ranks=host&map=late`)
  await expect.poll(labels).toEqual([place.status(restarted).members[0]!.host, '0', '1', '2', '3'])
})

it('gives each role its own heatmap, and an uneventful run no timeline', async () => {
  const { page } = viewer
  await viewer.go(`#/run/${calm}?tab=ranks&ranks=role`)
  const roles = page.locator('.rank-labels b')
  await expect.poll(async () => (await roles.allTextContents()).toSorted()).toEqual(['actor', 'learner'])
  expect(await page.getByRole('region', { name: 'Timeline' }).count()).toBe(0)
})

it('scrolls to the end of a long line in a long log, and wraps it in a short one', async () => {
  const log = viewer.page.getByRole('log')
  const overflow = (): Promise<number> => log.evaluate((box) => box.scrollWidth - box.clientWidth)
  const line = log.locator('code', { hasText: 'out of memory' })
  await viewer.go(`#/run/${calm}?tab=console`)
  await line.waitFor()
  expect(await log.locator('.columns span').allTextContents()).toEqual(['Time', 'Step', 'Ranks', 'Message'])
  expect(await overflow()).toBeGreaterThan(1000)
  await viewer.go(`#/run/${calm}?tab=console&q=memory`)
  await expect.poll(overflow).toBe(0)
  expect(await line.innerText()).toBe(MESSAGE)
  expect((await line.boundingBox())!.height).toBeGreaterThan(40)
})

it('had no error in the browser', () => {
  expect(viewer.complaints).toEqual([])
})
