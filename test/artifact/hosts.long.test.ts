/** Versions of ranks on hosts that share no directory. */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'
import { TwoHosts } from '../scenario/two-hosts.ts'
import { storedIn, versionsOf } from './versions.ts'

let two: TwoHosts
afterEach(() => two?.dispose())

const TRAINER = `
import os, rankzero
run = rankzero.init()
run.log({"loss": 1}, step=1)
name = "part-%d" % run.rank
os.chdir(os.environ["T_ROOT"])
os.mkdir(name)
open(name + "/" + name, "w").write("weights of %d" % run.rank)
run.artifact("ckpt", name, step=1, sharded=True)
`

it('files stay on their host, count as pending, and complete the version when they are copied', async () => {
  two = await TwoHosts.make({ shared: false, metrics: 0, steps: 0, rate: 0 })
  const { place, net } = two
  const train = script(place, TRAINER)
  const ranks = [0, 1].map((i) => net.start(i, [PYTHON, train], {
    ...envOf(place), ...two.envOf(i), RANK: `${i}`, WORLD_SIZE: '2', LOCAL_RANK: '0', LOCAL_WORLD_SIZE: '1',
    MASTER_ADDR: net.name(0), MASTER_PORT: '29511',
    T_ROOT: place.root,
  }))
  expect(await Promise.all(ranks.map(({ ended }) => ended))).toMatchObject([
    { code: 0, stderr: expect.stringMatching(/ckpt:1 .* is incomplete.* stored on h1/) },
    { code: 0, stderr: expect.stringMatching(/^rankzero: rank 1: artifact ckpt stays on this node: .*\n$/) },
  ])
  await until('the end of the run', 60_000, () => place.picture()?.state === 'ended')
  expect(versionsOf(place)).toMatchObject([{ state: 'incomplete', missing: [1], files: 1 }])
  expect(place.picture()!.artifacts!.pending).toEqual([{ name: 'ckpt', step: 1, rank: 1, host: 'h1' }])
  const early = await place.run(['sync'])
  expect([early.code, early.stdout])
    .toEqual([4, expect.stringMatching(/files of rank 1 are still only on h1/)])
  cpSync(join(two.dirOf(1), '.assets'), join(place.dir, '.assets'), {
    recursive: true, filter: (path) => !/registry|index|oci|blobs/.test(path),
  })
  expect((await place.run(['sync'])).code).toBe(0)
  expect(versionsOf(place)).toMatchObject([{ version: 1, state: 'complete', files: 2 }])
  expect(Object.keys(storedIn(place, 'ckpt:1'))).toEqual(['part-0', 'part-1'])
})
