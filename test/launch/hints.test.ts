/** Mistakes that get one line with their cause and remedy, and similar commands that get none. */
import { afterEach, expect, it, vi } from 'vitest'
import { earlierRuns } from '../../lib/cli/attach/find.ts'
import { emptyRunHint, nprocHint } from '../../lib/launch/core-command.ts'
import { ReusedKey, watchKey } from '../../lib/launch/selection/reused-key.ts'
import { scratch } from '../journal/helpers.ts'
import { idOf, writeRun } from '../reader/ended-runs.ts'

afterEach(() => void vi.restoreAllMocks())

it.each([
  ['torchrun --nproc-per-node 2 train.py', 2, 'torchrun'],
  ['python -m torch.distributed.run train.py', 2, 'torchrun'],
  ['nice /usr/bin/mpirun -n 2 python train.py', 4, 'mpirun'],
  ['srun python train.py', 2, 'srun'],
  ['torchrun --nproc-per-node 2 train.py', 1, null],
  ['torchrun --nproc-per-node 2 train.py', null, null],
  ['python train.py --launcher torchrun', 2, null],
])('%s with --nproc %s names the launcher %s', (command, nproc, name) => {
  const hint = nprocHint(command.split(' '), nproc, {})
  expect(hint).toEqual(name && expect.stringMatching(`starts ${name} ${nproc} times.*Remove --nproc`))
})

it.each([
  ['rankzero://', true],
  ['https://user:secret@tracker', false],
  [undefined, false],
])('an empty run with the MLflow URI %s blames the script: %s', (uri, isBlamed) => {
  const hint = emptyRunHint({ MLFLOW_TRACKING_URI: uri })
  expect([hint.includes('set_tracking_uri'), hint.includes('--take')]).toEqual([isBlamed, !isBlamed])
  expect(hint).not.toContain('://')
})

it.each([
  ['k', 'p', [idOf(2)]],
  ['k', 'other', []],
  ['new', 'p', []],
])('a new run with the key %s in project %s names the earlier runs %j', async (key, project, named) => {
  const parent = scratch()
  for (const n of [1, 2]) writeRun(parent, n, [], { key: 'k' })
  const dir = writeRun(parent, 3, [], { key, project })
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const reused = new ReusedKey(['echo', JSON.stringify(earlierRuns(parent, key, idOf(3)))], dir)
  await reused.look()
  expect(write).not.toHaveBeenCalled()
  await Promise.all([reused.report({ project }), reused.report({ project })])
  expect(write.mock.calls.flat()).toEqual(named.map((run) => expect.stringMatching(`${run}.*--resume allow`)))
})

it.each([
  [{ attach: { resume: 'allow' } }, {}, false],
  [{ key: null }, {}, false],
  [{}, { guest: true }, false],
  [{}, {}, true],
])('no earlier run is looked for with %j, %j, resumed: %s', (options, more, isResumed) => {
  const run = { run: idOf(1), dir: '/r', meeting: '', pid: null, guest: false, head: null, ...more }
  expect(watchKey({ cli: ['true'], dir: '/', key: 'k', ...options }, run, isResumed)).toBeNull()
})
