import { describe, expect, it } from 'vitest'
import { launchFields } from '../../lib/cli/status/launches-text.ts'
import { launchRecordsOf } from '../../lib/query/status/launch-history.ts'
import { outlineOf } from '../../lib/reader/verdict.ts'
import { Kind } from '../../lib/record/index.ts'
import { changeText } from '../../lib/record/launch-history.ts'
import type { MadeBy } from '../../lib/record/provenance.ts'
import { EAGER, replayed, shown } from '../state/archive-kit.ts'
import type { Desk } from '../state/desk.ts'
import { newDesk, Trainer } from '../state/resume-desk.ts'

interface Plan {
  config?: object | ((rank: number) => object)
  made?: MadeBy
  ranks?: number
  exit?: number | null
  /** The status with which its job ends the run. */
  ends?: string
}

/** Launch N logs the steps from 100 × N, and an epoch N. */
function runOf(...plans: Plan[]): Desk {
  const desk = newDesk()
  for (const [at, { config, made, ranks = 2, exit = 0, ends }] of plans.entries()) {
    desk.now += 600_000
    const all = Array.from(
      { length: ranks },
      (_, rank) => new Trainer(rank, ranks, desk.now, { pid: desk.now + rank }),
    )
    for (const one of all.toReversed()) {
      one.say(Kind.open, { config: typeof config === 'function' ? config(one.origin.rank) : config })
      one.train(at, at, () => ({ accuracy: 1 })).train(100 * at, 100 * at + 9, () => ({ loss: 1 }))
      desk.join(one).take(one)
    }
    const agent = new Trainer(0, ranks, desk.now, { role: 'agent' })
    agent.say(Kind.facts, { provenance: [{ of: all.map(({ instance }) => instance), facts: made ?? {} }] })
    desk.join(agent).take(agent).end(agent)
    for (const one of all)
      desk.end(one, { departure: { exit, signal: null, cause: exit === null ? 'unknown' : 'pidfd' } })
    desk.drain()
    if (ends) desk.note('session', { state: 'ended', status: ends }).note('session', { state: 'live' })
  }
  return desk
}

const recordsOf = (...plans: Plan[]) => launchRecordsOf(runOf(...plans).state).map(({ record }) => record)

describe('the changes of a launch', () => {
  const clean = { commit: 'a'.repeat(40), changed: 0 }
  it.each<[string, Plan[], string[]]>([
    ['a value', [{ config: { lr: 0.1, n: 1 } }, { config: { n: 1, lr: 0.2 } }], ['lr: 0.1 → 0.2']],
    ['a type', [{ config: { lr: 1 } }, { config: { lr: '1' } }], ['lr: 1 → "1"']],
    [
      'nested values',
      [{ config: { o: { a: 1, b: 1 } } }, { config: { o: { a: 2 } } }],
      ['o.a: 1 → 2', 'o.b: 1 → (none)'],
    ],
    ['the order of keys', [{ config: { o: { a: 1, b: 1 } } }, { config: { o: { b: 1, a: 1 } } }], []],
    ['a new name', [{ config: {} }, { config: { lr: 1 } }], ['lr: (none) → 1']],
    ['an omitted config', [{ config: { lr: 1 } }, {}], []],
    ['after an omitted config', [{ config: { lr: 1 } }, {}, { config: { lr: 2 } }], ['lr: 1 → 2']],
    [
      'values by rank',
      [{ config: (rank) => ({ rank }) }, { config: (rank) => ({ rank }), ranks: 3 }],
      ['ranks: 2 → 3'],
    ],
    [
      'an unredacted secret',
      [{ config: { api_key: 'hunter2-a' } }, { config: { api_key: 'hunter2-b' } }],
      [],
    ],
    [
      'a commit',
      [{ made: clean }, { made: { ...clean, commit: 'b'.repeat(40) } }],
      ['commit: aaaaaaa → bbbbbbb'],
    ],
    [
      'a patch',
      [{ made: clean }, { made: { ...clean, changed: 1, patch: 'p' } }],
      ['uncommitted changes: added'],
    ],
    ['unknown code', [{ made: { ...clean, patch: 'p', command: 'a' } }, { made: {} }], []],
    [
      'who and how',
      [{ made: { user: 'a', command: 'x' } }, { made: { user: 'b', command: 'y' } }],
      ['command: x → y', 'user: a → b'],
    ],
  ])('%s', (_, plans, expected) => {
    const records = recordsOf(...plans)
    expect([records[0]?.changes, records.at(-1)?.changes.map(changeText)]).toEqual([[], expected])
  })
})

const PLANS: Plan[] = [
  { config: { lr: 1, n: 5 }, made: { user: 'a', command: 'train' }, exit: 1 },
  { config: { lr: 2 }, made: { user: 'b', command: 'train --resume' }, ends: 'preempted' },
  { made: { command: 'train' }, exit: null },
  {},
  { config: { lr: 3 }, ends: 'finished' },
]

it('keeps the config, first step and ending of each launch, and merges the config of the run', () => {
  const { state } = runOf(...PLANS)
  expect(
    launchRecordsOf(state).map(({ record: one }) => [one.config, one.firstStep, one.ending, one.user]),
  ).toEqual([
    [{ lr: 1, n: 5 }, 0, 'failed', 'a'],
    [{ lr: 2 }, 100, 'preempted', 'b'],
    [{}, 200, 'lost', null],
    [{}, 300, 'finished', null],
    [{ lr: 3 }, 400, 'finished', null],
  ])
  expect(shown(state)).toMatchObject({ user: 'a', params: [{ value: 3 }, { value: 5 }] })
})

it.each([
  [{ command: 'train 2' }, { command: 'train 2', launch: 'sh job 2' }],
  [{ directory: '/work' }, { command: 'sh job 2' }],
])("does not show an earlier launch's command as that of the ranks: %j", (made, expected) => {
  const { state } = runOf({ made: { command: 'train 1' } }, { made })
  const { command, launch } = state.runMetadata.provenance.view('sh job 2') ?? {}
  expect({ command, launch }).toEqual(expected)
})

it('has the same history after its launches were archived, and after a snapshot', () => {
  const { state, ledger } = runOf(...PLANS)
  const archived = replayed(ledger.list, EAGER, [ledger.list.length - 5])
  expect(archived.archives.all.length).toBeGreaterThan(1)
  expect(launchRecordsOf(archived)).toEqual(launchRecordsOf(state))
})

it('lists all changes in status, and gives charts those of the config and the code', () => {
  const status = { ...shown(runOf(...PLANS.slice(0, 3)).state), state: 'live' }
  expect(launchFields(status).map(([, line]) => line)).toEqual([
    'launch 2 from step 100',
    '  lr: 1 → 2',
    '  command: train → train --resume',
    '  user: a → b',
    'launch 3 from step 200',
    '  command: train --resume → train',
  ])
  expect(outlineOf(status as never, 0).restarts?.map(({ changed }) => changed)).toEqual([
    'lr: 1 → 2',
    undefined,
  ])
})
