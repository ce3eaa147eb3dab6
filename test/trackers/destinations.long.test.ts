/** A script's choices under `rankzero run`, whose aggregator starts before the script. */
import { expect, it, onTestFinished } from 'vitest'
import { cometKey } from '../../lib/record/comet-key.ts'
import { cometPlace } from '../comet/kit.ts'
import { spawnStandIn } from '../comet/process.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { PYTHON, script } from '../python/kit.ts'
import { FakeWandb } from '../wandb/server.js'

const COMET = `import sys, time, comet_ml
time.sleep(2)
e = comet_ml.start(
    workspace=sys.argv[1], project="p", experiment_key=sys.argv[2] or None,
    experiment_config=comet_ml.ExperimentConfig(log_env_details=False, parse_args=False, log_code=False),
)
e.log_metric("loss", 1)
print(e.url)
`

it("obeys the script's workspace and switches, and lets sync correct a refused workspace", async () => {
  const server = await spawnStandIn({ knobs: { workspaces: ['ws', 'team'] } })
  const place = cometPlace(server.url, { RANKZERO_SYSTEM_METRICS: 'yes' }, WheelPlace)
  onTestFinished(async () => {
    place.dispose()
    await server.close()
  })
  const path = script(place, COMET)
  const job = (flags: string[], workspace: string, key = '') =>
    place.run(['run', '--take', 'comet', '--backend', 'comet', ...flags, '--', PYTHON, path, workspace, key])

  const first = await job(['--key', 'baseline'], 'team')
  const key = cometKey(place.status().run)
  expect(first.stdout, first.stderr).toBe(`${server.url}/team/p/${key}\n`)
  const view = await server.desk.experiment(key)
  expect(view).toMatchObject({ workspace: 'team', state: 'ended' })
  expect(JSON.stringify(view)).not.toContain(path)
  expect(Object.keys(await server.desk.series(key)).sort()).toEqual(['loss', 'process duration'])

  const refused = await job(['--key', 'baseline', '--exit-timeout', '3'], 'typo')
  expect(refused.stderr).toContain("workspace 'typo'")
  const synced = await place.run(['sync'], { COMET_WORKSPACE: 'team' })
  expect(synced.code, synced.stdout + synced.stderr).toBe(0)

  // A newer run has its run key by now.
  const resumed = await job([], 'ws', key)
  expect(resumed.stdout, resumed.stderr).toBe(first.stdout)
  expect(place.runs().map((run) => place.rows(run).length)).toEqual([2, 1])
  expect(await server.desk.experiments()).toMatchObject([{ key, workspace: 'team' }, { workspace: 'team' }])
}, 180_000)

it("names the script's entity when W&B refuses it, and lets sync correct it", async () => {
  const server = await FakeWandb.start()
  const place = new WheelPlace({ ...server.env, WANDB_ENTITY: 'me', NO_PROXY: '*', no_proxy: '*' })
  onTestFinished(() => {
    server.close()
    place.dispose()
  })
  const asked = new Set<unknown>()
  server.fault = ({ operation, body }) => {
    if (operation !== 'UpsertBucket') return null
    asked.add(body.variables.entity)
    return body.variables.entity === 'team' ? null : { status: 403 }
  }
  const path = script(
    place,
    'import time, wandb\ntime.sleep(2)\nwandb.init(entity="typo").log({"loss": 1})\n',
  )
  const flags = ['--take', 'wandb', '--backend', 'wandb', '--backend', 'jsonl', '--key', 'baseline']
  expect((await place.run(['run', ...flags, '--', PYTHON, path])).stderr).toContain("entity 'typo'")
  expect((await place.run(['sync'])).code).toBe(4)
  const synced = await place.run(['sync'], { WANDB_ENTITY: 'team' })
  expect(synced.code, synced.stdout + synced.stderr).toBe(0)
  expect([[...asked], server.run.history.length]).toEqual([['typo', 'team'], 1])
}, 180_000)
