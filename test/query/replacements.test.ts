/** Which launches get the warning about replaced values, and when a job prints it. */
import { expect, it } from 'vitest'
import { ROW_WARNING_AFTER_MS } from '../../lib/aggregator/limits.ts'
import { rowWarningNotices } from '../../lib/aggregator/status/row-checks.ts'
import { replacementsOf } from '../../lib/query/status/replacements.ts'
import { Kind, type Origin } from '../../lib/record/index.ts'
import { EAGER, replayed, shown } from '../state/archive-kit.ts'
import type { Desk } from '../state/desk.ts'
import { deliver, newDesk, Trainer } from '../state/resume-desk.ts'

const ORIGINS: Record<string, Partial<Origin>> = {
  pool: { pool: true },
  child: { shared: true },
  eval: { jobRole: 'eval' },
  inherited: { inherited: { run: 'parent', step: 3, launch: 0 } },
}

/** `|` separates launches, `&` their ranks, and a comma their calls. A rank may begin with its kind. */
function play(history: string, desk = newDesk()): Desk {
  let saved = ''
  for (const launch of history.split(' | ')) {
    desk.now += 60_000
    const trainers = launch.split(' & ').map((line, rank, { length }) => {
      const calls = line.split(', ')
      const trainer = new Trainer(rank, length, desk.now, ORIGINS[calls[0]!])
      const restarted = calls[0] === 'old' ? undefined : calls[0] === 'restarted'
      const option = (name: string) => calls.find((call) => call.startsWith(`${name}=`))?.split('=')[1]
      const labels = { name: option('name'), config: { seed: option('seed') } }
      trainer.say(Kind.open, { source: option('source') ?? 'test', restarted, ...labels }, desk.now)
      for (const [name, steps] of calls.map((call) => call.split(' ') as [string, string?])) {
        const [from = 0, to = from] = steps?.split('-').map(Number) ?? []
        const values = Object.fromEntries(name.split('+').map((metric) => [metric, 1]))
        if (name === 'save') saved = trainer.save()
        else if (name === 'load') trainer.load(saved)
        else if (name === 'resume') trainer.resume(from)
        else if (steps !== undefined) trainer.train(from, to, () => values)
      }
      return trainer
    })
    desk.now += 1000
    deliver(desk, trainers).drain()
  }
  return desk
}

it.each([
  ['loss 0-2 | loss 0-3', '2 loss'],
  ['loss 10-20 | loss 10', '2 loss'],
  ['loss 1-3 | loss 0-3 | acc 0 | acc 1', '2 loss'],
  ['loss 0-2 & loss 0-2 | loss 0-2 & silent', '2 loss'],
  ['loss 0-2 | score 0 | acc+loss 0-2', '3 loss'],
  ['old, loss 0-2 | loss 0-2', '2 loss'],
  ['loss 0-2 | loss 0-2, save | restarted, loss 0-2 | load, loss 3', '2 loss'],
  ['loss 0-9, val 4 | loss 0-9, val 8', '2 loss'],
  ['loss 50-59, val 0-3 | loss 50-59, val 1', '2 loss'],
  ['a 0 | a 0 | a 0 | a 0 | a 0', '3 a,4 a,5 a'],
  ['name=a, loss 0-2 | restarted, name=b, loss 0-2', '2 loss'],
  ['seed=1, loss 0 & loss 0 | restarted, seed=2, loss 0 & restarted, loss 0', '2 loss'],
  [
    'seed=1, loss 0 | restarted, seed=1, loss 0 | restarted, seed=2, loss 0 | restarted, seed=2, loss 0',
    '3 loss',
  ],
  ['seed=1, loss 0-2 | restarted, seed=2, loss 3-4', undefined],
  ['name=a, loss 0-2 | restarted, source=torchelastic, name=b, loss 0-2', undefined],
  ['name=a, loss 0-2 | restarted, source=slurm-pmi2, name=b, loss 0-2', undefined],
  ['name=a, loss 0-2 | restarted, source=pals, name=b, loss 0-2', undefined],
  ['loss 0-2, loss 0-2', undefined],
  ['loss 0-2 | loss 1-4', undefined],
  ['loss 0-2 | loss 2-4 | loss 2-6', undefined],
  ['loss 0-9, val 10 | loss 8-12, val 10', undefined],
  ['score 20 | score 10, score 30', undefined],
  ['loss 0-2 | score 0', undefined],
  ['loss 0-2 | eval, loss 0-2', undefined],
  ['loss 0, save, loss 1-2 | loss 0-2 & load', undefined],
  ['loss 0-2 | loss 0-2 & resume 0', undefined],
  ['loss 0-2, save | loss 0-2 | load, loss 3', undefined],
  ['loss 0-2 | restarted, loss 0-2', undefined],
  ['loss 0-2 | loss 0-2 & restarted, loss 0-2', undefined],
  ['old, loss 0-2 | old, loss 0-2', undefined],
  ['inherited, loss 0-2 | loss 0-2', undefined],
  ['pool, loss 0-2 | pool, loss 0-2', undefined],
  ['pool, loss 0-2 | acc 0 | loss 0-2', undefined],
  ['loss 0-2 | child, loss 0-2', undefined],
  ['loss 0-2, torch/lr 0-2 | loss 3, torch/lr 0-2', undefined],
])('%s warns of: %s', (history, expected) => {
  const { state, ledger } = play(history)
  const { replacements } = shown(state)
  expect(replacements?.map(({ launch, metric }) => `${launch} ${metric}`).join()).toBe(expected)
  const restored = replayed(ledger.list, EAGER, [ledger.list.length])
  expect(shown(restored).replacements).toEqual(replacements)
})

it('counts the metrics of an archived launch without unpacking it', () => {
  const state = replayed(play('a+b 0, c 0 | a+b 0, c+d 0 | a 1 | a 2').ledger.list, EAGER)
  state.packArchives()
  expect(replacementsOf(state)).toEqual([
    { role: 'default', launch: 2, metric: 'a', metricCount: 3, metrics: ['a', 'b', 'c'] },
  ])
  expect(state.roster.list[1]!.details).toBeNull()
})

it('prints after slower ranks have had time to load a state, or at the end, and not in later jobs', () => {
  const desk = play('loss 0 | loss 0')
  const printedAfter = (...changes: object[]): string[] => {
    const part = rowWarningNotices(desk.state, 'R')
    for (const change of [{}, ...changes]) part.statusWritten!({ ...shown(desk.state), ...change })
    return part.notices!.map(({ line }) => line.split(' replaced')[0]!)
  }
  const updatedAt = ROW_WARNING_AFTER_MS
  expect(printedAfter({ updatedAt: updatedAt - 1 })).toEqual([])
  expect(printedAfter({ updatedAt: 1 }, { updatedAt })).toEqual(['launch 2'])
  expect(printedAfter({ updatedAt, replacements: undefined })).toEqual([])
  expect(printedAfter({ endedAt: 1 })).toEqual(['launch 2'])
  play('loss 0', desk.note('session', { state: 'ended' }).note('session', { state: 'live' }))
  expect(printedAfter({ endedAt: 1 })).toEqual(['launch 3'])
})
