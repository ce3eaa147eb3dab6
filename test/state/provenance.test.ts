import { expect, test } from 'vitest'
import { provenanceFields } from '../../lib/cli/status/provenance-text.ts'
import { Kind } from '../../lib/record/index.ts'
import type { Told } from '../../lib/record/provenance.ts'
import { Desk, newState } from './desk.ts'
import { originOf, Sender } from './sender.ts'

const RANKS = 1000
const PER_NODE = 8
const idOf = (rank: number, life = 0): string => `${life * RANKS + rank}`.padStart(32, '0')
const nodeOf = (rank: number): string => `n${Math.floor(rank / PER_NODE)}`
const packages = Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`package-${i}`, '1.0.0']))
const usual = { commit: 'a'.repeat(40), branch: 'main', changed: 0, packages, python: '3.11.7' }

function tell(desk: Desk, told: Told, node = 'n0', id = `a${node}`): void {
  const agent = new Sender(originOf(id.padStart(32, '0'), 0, { role: 'agent', node }))
  desk.join(agent.say(Kind.facts, { provenance: told })).take(agent)
}

function job(ranks = 2 * PER_NODE): Desk {
  const desk = new Desk()
  for (let rank = 0; rank < ranks; rank++) {
    desk.join(new Sender(originOf(idOf(rank), rank, { worldSize: ranks, node: nodeOf(rank) })))
  }
  for (let at = 0; at < ranks; at += PER_NODE) {
    const of = Array.from({ length: PER_NODE }, (_, i) => idOf(at + i))
    tell(desk, [{ of, facts: usual }], nodeOf(at))
  }
  return desk
}

const viewOf = (desk: Desk): ReturnType<typeof desk.state.runMetadata.provenance.view> =>
  desk.state.runMetadata.provenance.view(undefined)

test('a thousand equal ranks have one copy, and one line', () => {
  const desk = job(RANKS)
  expect(viewOf(desk)).toEqual(usual)
  expect(provenanceFields(viewOf(desk)!)).toEqual([['code', 'aaaaaaa on main, unchanged']])
  expect(desk.state.books()).toHaveLength(RANKS)
})

test('ranks that differ are named with what they have, live and on replay', () => {
  const desk = job()
  const old = { ...packages, 'package-7': '0.9.0', 'extra': '1' }
  delete (old as Record<string, string>)['package-8']
  tell(desk, [
    { of: [idOf(3)], facts: { commit: 'b'.repeat(40) } },
    { of: [idOf(8), idOf(9)], facts: { packages: old } },
  ], 'n0', 'b')
  const differs = [
    { fact: 'commit', ranks: '3', value: 'b'.repeat(40) },
    { fact: 'packages', ranks: '8-9', value: { 'extra': '1', 'package-7': '0.9.0', 'package-8': null } },
  ]
  expect(viewOf(desk)).toEqual({ ...usual, differs })
  const replayed = newState()
  for (const entry of desk.ledger.entries()) replayed.apply(entry)
  expect(replayed.runMetadata.provenance.view(undefined)).toEqual(viewOf(desk))
  expect(provenanceFields(viewOf(desk)!)[0]![1]).toBe('aaaaaaa on main, unchanged; '
    + 'rank 3 has a different commit: bbbbbbb; '
    + 'ranks 8-9 have different packages: extra 1, package-7 0.9.0, package-8 mis…')
})

test('the newest life of a rank speaks for it', () => {
  const desk = job()
  tell(desk, [{ of: [idOf(3)], facts: { commit: 'b'.repeat(40) } }], 'n0', 'b')
  const again = new Sender(originOf(idOf(3, 1), 3, { worldSize: RANKS, startedAt: 5000 }))
  desk.join(again)
  tell(desk, [{ of: [again.instance], facts: usual }], 'n0', 'c')
  expect(viewOf(desk)).toEqual(usual)
})

test('what no agent of ours writes is left alone', () => {
  const desk = job()
  const odd = [null, 7, { of: 1 }, { of: ['x', null], facts: usual }, { of: [idOf(1)] }]
  for (const [i, told] of [null, 7, odd].entries()) tell(desk, told as never, 'n0', `c${i}`)
  expect(viewOf(desk)).toEqual(usual)
})

test('the launcher is named where it is another command', () => {
  const desk = job()
  const { provenance } = desk.state.runMetadata
  tell(desk, [{ of: [idOf(0)], facts: { command: 'python3 train.py' } }], 'n0', 'b')
  expect(provenance.view('torchrun train.py')).toMatchObject({ launch: 'torchrun train.py' })
  expect(provenance.view('python3 train.py')).not.toHaveProperty('launch')
})

test.each([
  ['/env/bin/python /job/train.py 3', false],
  ['python ./train.py 3', false],
  ['/env/bin/python /old/job/train.py 3', true],
  ['/env/bin/python /job/train.py 4', true],
  ['/env/bin/ipython /job/train.py 3', true],
])('`%s` differs from `python train.py 3` in /job: %s', (command, isDifferent) => {
  const desk = job()
  tell(desk, [
    { of: [idOf(0), idOf(1)], facts: { command: 'python train.py 3', directory: '/job' } },
    { of: [idOf(2)], facts: { command, directory: '/job' } },
  ], 'n0', 'b')
  const differs = [{ fact: 'command', ranks: '2', value: command }]
  expect(viewOf(desk)!.differs).toEqual(isDifferent ? differs : undefined)
})

test.each([
  [{ commit: null, branch: 'main', untracked: ['train.py'] }, 'no commit yet on main, train.py not in git'],
  [{ commit: 'c'.repeat(40), changed: 2 }, 'ccccccc, 2 files changed'],
  [{ commit: 'c'.repeat(40), changed: 1, untracked: ['a', 'b'] },
    'ccccccc, 1 file changed, 2 files not in git'],
  [{ commit: 'c'.repeat(40), changed: 0, untracked: ['./'] }, 'ccccccc, script directory not in git'],
  [{ commit: 'c'.repeat(40), differs: [
    { fact: 'patch' as const, ranks: '1', value: 'x' }, { fact: 'changed' as const, ranks: '1', value: 3 },
  ] }, 'ccccccc; rank 1 has different uncommitted changes'],
  [{ python: '3.8.1', differs: [{ fact: 'python' as const, ranks: '1', value: '3.9.0' }] },
    'rank 1 has a different Python: 3.9.0'],
])('%j is said as %s', (made, line) => {
  expect(provenanceFields(made)).toEqual([['code', line]])
})

test('without git there is no line', () => {
  expect([provenanceFields(undefined), provenanceFields({ python: '3.8.1' })]).toEqual([[], []])
})
