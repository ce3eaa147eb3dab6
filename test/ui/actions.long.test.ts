/** No action in the dashboard changes or exposes more than it shows, and no run blocks the others. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { editRun } from '../../lib/cli/manage/edit.ts'
import { read } from '../../lib/read.ts'
import { makeRun } from '../cli/manage-kit.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { serve, Viewer } from './browser.ts'

const place = new Place()
const runs = new Map<string, { run: string; dir: string }>()
let viewer: Viewer

beforeAll(async () => {
  for (const name of ['old1', 'old2', 'new1', 'new2', 'bad', 'kept1', 'kept2', 'kept3', 'opened'])
    runs.set(name, await editRun(await makeRun(place, name), { name }))
  viewer = await Viewer.open(place, runs.get('opened')!.run)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

const button = (name: string) => viewer.page.getByRole('button', { name, exact: true })
const dialog = () => viewer.page.locator('.run-dialog')
const alert = () => dialog().getByRole('alert').textContent()
const readOf = (name: string) => read(runs.get(name)!.run, { dir: place.dir })
const idsOf = (...names: string[]) => names.map((name) => runs.get(name)!.run)

async function selectAll(filter: string, listed: number): Promise<void> {
  await viewer.page.getByLabel('Filter runs').fill(filter)
  await expect.poll(() => viewer.page.locator('.run-table tbody tr[data-run]').count()).toBe(listed)
  await viewer.page.locator('.run-table thead input[type=checkbox]').check()
}

async function editNotes(text: string): Promise<void> {
  await viewer.go(`#/run/${runs.get('kept1')!.run}`)
  await button('Actions for kept1').click()
  await button('Edit notes…').click()
  await dialog().getByLabel('Notes').fill(text)
}

it('forgets a deleted run that the command line has named', async () => {
  await button('Actions for opened').click()
  await button('Delete…').click()
  await button('Delete').click()
  await dialog().waitFor({ state: 'detached' })
  await viewer.page.reload()
  await viewer.chart('loss').getByText('8 runs').waitFor()
  expect(await viewer.page.getByText('Interrupted').count()).toBe(0)
})

it('deletes only the selected runs that are listed', async () => {
  await viewer.go('#/runs')
  await selectAll('old', 2)
  await selectAll('new', 2)
  await viewer.page.getByText('2 hidden by the filter').waitFor()
  await button('Delete…').click()
  await button('Delete').click()
  await dialog().waitFor({ state: 'detached' })
  expect(place.runs()).toEqual(idsOf('old1', 'old2', 'bad', 'kept1', 'kept2', 'kept3'))
  await button('Clear selection').click()
})

it('says how far a stopped bulk action has come', async () => {
  await selectAll('kept', 3)
  await button('Tag…').click()
  await dialog().getByLabel('Add tags').fill('t')
  await viewer.page.route(
    '**/api/edit',
    (route) => viewer.page.keyboard.press('Escape').then(() => route.continue()),
    { times: 1 },
  )
  await button('Tag').click()
  expect(await alert()).toContain('stopped after 1 run')
  expect(['kept1', 'kept2', 'kept3'].flatMap((name) => readOf(name).tags)).toEqual(['t'])
  await button('Cancel').click()
  await button('Clear selection').click()
  await viewer.page.getByLabel('Filter runs').fill('')
})

it('refuses a stale edit, and keeps both texts', async () => {
  await editNotes('mine')
  await editRun(runs.get('kept1')!, { notes: 'theirs' })
  await button('Save').click()
  expect(await alert()).toContain('someone else has edited')
  await dialog().getByText('Saved meanwhile: theirs').waitFor()
  expect([await dialog().getByLabel('Notes').inputValue(), readOf('kept1').notes]).toEqual(['mine', 'theirs'])
  await button('Save').click()
  await dialog().waitFor({ state: 'detached' })
  expect(readOf('kept1').notes).toBe('mine')
})

it('keeps a note that looks like a secret, or whose request fails after Escape', async () => {
  await editNotes('Changed token=bpe32k')
  await button('Save').click()
  expect(await alert()).toContain('a secret at "token=***"')
  await viewer.page.route(
    '**/api/edit',
    (route) => viewer.page.keyboard.press('Escape').then(() => route.abort()),
    { times: 1 },
  )
  await button('Save').click()
  await expect.poll(alert).not.toContain('secret')
  expect(await dialog().getByLabel('Notes').inputValue()).toBe('Changed token=bpe32k')
  expect(readOf('kept1').notes).toBe('mine')
  await button('Cancel').click()
})

it('refuses the name latest, and a directory as the report', async () => {
  expect((await place.run(['rename', runs.get('kept2')!.run, 'latest'])).stderr).toContain('use another name')
  expect((await place.run(['ui', '--save', place.root])).stderr).toContain('it is a directory')
})

it('saves neither the path of the runs nor archived runs that are not named', async () => {
  await editRun(runs.get('kept3')!, { archived: true, notes: 'confidential' })
  const factsOf = async (...names: string[]): Promise<string> => {
    await place.run(['ui', ...idsOf(...names), '--save', 'report.html'])
    const [, part] = /id="saved-facts">([^<]+)/.exec(readFileSync(join(place.root, 'report.html'), 'utf8'))!
    return gunzipSync(Buffer.from(part!, 'base64')).toString()
  }
  const [all, named] = [await factsOf(), await factsOf('kept3')]
  expect([all, named].map((facts) => [facts.includes('confidential'), facts.includes(place.dir)])).toEqual([
    [false, false],
    [true, false],
  ])
})

it('draws the other runs if one cannot be read', async () => {
  writeFileSync(join(runs.get('bad')!.dir, 'ledger.sqlite'), 'x'.repeat(5000))
  await viewer.restart(place, () => {})
  await viewer.go(`#/run/${idsOf('bad', 'kept1', 'kept2').join('+')}`)
  await expect
    .poll(() => viewer.chart('loss').locator('h3').textContent())
    .toMatch(/2 runs.*1 run cannot be read/)
})

it('deletes a run at the second try once it has ended, while its job goes on', async () => {
  const trials = `
import os, time, rankzero
def wait_for(name):
    while not os.path.exists(name): time.sleep(0.05)
for trial in range(3):
    with rankzero.init(name=f"trial{trial}") as run:
        run.log({"loss": trial})
        if trial: wait_for(f"go{trial}")
`
  const job = place.start(['run', '--', PYTHON, script(place, trials)], envOf(place))
  await viewer.go('#/runs?project=default')
  await selectAll('trial1', 1)
  await button('Delete…').click()
  await button('Delete').click()
  await dialog().getByText('is live').waitFor()
  writeFileSync(join(place.root, 'go1'), '')
  await expect
    .poll(
      async () => {
        if ((await button('Try again').count()) > 0) await button('Try again').click({ timeout: 2000 })
        return dialog().count()
      },
      { interval: 500 },
    )
    .toBe(0)
  writeFileSync(join(place.root, 'go2'), '')
  const { code, stderr } = await job.ended
  expect([code, /pending|sync/.exec(stderr)]).toEqual([0, null])
})

it('stays signed in to two dashboards that have had the same port, and marks a read-only link', async () => {
  const other = new Place()
  await viewer.page.goto('about:blank')
  const first = await serve(other, '--read-only')
  await viewer.page.goto(first.link.href)
  await viewer.page.getByText('Read-only', { exact: true }).waitFor()
  first.server.child.kill()
  await first.server.ended
  const second = await serve(place, '--read-only', '--port', first.link.port)
  await viewer.page.goto(second.link.href)
  second.server.child.kill()
  await second.server.ended
  await serve(other, '--read-only', '--port', first.link.port)
  const { status } = await viewer.page
    .goto(`${first.link.origin}/api/access`)
    .then((answer) => ({ status: answer!.status() }))
  other.dispose()
  expect(status).toBe(200)
})
