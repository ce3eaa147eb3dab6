/** RankzeroLogger with LightningCLI, the profiler, the tuner and SIGTERM. */
import { resolve } from 'node:path'
import { expect, it } from 'vitest'
import { ofNewest, onEach, upTo } from './kit.ts'

const SCRIPT = resolve(import.meta.dirname, 'lightning_tools.py')

ofNewest('lightning', (scripts) => {
  it.each([
    ['lightning.pytorch', 'in one process', {}],
    ['pytorch_lightning', 'beside lightning', {}],
    ['pytorch_lightning', 'alone', { WITHOUT_LIGHTNING: '1' }],
  ])('%s %s', async (name, _, env) => {
    const place = scripts()
    await place.supervised([], [place.python, SCRIPT, name, '1'], env)
    const runs = place.runs().map((run) => place.status(run))
    expect(runs.map((run) => `${run.name} ${run.status}`).toSorted()).toEqual([
      'cli finished',
      'continued finished',
      'interrupted killed',
      'second finished',
      'tuned finished',
      'with csv finished',
      'with csv finished',
    ])
    expect(place.stepsOf('loss', 'cli')).toEqual(onEach(1, upTo(8)))
    expect(place.stepsOf('loss', 'tuned')).toEqual(onEach(1, upTo(4)))
  })

  it.each([
    ['ddp_spawn', false],
    ['ddp_fork', true],
  ])('SIGTERM under %s', async (strategy, isSupervised) => {
    const place = scripts()
    const command = [place.python, resolve(import.meta.dirname, 'lightning_sigterm.py'), strategy]
    await place.either(isSupervised, ['sh', '-c', '"$@"; test $? = 143', 'sh', ...command])
    expect(place.runs().map((run) => place.status(run).status)).toEqual(['killed'])
  })

  it('LightningCLI under DDP', async () => {
    const place = scripts()
    await place.supervised([], [place.python, SCRIPT, 'lightning.pytorch', '2'])
    expect(place.runs()).toHaveLength(1)
    expect(place.status()).toMatchObject({ name: 'cli', project: 'p', status: 'finished', ranks: 2 })
    expect(place.stepsOf('loss')).toEqual(onEach(2, upTo(8)))
  })
})
