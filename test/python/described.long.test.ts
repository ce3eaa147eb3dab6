/** What init() says of a run for people: tags, group, notes, and which value of a metric is the best. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { Place, type Ended } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'

const NOTES = 'warm-up of <b>100</b> steps\nas in the paper'

/** Ranks that say different things; the ledger is done before the exit. */
const TRAINER = `
import json, rankzero
from rankzero import Run
run = rankzero.init("digits", tags=["warm", "rank %s" % __import__("os").environ["RANKZERO_RANK"]],
                    group="said by code", notes=${JSON.stringify(NOTES)})
assert isinstance(run, Run) and rankzero.run is run
run.define("acc", best="max")
run.define("loss", reduce="max", best="min")
for step, acc in enumerate([0.2, 0.9, 0.4]):
    rankzero.log({"acc": acc + run.rank / 10, "loss": 1 - acc, "plain": 1}, step=step)
if run.rank == 0: print(json.dumps([run.id, run.dir, run.summary.best]))
rankzero.end()
assert rankzero.run is None
`

let place: Place
let done: Ended

beforeAll(async () => {
  place = new Place()
  const command = ['run', '--nproc', '2', '--group', 'sweep-3', '--tags', 'typed', '--']
  done = await place.run([...command, PYTHON, script(place, TRAINER)], envOf(place))
  expect(done.code, done.stderr).toBe(0)
}, 120_000)
afterAll(() => place.dispose())

const TAGS = ['rank 0', 'rank 1', 'typed', 'warm']
const DESCRIBED = { group: 'sweep-3', notes: NOTES, tags: expect.arrayContaining(TAGS) }

it('is in status, as JSON and for people', async () => {
  expect(place.status()).toMatchObject(DESCRIBED)
  const { stdout } = await place.run(['status'])
  expect(stdout).toMatch(/^group +sweep-3$/m)
  expect(stdout).toMatch(/^notes +warm-up of <b>100<\/b> steps as in the paper$/m)
  expect(done.stderr).toContain("group is 'sweep-3' from RANKZERO_GROUP, not 'said by code' from init()")
})

it('is in the list of runs, where a run has a group', async () => {
  expect(place.json(['runs', '--json'])).toMatchObject(DESCRIBED)
  const list = await place.run(['runs'])
  expect(list.stdout).toMatch(/^run +state +name +group +time/)
  expect(list.stdout).toMatch(/ digits +sweep-3 /)
})

it('is what Python reads, with markup of users as text', async () => {
  const ask = script(place, `
import json, rankzero
run, runs = rankzero.read(), rankzero.runs()
print(json.dumps([run.group, run.notes, sorted(run.tags), run._repr_html_(), runs._repr_html_()]))`)
  const { stdout, stderr } = await place.run([PYTHON, ask], envOf(place))
  expect(stderr).toBe('')
  const [group, notes, tags, html, list] = JSON.parse(stdout) as string[]
  expect([group, notes, tags]).toEqual(['sweep-3', NOTES, TAGS])
  expect(html).toMatch(/^<table><tr><th[^>]*>run<.*<th[^>]*>acc<\/th><td[^>]*>0\.45<\/td>/)
  expect(list).toMatch(/<td[^>]*>sweep-3<\/td>/)
})

it('the best row over ranks, of metrics that have one', async () => {
  const best = Object.fromEntries(place.status().metrics.map((one) => [one.metric, one.best]))
  const rows = place.rows().filter(({ metric, step }) => metric !== 'plain' && step === 1)
  const valueOf = (metric: string) => rows.find((row) => row.metric === metric)!.value
  expect(best).toEqual({
    acc: { step: 1, value: valueOf('acc') }, loss: { step: 1, value: valueOf('loss') }, plain: undefined,
  })
  expect((await place.run(['runs'])).stdout).toContain('acc 0.45 (best 0.95)')
})

it('a script knows its run id and directory', () => {
  const [id] = place.runs()
  const said = JSON.parse(done.stdout.replace('rank 0: ', '')) as unknown
  expect(said).toEqual([id, `${place.dir}/${id}`, { acc: 0.9, loss: 1 - 0.9 }])
})

it('… also without `rankzero run`, as soon as its agent has found the run', async () => {
  const alone = new Place()
  onTestFinished(() => alone.dispose())
  const { stdout, stderr } = await alone.run([PYTHON, script(alone, `
import os, rankzero
run = rankzero.init(config={"lr": 1})
while run.id is None: pass
print(run.dir, flush=True)
if os.fork() == 0:
    print(rankzero.run.dir, run.dir == rankzero.run.dir, rankzero.run.config.lr, flush=True)
    os._exit(0)
os.wait()
run.end()
print(run.dir)`)], envOf(alone))
  expect(stderr).toBe('')
  const dir = `${alone.dir}/${alone.runs()[0]}`
  expect(stdout).toBe(`${dir}\n${dir} True 1\n${dir}\n`)
}, 120_000)

it('a run that ends at once has an ID, a directory and charts in a notebook', async () => {
  const alone = new Place()
  onTestFinished(() => alone.dispose())
  const { stdout, stderr } = await alone.run([PYTHON, script(alone, `
import base64, gzip, html, json, re, rankzero
run = rankzero.init()
run.log({"loss": 0.25}, step=3)
run.end()
page = html.unescape(run._repr_html_())
series = gzip.decompress(base64.b64decode(re.search('id="saved-series">([^<]*)', page).group(1)))
facts = json.loads(gzip.decompress(base64.b64decode(re.search('id="saved-facts">([^<]*)', page).group(1))))
state = facts["runs"]["runs"][0]["state"]
print(run.id, run.dir, b'"metric":"loss","length":1' in series, state)`)], envOf(alone))
  expect(stderr).toBe('')
  const [id] = alone.runs()
  expect(stdout).toBe(`${id} ${alone.dir}/${id} True ended\n`)
}, 120_000)
