/** Backend tensorboard, seen by a running TensorBoard: every step once, whatever died. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { envOf } from '../python/kit.ts'
import { kill, Place, sleep, TRAINER, until } from '../scenario/harness.ts'
import { freePort, Server } from './servers.ts'

let place: Place
let board: Server | null = null
beforeEach(() => {
  place = new Place()
})
afterEach(() => {
  board?.kill()
  place.dispose()
})

async function watch(): Promise<Server> {
  const port = await freePort()
  const argv = ['-m', 'tensorboard.main', '--logdir', place.dir, '--host', '127.0.0.1', '--port', `${port}`]
  // As it looks by default, but at once.
  board = new Server(port, place.root, '/data/runs', [...argv, '--reload_interval', '1'])
  return board.start()
}

const ask = async <T>(path: string): Promise<T> =>
  (await fetch(`${board!.url}/data/${path}`)).json() as Promise<T>

/** As TensorBoard shows it, once it has `count` points. */
async function series(tag: string, count: number): Promise<[step: number, value: number][]> {
  const run = `${place.runs()[0]}/tensorboard`
  const query = new URLSearchParams({ run, tag }).toString()
  for (const late = Date.now() + 120_000; ; await sleep(300)) {
    const points = await ask<[number, number, number][]>(`plugin/scalars/scalars?${query}`).catch(() => [])
    if (points.length >= count || Date.now() > late) return points.map(([, step, value]) => [step, value])
  }
}

it('grows in a running TensorBoard, and is whole though the head was killed', async () => {
  const started = place.start(
    ['run', '--backend', 'tensorboard', '--nproc', '2', '--', process.execPath, TRAINER],
    { ...place.endless, T_RATE: '50' })
  await until('delivered rows', 120_000, () =>
    place.runs().length > 0 && place.picture()?.metrics.some(({ step }) => step > 50))
  await watch()
  expect((await series('m00', 20)).length).toBeGreaterThanOrEqual(20)
  for (let round = 0; round < 3; round++) {
    const killed = await place.one('aggregator')
    kill(killed)
    await until('another head', 120_000, () => place.processes('aggregator').some((pid) => pid !== killed))
  }
  place.stop()
  const done = await started.ended
  expect(done.code, done.stderr).toBe(0)
  const rows = place.rows('latest', '--metric', 'm00')
  const seen = await series('m00', Math.min(rows.length, 1000))
  const known = new Map(rows.map(({ step, value }) => [step, Math.fround(Number(value))]))
  expect(seen.length).toBe(Math.min(rows.length, 1000))
  expect(new Set(seen.map(([step]) => step)).size).toBe(seen.length)
  for (const [step, value] of seen) expect(Math.fround(value), `${step}`).toBe(known.get(step))
})

it('shows parameters, and loses nothing when a script logs an earlier step late', async () => {
  writeFileSync(join(place.root, 'late.py'), `
import rankzero, time
run = rankzero.init(config={"lr": 0.1, "depth": 3})
run.histogram("weights", [1, 2, 2, 3], step=5)
run.image("mask", [[0, 255], [255, 0]], step=5)
run.text("**half** of it")
for step in [*range(50), 10, *range(50, 100)]: run.log({"loss": step}, step=step)
for step in (90, 95, 96): run.log({"seldom": step}, step=step)
time.sleep(3)                                        # Rows 90 and 95 are closed, and delivered.
for step in (20, 99): run.log({"seldom": step}, step=step)
`)
  const done = await place.run(['run', '--backend', 'tensorboard', '--', 'python3', 'late.py'], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  await watch()
  const all = Array.from({ length: 100 }, (_, step) => step)
  expect((await series('loss', 100)).map(([step]) => step)).toEqual(all)
  const seldom = (await series('seldom', 4)).map(([step]) => step)
  expect(seldom.filter((step) => step !== 20)).toEqual([90, 95, 96, 99])
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  const run = place.runs()[0]
  for (const [what, tag] of [['histograms', 'weights'], ['images', 'mask']] as const) {
    const tags = await ask(`plugin/${what}/tags`)
    expect(tags).toMatchObject({ [`${run}/tensorboard/${what}`]: { [tag]: {} } })
  }
  const texts = new URLSearchParams({ run: `${run}/tensorboard/texts`, tag: 'texts' }).toString()
  const [text] = await ask<{ text: string }[]>(`plugin/text/text?${texts}`)
  expect(text!.text).toContain('<code>0: **half** of it')
  const answer = await fetch(`${board!.url}/data/plugin/hparams/experiment`, {
    method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}',
  })
  const { hparamInfos } = await answer.json() as { hparamInfos: { name: string }[] }
  expect(hparamInfos.map(({ name }) => name).sort()).toEqual(['depth', 'lr'])
})
