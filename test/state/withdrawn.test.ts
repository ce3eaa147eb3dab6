/** A job that resumes a run, and fails before any rank has joined. */
import { expect, it } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import { outcomeOf } from '../../lib/state/outcome.ts'
import { shown } from './archive-kit.ts'
import { deliver, launchOf, newDesk, Trainer } from './resume-desk.ts'

it.each([
  ['no rank has joined', 0, 'finished', []],
  ['a rank of another node has joined', 1, 'failed', ['crash']],
])('if %s', (_, ranks, status, findings) => {
  const desk = deliver(newDesk(), launchOf(1, 10_000)).note('session', { state: 'ended', status: 'finished' })
  desk.now += 60_000
  const supervisor = new Trainer(-1, 1, desk.now, { role: 'supervisor' })
  for (const event of [
    { type: 'started' },
    { type: 'withdrawn', unlessJoined: true },
    { type: 'command-exit', exit: 1, signal: null },
  ])
    supervisor.say(Kind.event, event, ++desk.now)
  deliver(desk, [supervisor, ...launchOf(ranks, desk.now)])
  desk.note('finding', {
    id: 'crash:1',
    kind: 'crash',
    level: 'error',
    ranks: [],
    step: null,
    message: '',
    at: desk.now,
  })
  expect([outcomeOf(desk.state).status, shown(desk.state).findings?.map(({ kind }) => kind)]).toEqual([
    status,
    findings,
  ])
})
