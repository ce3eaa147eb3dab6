/** Artifacts on the page, in a real browser: made by real runs, and changed by the commands meanwhile. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Locator } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { Storage } from '../../lib/artifact/retention/core-storage.ts'
import { openRegistry } from '../../lib/artifact/registry.ts'
import { size } from '../../lib/cli/artifacts/text.ts'
import { said } from '../artifact/kit.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { drawnWithin, Viewer } from './browser.ts'

const ODD = 'a/<img src=x> "?#%&+'
/** The addresses have a scheme that rankzero only records, so that no server is asked. */
const READER = `
import rankzero
rankzero.init(project="p", name="reader").use("hdfs://data/raw")
`
const TRAINER = `
import pathlib, sys, rankzero
run = rankzero.init(project="p", name="trainer")
def save(name, step, files, **more):
    folder = pathlib.Path(sys.argv[1], name + str(step))
    folder.mkdir()
    for path, text in files.items():
        (folder / path).write_text(text)
    assert run.artifact(name, folder, step=step, **more).wait()
run.use("hdfs://data/raw")
for step in range(4):
    run.log({"loss": 1 - step / 4}, step=step)
run.asset(__file__)
save("digits", 0, {"%02d.txt" % n: "7" for n in range(60)}, type="dataset")
run.use("digits")
for step in (1, 2, 3):
    save("net", step, {"frozen": "f" * 9 * 2**17, "head": str(step) * 2**17}, type="model", aliases=["best"])
`
let place: Place
let viewer: Viewer

const section = (name: string): Locator => viewer.page.getByRole('region', { name, exact: true })
const rowsOf = (name: string): Promise<string[]> => section(name).locator('tbody tr').allInnerTexts()
const follow = (within: string, name: string): Promise<void> =>
  section(within).getByRole('link', { name, exact: true }).first().click()

async function rankzero(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await place.run(args, envOf(place))
  expect(code, stderr).toBe(0)
  return stdout
}

async function train(source: string): Promise<void> {
  await rankzero('run', '--exit-timeout', '120', '--', PYTHON, script(place, source), place.root)
}

beforeAll(async () => {
  place = new Place()
  await train(READER)
  viewer = await Viewer.open(place)
  viewer.page.setDefaultTimeout(60_000)
})
afterAll(async () => {
  await viewer?.close()
  place.dispose()
})

it('shows the storage as it grows, with the figures of the command', async () => {
  const { page } = viewer
  await page.getByRole('link', { name: 'artifacts' }).click()
  await page.getByText('There are no artifacts yet').waitFor()
  await train(TRAINER)
  await page.getByText('1.5 MiB stored, 3.8 MiB logged').waitFor()
  const listed = (await rankzero('artifacts', 'list', '--by', 'type', '--json')).trim().split('\n')
  const expected = listed.map((line) => JSON.parse(line) as Storage)
    .map(({ group, bytes, own }) => `${group} ${size(bytes)} ${size(own)}`)
  expect(expected).toHaveLength(3)
  await expect.poll(async () => (await rowsOf('Storage by type')).map((row) => row.replaceAll(/\s+/g, ' ')))
    .toEqual(expected)
  await page.reload()
  await expect.poll(() => drawnWithin(page.locator('.growth'), 0.5, 0.7)).not.toEqual([])
  expect(await drawnWithin(page.locator('.growth'), 0, 0.4)).toEqual([])
})

it('lists versions, and follows an alias that somebody moves', async () => {
  await follow('Names', 'net')
  await expect.poll(() => rowsOf('Versions')).toHaveLength(3)
  const [newest] = await rowsOf('Versions')
  expect(newest).toMatch(/net:3\s+latest\s+best\s+trainer.*\s3\s+★ 0.25\s+2\s+1.3 MiB/s)
  await viewer.go('#/artifacts/net:best')
  await viewer.page.locator('.summary', { hasText: 'net:3' }).waitFor()
  await rankzero('artifacts', 'alias', 'net:2', 'best')
  await viewer.page.locator('.summary', { hasText: 'net:2' }).waitFor()
  expect((await rowsOf('History'))[0]).toMatch(/@.*alias\s+net:2\s+best, before net:3/)
})

it('leads through the lineage to a data set, its files and its run', async () => {
  const { page } = viewer
  expect(await page.locator('.node b').allInnerTexts()).toEqual(['hdfs://data/raw', 'digits:1', 'net:2'])
  await follow('Lineage', 'digits:1')
  await page.locator('.node', { hasText: /\+2 older.*net:3/ }).waitFor()
  await page.getByRole('button', { name: 'next' }).click()
  await page.reload()
  await page.getByText('51–60 of 60').waitFor()
  await page.getByRole('searchbox').fill('07.TXT')
  await expect.poll(() => rowsOf('Files')).toEqual([expect.stringContaining('07.txt')])
  await page.getByRole('searchbox').fill('')
  await follow('Lineage', 'trainer')
  await expect.poll(() => rowsOf('Inputs')).toEqual(['hdfs://data/raw external', 'digits:1'])
  expect(await rowsOf('Outputs')).toHaveLength(4)
})

it('names missing ranks, and shows markup as text', async () => {
  const registry = openRegistry(place.dir)
  registry.commit(said([], { name: ODD, missing: [1, 2, 3, 7], at: Date.now() }))
  registry.tag(ODD, 1, '__proto__', ODD, 'somebody')
  registry.setAbandoned('r1', [`${ODD}:1`])
  registry.close()
  await viewer.go('#/artifacts')
  await follow('Names', ODD)
  await follow('Versions', `${ODD}:1`)
  await viewer.page.reload()
  expect(await viewer.page.locator('.summary').textContent())
    .toBe(`${ODD}:1 ⚠ incomplete: ranks 1-3,7 are missing⚠ abandoned by a rewind__proto__=${ODD}`)
  await viewer.go('#/artifacts/net:9')
  await viewer.page.getByText('Version net:9 was not found.').waitFor()
  expect(viewer.complaints).toEqual([])
})

it('saves what a run made and read, with links only to what is saved', async () => {
  const { page } = viewer
  const path = join(place.root, 'report.html')
  await rankzero('ui', 'latest', '--save', path)
  await page.goto(pathToFileURL(path).href)
  await page.getByRole('button', { name: 'artifacts' }).click()
  await follow('Outputs', 'net:1')
  await follow('Lineage', 'digits:1')
  await page.getByText('50 of 60 included in this report').waitFor()
  expect(await page.locator('h1 a').count()).toBe(0)
  expect(viewer.complaints).toEqual([pathToFileURL(path).href])
})
