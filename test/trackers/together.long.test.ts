/** Many trackers at once, of which some hang: neither training nor the others wait for them. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import type { BackendStatus } from '../../lib/record/run-status.ts'
import { FaultyProxy, type Fault } from '../backend/faulty-proxy.ts'
import { expectWhole, MlflowServer } from '../backend/mlflow-server.ts'
import * as wandb from '../backend/wandb-reader.ts'
import { Place, TRAINER, until } from '../scenario/harness.ts'

const WORKING = ['jsonl', 'tensorboard', 'wandb']

let server: MlflowServer
let place: Place
beforeAll(async () => {
  server = await MlflowServer.begin()
})
afterAll(() => server?.remove())
afterEach(() => place?.dispose())

function* always(fault: Fault): Generator<Fault> {
  for (;;) yield fault
}

it('those that work are whole while two hang, and sync brings the rest', async () => {
  const proxy = await new FaultyProxy(server.url, always('hang')).start()
  place = new Place({ RANKZERO_MLFLOW_URL: proxy.url, RANKZERO_OTLP_URL: proxy.url, WANDB_MODE: 'offline' })
  const backends = 'mlflow,otlp,jsonl,tensorboard,wandb'
  const args = ['run', '--backend', backends, '--project', 'hangs', '--nproc', '4', '--']
  const started = place.start([...args, process.execPath, TRAINER], { ...place.endless, T_RATE: '50' })
  const of = (name: string): BackendStatus | undefined =>
    place.picture()?.backends.find((one) => one.name === name)
  try {
    // Ranks go on, and what hangs takes nothing, while the others have all but the newest.
    await until('a backlog', 120_000, () => (of('mlflow')?.pending ?? 0) > 10_000)
    const [hung, ...others] = ['otlp', ...WORKING].map((name) => of(name)!.pending)
    expect(hung).toBeGreaterThan(5000)
    for (const pending of others) expect(pending).toBeLessThan(5000)
    place.stop()
    const done = await started.ended
    expect(done.code, done.stderr).toBe(0)
  } finally {
    proxy.close()
  }
  for (const name of WORKING) {
    expect(of(name), name).toMatchObject({ state: 'ended', pending: 0 })
  }
  const file = join(place.dir, place.runs()[0]!, 'rows.jsonl')
  expect(existsSync(file) && readFileSync(file, 'utf8').trim().split('\n').length).toBe(place.rows().length)
  wandb.expectWhole(place)
  // The collector is gone for good; MLflow is back, at the address that the run knows.
  const { port } = new URL(place.env['RANKZERO_MLFLOW_URL']!)
  const back = await new FaultyProxy(server.url, []).start(Number(port))
  try {
    const synced = await place.run(['sync'])
    expect(synced.stdout + synced.stderr).not.toMatch(/mlflow/)
  } finally {
    back.close()
  }
  expectWhole(server, place, 'hangs')
})
