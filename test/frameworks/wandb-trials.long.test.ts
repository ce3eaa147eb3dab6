/** The runs and the environment of a sweep's trials, and `wandb.restore()`. */
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { VENV_PYTHON } from '../python/kit.ts'
import { AGES, environment } from './environment.ts'
import { Scripts } from './kit.ts'

describe.each<[string, () => string | Promise<string>]>([
  ['the stand-in', () => VENV_PYTHON],
  ...AGES.map((age): [string, () => Promise<string>] => [
    age === 'newest' ? 'the real package' : 'the oldest package',
    () => environment('wandb-alone', age),
  ]),
])('%s', (_, python) => {
  let place: Scripts
  beforeEach(async () => {
    place = new Scripts(await python())
  })
  afterEach(() => place.dispose())

  async function run(args: string[], flags: string[] = []): Promise<string> {
    const command = [place.python, join(import.meta.dirname, 'wandb_trials.py'), ...args]
    const { stdout, stderr } = await place.supervised(['--take', 'wandb', ...flags], command)
    // Outside a sweep, the oldest wandb prints that warning at each later init(): its check is inverted.
    expect(stderr).not.toMatch(args[0] === 'restore' ? /Traceback/ : /Traceback|will be ignored/)
    return stdout
  }

  /** The shape and the losses of each run of the sweep. */
  function trials(): string[] {
    const swept = place
      .runs()
      .flatMap((id) => place.picture(id) ?? [])
      .filter(({ project }) => project === 'swept')
    expect(swept.map(({ status }) => status)).toEqual(swept.map(() => 'finished'))
    return swept
      .map(({ run: id, params }) => {
        const losses = place
          .rows(id)
          .filter(({ metric }) => metric === 'loss')
          .map(({ value }) => value)
        return [params.find(({ key }) => key === 'shape')?.value, ...losses].map(String).join(' ')
      })
      .sort()
  }

  it('continues the run of a trial once, in a subprocess', async () => {
    await run(['folds', 'open', 'subprocess'])
    expect(trials()).toEqual(['open 1 3', 'open 2', 'subprocess 1', 'subprocess 2'])
  })

  it('keeps a summary value from the next fold', async () => {
    await run(['folds', 'summary'])
    expect(trials()).toEqual(['summary', 'summary 1', 'summary 2'])
  })

  it('continues a run only if no rank has logged', async () => {
    await run(['folds', 'empty', 'logged', 'next'], ['--nproc', '2'])
    expect(trials()).toEqual(['empty 1', 'empty 2', 'logged 0', 'logged 1', 'logged 2', 'next 1', 'next 2'])
  })

  it('gives the next trial to an identical launch', async () => {
    expect(await run(['launches'])).toBe('aabb')
  })

  it('restores the last saved version of a file', async () => {
    expect(await run(['restore'])).toBe('1 None\n2\n1\nother\nNone\nother\n')
  })
})
