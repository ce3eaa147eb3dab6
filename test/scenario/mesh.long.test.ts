/** Meshes and repeated values, from the clients to the readers. */
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import { envOf, PYTHON, script, VENV_PYTHON } from '../python/kit.ts'
import { CLI, Place } from './harness.ts'

const NODE_CLIENT = join(dirname(CLI), '../index.js')

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

async function run(nproc: number, program: string, file: string): Promise<string> {
  const env = { ...envOf(place), OMP_NUM_THREADS: '1', GLOO_SOCKET_IFNAME: 'lo' }
  const { code, stderr } = await place.run(['run', '--nproc', String(nproc), '--', program, file], env)
  expect(code, stderr).toBe(0)
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  return stderr
}

const PIPELINE = `
import rankzero
run = rankzero.init(mesh={"pp": 2, "dp": 2, "tp": 2})
pp, dp = run.rank // 4, run.rank // 2 % 2
run.define("tokens", reduce="sum", over="dp")
run.define("tokens", best="max")
run.define("first", reduce="rank0")
run.define("reward", merge="mean")
run.define("typo", reduce="sum", over="ep")
if pp == 1:
    run.log({"loss": 2 + dp, "first": 1}, step=0)
run.log({"padded": 2 + dp if pp == 1 else -1, "tokens": 1000, "memory": 30 if pp else 60}, step=0)
for reward in (1, 0, 0, 0):
    run.log({"reward": reward}, step=0)
`

it('a pipeline-parallel job has its loss, token count, mean reward and memory per stage', async () => {
  const stderr = await run(8, PYTHON, script(place, PIPELINE))
  expect(stderr).toMatch(/define\('typo'\): unknown mesh dimension 'ep'.* pp, dp, tp/)
  const expected = {
    loss: { value: 2.5, count: 4, expected: 4 },
    padded: { value: 0.75 },
    first: { value: null },
    tokens: { value: 2000, count: 8 },
    memory: { value: 45, min: 30, max: 60 },
    reward: { value: 0.25 },
  }
  const status = place.status()
  for (const rows of [place.rows(), status.metrics]) {
    expect(Object.fromEntries(rows.map((row) => [row.metric, row]))).toMatchObject(expected)
  }
  expect(status.members.find(({ rank }) => rank === 6)?.mesh).toEqual({ pp: 1, dp: 1, tp: 0 })

  const stages = [
    { pp: 0, value: 60, count: 4, expected: 4 },
    { pp: 1, value: 30, count: 4, expected: 4 },
  ]
  expect(place.rows('latest', '--metric', 'memory', '--by', 'pp')).toMatchObject(stages)
  expect([...read('latest', { dir: place.dir }).rows('memory', { by: 'pp' })]).toMatchObject(stages)
  const reader = 'import json, rankzero; print(json.dumps(list(rankzero.read().rows("memory", by="pp"))))'
  expect(JSON.parse((await place.run([PYTHON, '-c', reader], envOf(place))).stdout)).toMatchObject(stages)
  const unknown = await place.run(['export', '--by', 'ep'])
  expect([unknown.code, unknown.stdout]).toEqual([2, ''])
  expect(unknown.stderr).toMatch(/no mesh dimension 'ep'[^]*pp, dp, tp/)
})

it('the Node client takes a mesh, over and merge', async () => {
  const code = `
    import { init } from ${JSON.stringify(NODE_CLIENT)}
    const run = init({ mesh: { dp: 1, tp: 2 } })
    run.define('tokens', { reduce: 'sum', over: 'dp' })
    run.define('tokens', { merge: 'sum' })
    run.define('typo', { over: ['dp', 'ep'] })
    run.log({ tokens: 400 }, { step: 0 })
    run.log({ tokens: 600, loss: 1 }, { step: 0 })
    await run.end()`
  const stderr = await run(2, process.execPath, script(place, code, 'train.mjs'))
  expect(stderr).toMatch(/define\('typo'\): unknown mesh dimension 'ep'.* dp, tp/)
  expect(place.rows('latest', '--metric', 'tokens')).toMatchObject([{ value: 1000, sum: 2000 }])
})

const DEVICE_MESH = `
import torch.distributed as dist
from torch.distributed.device_mesh import DeviceMesh
import rankzero
dist.init_process_group("gloo")
mesh = DeviceMesh("cpu", [[0, 2], [1, 3]], mesh_dim_names=("dp", "tp"))
for wrong, message in [(mesh["dp"], "not a sub-mesh"), (DeviceMesh("cpu", [0, 1, 2, 3]), "mesh_dim_names")]:
    try:
        rankzero.init(mesh=wrong)
    except rankzero.RankzeroError as error:
        assert message in str(error), error
    else:
        raise SystemExit("init() accepted %s" % wrong)
run = rankzero.init(mesh=mesh)
run.define("tokens", reduce="max", over="dp")
run.log({"tokens": 100 * (1 + mesh.get_local_rank("dp"))}, step=0)
dist.barrier()
dist.destroy_process_group()
`

it('a permuted torch DeviceMesh gives each rank its own coordinates', async () => {
  await run(4, VENV_PYTHON, script(place, DEVICE_MESH))
  expect(place.rows()).toMatchObject([{ metric: 'tokens', value: 200 }])
  expect(place.rows('latest', '--by', 'dp')).toMatchObject([
    { dp: 0, min: 100, max: 100 },
    { dp: 1, min: 200, max: 200 },
  ])
  expect(place.status().members.find(({ rank }) => rank === 1)?.mesh).toEqual({ dp: 1, tp: 0 })
})
