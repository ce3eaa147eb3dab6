/** What wandb's settings withhold. The expectations are those of the records that wandb 0.33 writes. */
import { expect, it } from 'vitest'
import { OptOuts, optOutsOf } from '../../lib/backend/wandb/core-opt-outs.ts'
import { settingIn } from '../../lib/backend/wandb/stored.ts'
import { mergeChoices } from '../../lib/record/destination.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { scratch } from '../journal/helpers.ts'

function optOutsIn(variables: NodeJS.ProcessEnv): OptOuts {
  const env = { HOME: scratch('disk'), WANDB_DIR: scratch('disk'), ...variables }
  return new OptOuts(() => optOutsOf((name) => settingIn(name, env)))
}

const STATUS = {
  host: 'gpu7',
  provenance: { commit: 'c0ffee', command: 'train.py', packages: { torch: '2' }, gpus: { H200: 1 } },
} as Partial<RunStatus> as RunStatus
const SAMPLE = { n: 1, host: 'gpu7', time: 0, step: 0, values: [['sys/cpu', 1]] } as const
const TEXT = { n: 1, time: 0, rank: 0, world: 1, stream: 'stdout', line: 'printed' } as const
const WORDS = ['gpu7', 'c0ffee', 'train.py', 'torch', 'H200', 'sys/cpu', 'printed']

it.each<[NodeJS.ProcessEnv, string[]]>([
  [{}, []],
  [{ WANDB_DISABLE_GIT: 'false', WANDB_CONSOLE: 'wrap', WANDB_X_SAVE_REQUIREMENTS: 'True' }, []],
  [{ WANDB_DISABLE_GIT: 'True' }, ['c0ffee']],
  [{ WANDB__DISABLE_META: '1' }, ['train.py', 'H200']],
  [{ WANDB_X_DISABLE_STATS: 'yes' }, ['H200', 'sys/cpu']],
  [{ WANDB_X_DISABLE_MACHINE_INFO: 'true' }, ['c0ffee', 'train.py', 'H200', 'sys/cpu']],
  [{ WANDB_X_SAVE_REQUIREMENTS: 'false' }, ['torch']],
  [{ WANDB_IGNORE_GLOBS: '*.patch,*.txt' }, ['torch']],
  [{ WANDB_CONSOLE: 'off' }, ['printed']],
  [{ WANDB_HOST: 'cluster' }, ['gpu7']],
])('%j withholds %j', (variables, withheld) => {
  const optOuts = optOutsIn(variables)
  const sent = JSON.stringify([optOuts.status(STATUS), optOuts.sample(SAMPLE), optOuts.text(TEXT)])
  expect(WORDS.filter((word) => !sent.includes(word))).toEqual(withheld)
})

it.each([
  ['*.csv', 'a.csv', true],
  ['*.csv', '.hidden.csv', true],
  ['*.csv', 'data/a.csv', false],
  ['*.csv', 'a_csv', false],
  ['data/*', 'data/a.csv', true],
  ['ckpt-?.[a-p]t', 'ckpt-1.pt', true],
  ['[^a]', 'a', false],
  [String.raw`a\*`, 'a*', true],
  ['[z-a]', 'a', false],
])('the glob %s and %s: %s', (glob, path, isIgnored) => {
  expect(optOutsIn({ WANDB_IGNORE_GLOBS: glob }).ignores(path)).toBe(isIgnored)
})

it('a later job withholds what an earlier one did', () => {
  expect(mergeChoices({ wandbOff: ['disable_git'] }, { wandbOff: ['console'] })).toEqual({
    wandbOff: ['console', 'disable_git'],
  })
})
