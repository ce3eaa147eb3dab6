/** Backend wandb, read by W&B's own code: each step once, whatever died, and brought by its own program. */
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { BackendStatus } from '../../lib/record/run-status.ts'
import { envOf } from '../python/kit.ts'
import { kill, Place, TRAINER, until } from '../scenario/harness.ts'
import { FakeWandb } from '../wandb/server.js'
import { expectWhole, readWandb, wandbDirOf } from './wandb-reader.ts'

let place: Place
beforeEach(() => {
  place = new Place({ WANDB_API_KEY: '', WANDB_MODE: 'offline' })
})
afterEach(() => {
  place.dispose()
})

const seen = (): BackendStatus => place.status().backends.find(({ name }) => name === 'wandb')!

it('has what W&B shows of a run: parameters, pictures, histograms, files, output', async () => {
  writeFileSync(join(place.root, 'train.py'), `
import rankzero
run = rankzero.init(config={"lr": 0.1, "net": {"depth": 3}}, tags=["first"], notes="a try", capture=True)
run.image("mask", [[0, 255], [255, 0]], step=5)
run.image("own", [[0, run.rank]], step=6)
run.histogram("weights", [1, 2, 2, 3], step=5)
run.asset(b"notes", name="notes/a b.txt")
run.asset(b"no folder", name="notes")
run.asset(b"too long", name="long" * 100)
run.asset({"uri": "s3://bucket/net.pt"})
run.other("dataset", "digits")
for step in [*range(8), 3]: run.log({"loss": step + run.rank, "odd": float("nan")}, step=step)
print("hello")
`)
  const args = ['--backend', 'wandb', '--nproc', '2', '--name', 'two ranks', '--', 'python3', 'train.py']
  const env = { ...envOf(place), WANDB_ENTITY: 'team', WANDB_PROJECT: 'facts' }
  const done = await place.run(['run', ...args], env)
  expect(done.code, done.stderr).toBe(0)
  const dir = wandbDirOf(place)
  const read = readWandb(dir)
  expect(read.run).toMatchObject({
    project: 'facts', entity: 'team', display_name: 'two ranks', notes: 'a try', tags: ['first'],
  })
  expect(read.config).toMatchObject({ lr: 0.1, net: { depth: 3 }, rankzero: { ranks: 2 } })
  expect(read.history.map(({ _step }) => _step)).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
  const image = read.history[5]!['mask'] as { path: string }
  expect(image).toMatchObject({ _type: 'image-file', format: 'png', width: 2, height: 2 })
  expect(read.history[6]!['own']).toMatchObject({
    _type: 'images/separated', count: 2, width: 2, height: 1, captions: ['rank 0', 'rank 1'],
  })
  expect(read.history[5]).toMatchObject({
    'loss': 5.5, 'loss/max': 6, 'odd': 'NaN', 'weights': { _type: 'histogram' },
  })
  expect(read.summary).toMatchObject({
    '_step': 7, 'loss': 7.5, 'dataset': 'digits', 'asset net.pt': 's3://bucket/net.pt',
  })
  expect(read.files).toEqual(expect.arrayContaining(['notes/a b.txt', image.path]))
  for (const path of read.files) expect(readFileSync(join(dir, 'files', path)).length).toBeGreaterThan(0)
  expect(read.output.filter((line) => line.includes('hello'))).toHaveLength(2)
  expect(read.exit).toBe(0)
  const assets = { pending: 0, rejected: 2 }
  expect(seen()).toMatchObject({ state: 'ended', pending: 0, assets, link: `wandb sync ${dir}` })
  expect(done.stderr).toContain(`not uploaded, because WANDB_MODE is offline; upload it with: wandb sync`)
  expect(done.stderr).toMatch(/backend wandb: rejected 2 assets \(notes, longlong/)
})

it('has each step once, though the head was killed and the run went on in a second life', async () => {
  const train = ['--backend', 'wandb', '--nproc', '2', '--', process.execPath, TRAINER]
  const started = place.start(['run', ...train], { ...place.endless, T_RATE: '50' })
  for (let round = 0; round < 2; round++) {
    const before = place.picture()?.metrics[0]?.step ?? 0
    await until('more rows', 120_000, () => (place.picture()?.metrics[0]?.step ?? 0) > before + 40)
    kill(await place.one('aggregator'))
  }
  place.stop()
  const done = await started.ended
  expect(done.code, done.stderr).toBe(0)
  expectWhole(place)
  const life = { T_STEPS: '400', T_LEAVE: 'exit3' }
  const resumed = await place.run(['run', '--resume', 'latest', ...train], life)
  expect(resumed.code, resumed.stderr).toBe(3)
  expect(expectWhole(place).exit).toBe(3)
})

it('drops the statistics of several ranks from steps that one rank logs again', async () => {
  const train = (ranks: string): string[] =>
    ['--backend', 'wandb', '--nproc', ranks, '--', process.execPath, TRAINER]
  expect((await place.run(['run', ...train('2')], { T_STEPS: '8' })).code).toBe(0)
  expect((await place.run(['run', '--resume', 'latest', ...train('1')], { T_STEPS: '4' })).code).toBe(0)
  // W&B keeps the steps that the second launch has abandoned.
  const { history } = readWandb(wandbDirOf(place))
  expect(history.map(({ _step }) => _step)).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
  const spread = history.map((line) => Object.keys(line).some((key) => key.endsWith('/min')))
  expect(spread).toEqual([false, false, false, false, true, true, true, true])
})

it('is brought by `wandb sync`, and by `rankzero sync` after that has failed', async () => {
  // A stand-in: it writes down how it was called, and ends as it is told.
  const program = join(place.root, 'wandb')
  writeFileSync(program, `#!/bin/sh
echo "$* $WANDB_API_KEY $WANDB_BASE_URL" >> ${place.root}/calls
[ -e ${place.root}/works ] || { echo "no such team, $WANDB_API_KEY"; exit 1; }
echo "View run at https://wandb.test/t/p/runs/1"
for file in "$2"/*.wandb; do : > "$file.synced"; done
`)
  chmodSync(program, 0o755)
  // It never gets a line, so each upload is left to `wandb sync`.
  const server = await FakeWandb.start()
  const env = { ...server.env, PATH: `${place.root}:${process.env['PATH']}`, RANKZERO_WANDB_UPLOAD: 'end' }
  const done = await place.run(['run', '--backend', 'wandb', '--', process.execPath, TRAINER], env)
  expect(done.code, done.stderr).toBe(0)
  expect(seen()).toMatchObject({ fault: 'wandb sync: no such team, the key', pending: 200 })
  writeFileSync(join(place.root, 'works'), '')
  const synced = await place.run(['sync'], env)
  expect(synced.code, synced.stderr + synced.stdout).toBe(0)
  expect(seen()).toMatchObject({ state: 'ended', pending: 0, link: 'https://wandb.test/t/p/runs/1' })
  const call = `sync ${wandbDirOf(place)} ${env.WANDB_API_KEY} ${env.WANDB_BASE_URL}`
  expect(readFileSync(join(place.root, 'calls'), 'utf8').trim().split('\n')).toEqual([call, call])
  // All is there: it is not brought again.
  expect((await place.run(['sync'], env)).code).toBe(0)
  const more = ['run', '--resume', 'latest', '--backend', 'wandb', '--', process.execPath, TRAINER]
  expect((await place.run(more, { ...env, T_STEPS: '110' })).code).toBe(0)
  expect(readFileSync(join(place.root, 'calls'), 'utf8')).toBe(`${call}\n`.repeat(3))
  server.close()
})
