/** Backend tensorboard at full size: each rank a run of its own, seen while it grows, whole at the end. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { freePort, Server } from '../backend/servers.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { kill, Place, sleep, TRAINER, until } from '../scenario/harness.ts'

const [RANKS, METRICS, STEPS] = [4, 20, 2000]

/** What torch.utils.tensorboard's users read it with. */
const READ = `
import json, sys
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
for path in sys.argv[1:]:
    events = EventAccumulator(path, size_guidance={"scalars": 0}).Reload()
    tags = events.Tags()["scalars"]
    print(json.dumps({tag: [[each.step, each.value] for each in events.Scalars(tag)] for tag in tags}))`

type Series = Record<string, [step: number, value: number][]>

let place: Place
let board: Server | null = null
beforeEach(() => {
  place = new Place()
})
afterEach(() => {
  board?.kill()
  place.dispose()
})

const home = (...folder: string[]): string => join(place.dir, place.runs()[0]!, 'tensorboard', ...folder)

function read(...paths: string[]): Series[] {
  const done = spawnSync(VENV_PYTHON, ['-c', READ, ...paths], { encoding: 'utf8', maxBuffer: 1 << 28 })
  if (done.status !== 0) throw new Error(done.stderr)
  return done.stdout.trimEnd().split('\n').map((line) => JSON.parse(line) as Series)
}

async function shown(run: string): Promise<number> {
  const query = new URLSearchParams({ run, tag: 'm00' }).toString()
  const answer = await fetch(`${board!.url}/data/plugin/scalars/scalars?${query}`).catch(() => null)
  return answer?.ok ? (await answer.json() as unknown[]).length : 0
}

it('has every value of every rank once, though the head was killed, and shows them meanwhile', async () => {
  const started = place.start(
    ['run', '--backend', 'tensorboard', '--rank-series', 'all', '--nproc', `${RANKS}`, '--',
      process.execPath, TRAINER], { T_METRICS: `${METRICS}`, T_STEPS: `${STEPS}`, T_RATE: '50' })
  await until('delivered rows', 120_000, () => place.picture()?.metrics.some(({ step }) => step > 50))
  const port = await freePort()
  board = await new Server(port, place.root, '/data/runs', [
    '-m', 'tensorboard.main', '--logdir', place.dir, '--host', '127.0.0.1', '--port', `${port}`,
    '--reload_interval', '1',
  ]).start()
  for (let round = 0; round < 3; round++) {
    const killed = await place.one('aggregator')
    kill(killed)
    await until('another head', 120_000, () => place.processes('aggregator').some((pid) => pid !== killed))
    const run = `${place.runs()[0]}/tensorboard/rank-3`
    const before = await shown(run)
    for (const late = Date.now() + 120_000; await shown(run) <= before; await sleep(300)) {
      expect(Date.now(), 'it does not grow there').toBeLessThan(late)
    }
  }
  const done = await started.ended
  expect(done.code, done.stderr).toBe(0)
  // What was left when the time of the exit was over.
  const synced = await place.run(['sync'])
  expect(synced.code, synced.stderr + synced.stdout).toBe(0)
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })

  const ranks = Array.from({ length: RANKS }, (_, rank) => rank)
  const [merged, ...own] = read(home(), ...ranks.map((rank) => home(`rank-${rank}`)))
  const wanted: Series = {}
  for (const { metric, step, value } of place.rows()) {
    (wanted[metric] ??= []).push([step, Math.fround(Number(value))])
  }
  expect(Object.keys(wanted)).toHaveLength(METRICS)
  for (const [metric, points] of Object.entries(wanted)) expect(merged![metric], metric).toEqual(points)
  const points: Series[] = ranks.map(() => ({}))
  for (const { metric, step, rank, value } of place.points()) {
    (points[rank]![metric] ??= []).push([step, Math.fround(Number(value))])
  }
  for (const rank of ranks) {
    expect(own[rank], `rank ${rank}`).toEqual(points[rank])
    expect(own[rank]!['m00']).toHaveLength(STEPS)
  }
})
