import { expect, it } from 'vitest'
import { Kind, type Origin } from '../../lib/record/index.ts'
import { drainFacts, endFacts, isNextJob } from '../../lib/state/session-facts.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

const sender = (id: string, more: Partial<Origin> = {}): Sender =>
  new Sender(originOf(id.repeat(32), 0, more))
const supervisor = (): Sender => sender('a', { role: 'supervisor', rank: -1, supervisors: 3 })

it('expects the supervisors of all nodes', () => {
  const one = supervisor()
  const { state } = new Desk().join(one).end(one)
  expect(drainFacts(state)).toMatchObject({ supervisors: 1, supervisorsExpected: 3 })
  expect(endFacts(state).supervisors).toBe(3)
})

it.each([
  ['started', false],
  ['command-exit', true],
])('after %s, a command is over: %s', (type, isOver) => {
  const one = supervisor().say(Kind.event, { type })
  expect(drainFacts(new Desk().join(one).take(one).end(one).state)?.commandsOver).toBe(isOver)
})

it('does not count a live rank as ended', () => {
  expect(endFacts(new Desk().join(sender('b')).state).members).toMatchObject([{ state: 'live' }])
})

it('takes a process of another launcher for the next job only after the run has ended', () => {
  const first = sender('b', { launch: 'first' })
  const next = sender('c', { launch: 'second' }).origin
  const desk = new Desk().join(first)
  expect(isNextJob(desk.state, next)).toBe(false)
  desk.end(first)
  expect(isNextJob(desk.state, next)).toBe(true)
  expect(isNextJob(desk.state, { ...next, launch: 'first' })).toBe(false)
})
