/** Live delivery with real processes, from the installed package. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { kill, random, SEED, until } from '../scenario/harness.ts'
import { FakeWandb } from './server.js'

const TRAINER = `
import os, sys, time, rankzero
run = rankzero.init(project="digits", capture=True)
step = int(sys.argv[1])
while step < int(sys.argv[2]) or not os.path.exists("stop"):
    run.log({"loss": step + run.rank}, step=step)
    if step % 10 == 0:
        run.histogram("weights", [step, run.rank], step=step)
        run.image("sample", [[step % 256, run.rank]], step=step)
    step += 1
    time.sleep(0.1)
print("done")
`

let server: FakeWandb
let place: WheelPlace
beforeEach(async () => {
  server = await FakeWandb.start()
  place = new WheelPlace({ ...server.env, NO_PROXY: '*', no_proxy: '*' })
})
afterEach(() => {
  server.close()
  place.dispose()
})

it('shows a job while it trains, and has each step once after a kill and a resume', async () => {
  const next = random(SEED)
  const faults = [{ status: 0, isStored: true }, { status: 429, retryAfter: 1 }, { status: 503 }]
  server.fault = () => (next() < 0.15 ? faults[Math.floor(next() * faults.length)] : null)
  const train = ['--backend', 'wandb', '--nproc', '2', '--', PYTHON, script(place, TRAINER)]
  const started = place.start(['run', ...train, '0', '0'], envOf(place))
  const sent = (): number => server.runs[0]?.history.length ?? 0
  await until('the first steps', 120_000, () => sent() > 10)
  expect([server.run.project, server.run.states]).toEqual(['digits', ['running']])
  expect(server.run.history[10]).toMatchObject({ weights: { _type: 'histogram' }, sample: { count: 2 } })
  kill(await place.one('aggregator'))
  const before = sent()
  await until('steps from the next aggregator', 120_000, () => sent() > before + 10)
  place.stop()
  expect((await started.ended).code).toBe(0)
  server.fault = () => null
  const from = Math.max(...place.rows().map(({ step }) => step)) + 1
  // The run keeps its mode, whatever the setting says now.
  const env = { ...envOf(place), RANKZERO_WANDB_UPLOAD: 'end' }
  const resumed = await place.run(['run', '--resume', 'latest', ...train, `${from}`, `${from + 5}`], env)
  expect([resumed.code, (await place.run(['sync'])).code], resumed.stderr).toEqual([0, 0])

  const { history, violations, states, events, console, facts } = server.run
  const note = `RANKZERO_TEST_SEED=${SEED}`
  expect(
    history.map(({ _step, loss }) => [_step, loss]),
    note,
  ).toEqual(place.rows().map((row) => [row.step, row.value]))
  expect(history.filter((line) => 'weights' in line && 'sample' in line)).toHaveLength(
    Math.ceil((from + 5) / 10),
  )
  expect([violations, states.at(-1), facts['program']], note).toEqual([[], 'finished', train.at(-1)])
  expect(console.filter((line) => /^\d{4}-\S+ rank \d: done$/.test(line))).toHaveLength(4)
  expect(Object.keys(events[0] ?? {})).toContainEqual(expect.stringMatching(/^system\.memory_percent/))
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  expect(place.status().backends[1]?.link).toBe(`${server.url}/team/digits/runs/${server.run.name}`)
})

const STOPPABLE = `
import time, rankzero
run = rankzero.init()
step = 0
while not run.should_stop():
    run.log({"loss": step}, step=step)
    step += 1
    time.sleep(0.1)
run.asset(b"weights", name="last.pt")
`

it('stops at the Stop button, and uploads its last file after the exit', async () => {
  let release = (): void => {}
  const held = new Promise<void>((resolve) => (release = resolve))
  server.delay = ({ path }) => (path.endsWith('last.pt') ? held : undefined)
  const train = ['--backend', 'wandb', '--', PYTHON, script(place, STOPPABLE)]
  const started = place.start(['run', ...train], envOf(place))
  await until('the first steps', 120_000, () => (server.runs[0]?.history.length ?? 0) > 0)
  server.run.stopped = true
  const { code, stderr } = await started.ended
  expect(code, stderr).toBe(0)
  expect(stderr).toContain('stopped on request')
  await until('the end of the run', 60_000, () => place.status().state === 'ended')
  release()
  await until('the last file', 60_000, () => server.run.announced.has('last.pt'))
  expect([(await place.run(['sync'])).code, server.run.states]).toEqual([0, ['running', 'killed']])
})
