/** Which versions a run has, from what its ranks said and its agents stored. */
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import type { DueVersion } from '../../lib/state/metadata/artifacts.ts'
import { Kind } from '../../lib/record/index.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

const idOf = (rank: number, life = 0): string => `${life}${rank}`.padStart(32, '0')
const digest = (text: string): string => createHash('sha256').update(text).digest('hex')
const listOf = (text: string) => ({ size: text.length, sha256: digest(text) })

class Job extends Desk {
  readonly ranks: Sender[]
  private readonly agent = new Sender(originOf('a'.repeat(32), 0, { role: 'agent' }))

  constructor(ranks = 4) {
    super()
    this.ranks = Array.from({ length: ranks }, (_, rank) => this.begin(rank))
    this.join(this.agent)
  }

  begin(rank: number, life = 0): Sender {
    const sender = new Sender(originOf(idOf(rank, life), rank, { startedAt: 1000 + 1000 * life }))
    this.join(sender)
    return sender
  }

  say(sender: Sender, step: number | null, more: object = {}): number {
    sender.say(Kind.artifact, { name: 'ckpt', type: 'model', step, call: 0, path: '/ck', ...more })
    this.take(sender)
    return sender.seq
  }

  store(sender: Sender, seq: number, text: string | null, sharded = true): void {
    const of = { of: sender.instance, seq, host: 'n0' }
    const part = text === null ? { ...of, error: 'it is gone' } : { ...of, list: listOf(text), sharded }
    this.take(this.agent.say(Kind.artifact, { part }))
  }

  /** What is due, each committed by a note as the aggregator does it. */
  commitAll(isLast = false): Pick<DueVersion, 'name' | 'step' | 'missing'>[] {
    return this.state.artifacts.due(isLast).map((due) => {
      const { key, sign, name, step, at, missing, lists } = due
      this.note('version', { key, sign, name, step, at, missing, lists, version: 1, files: 1, bytes: 1 })
      return { name, step, missing }
    })
  }
}

test('a sharded version is whole when each rank has given its part, in any order', () => {
  const job = new Job()
  for (const rank of [2, 0, 3, 1]) {
    expect(job.commitAll()).toEqual([])
    const seq = job.say(job.ranks[rank]!, 100)
    expect(job.commitAll()).toEqual([])
    job.store(job.ranks[rank]!, seq, `part ${rank}`)
  }
  expect(job.state.artifacts.due(false)[0]?.parts.map(({ rank }) => rank)).toEqual([0, 1, 2, 3])
  expect(job.commitAll()).toEqual([{ name: 'ckpt', step: 100, missing: [] }])
  expect(job.commitAll(true)).toEqual([])
  expect(job.restart().state.artifacts.due(true)).toEqual([])
  expect(job.state.artifacts.view()).toMatchObject({ count: 1, newest: [{ name: 'ckpt', step: 100 }] })
})

test('a rank that died leaves an incomplete version, and its next life completes it', () => {
  const job = new Job()
  for (const rank of [0, 1, 2]) job.store(job.ranks[rank]!, job.say(job.ranks[rank]!, 100), `part ${rank}`)
  expect(job.commitAll()).toEqual([])
  job.end(job.ranks[3]!)
  expect(job.commitAll()).toEqual([{ name: 'ckpt', step: 100, missing: [3] }])
  expect(job.state.artifacts.view()?.newest[0]).toMatchObject({ missing: '3' })
  const again = job.begin(3, 1)
  job.store(again, job.say(again, 100), 'part 3')
  expect(job.commitAll()).toEqual([{ name: 'ckpt', step: 100, missing: [] }])
})

test('parts of ranks that began anew are not mixed with parts from before', () => {
  const job = new Job()
  for (const rank of [0, 1, 2]) job.store(job.ranks[rank]!, job.say(job.ranks[rank]!, 100), `part ${rank}`)
  for (const rank of job.ranks) job.end(rank)
  const next = [0, 1, 2, 3].map((rank) => job.begin(rank, 1))
  job.store(next[3]!, job.say(next[3]!, 100), 'part 3')
  expect(job.commitAll()).toEqual([])
  for (const rank of [0, 1, 2]) job.store(next[rank]!, job.say(next[rank]!, 100), `other ${rank}`)
  expect(job.state.artifacts.due(false)[0]?.parts.map(({ part }) => part.list?.sha256))
    .toEqual(['other 0', 'other 1', 'other 2', 'part 3'].map(digest))
})

test('a file that one rank logs needs no other, and equal ones of all are one', () => {
  const job = new Job()
  job.store(job.ranks[1]!, job.say(job.ranks[1]!, null), 'net', false)
  expect(job.commitAll()).toEqual([{ name: 'ckpt', step: null, missing: [] }])
  for (const rank of [0, 2, 3]) job.store(job.ranks[rank]!, job.say(job.ranks[rank]!, null), 'net', false)
  expect(job.commitAll(true)).toEqual([])
  expect(job.state.artifacts.view()).not.toHaveProperty('pending')
})

test('without a step, the second call of each rank is the second version', () => {
  const job = new Job(2)
  const parts = [0, 1].flatMap((call) =>
    job.ranks.map((rank) => ({ rank, seq: job.say(rank, null, { call }) })))
  for (const [i, { rank, seq }] of parts.entries()) job.store(rank, seq, `part ${i}`, false)
  expect(job.commitAll()).toHaveLength(2)
})

test('what cannot be stored is told with its host, and makes no version', () => {
  const job = new Job()
  job.store(job.ranks[0]!, job.say(job.ranks[0]!, 7), null)
  expect(job.commitAll(true)).toEqual([])
  expect(job.state.artifacts.view()).toEqual({
    count: 0, newest: [], pending: [{ name: 'ckpt', step: 7, rank: 0, host: 'n0', error: 'it is gone' }],
  })
})

test('a version or alias that is not in the registry is a problem until it is', () => {
  const job = new Job()
  const [first, second] = job.ranks as [Sender, Sender]
  const messages = () => job.restart().state.artifacts.problems().map(({ message }) => message)
  const seq = job.say(first, 7, { aliases: ['best'] })
  expect(messages()).toEqual([expect.stringMatching(/\(step 7\) is not stored yet.* alias best.* on n0/)])
  job.note('part', { of: first.instance, seq, host: 'n0', fault: 'the disk is full' })
  expect(messages()).toEqual([expect.stringContaining('the disk is full; fix that, then run rankzero sync')])
  expect(job.state.artifacts.open()).toHaveLength(1)
  job.store(first, seq, 'part 0')
  job.commitAll(true)
  expect(messages()).toEqual([expect.stringMatching(/ckpt:1 .* is incomplete.* files of ranks 1-3$/)])
  for (const rank of job.ranks.slice(1)) job.store(rank, job.say(rank, 7), rank.instance)
  job.commitAll()
  expect(messages()).toEqual([])
  for (const rank of job.ranks) job.store(rank, job.say(rank, 8, { aliases: ['v3', 'latest'] }), null)
  job.take(second.say(Kind.artifact, { failed: { name: 'net', step: null, error: 'there is no /net' } }))
  expect(job.state.artifacts.problems()).toMatchObject([
    { failedRanks: [0], message: expect.stringContaining('did not get the alias "v3"') },
    { failedRanks: [1], message: 'artifact net was not stored: there is no /net' },
    { failedRanks: [0, 1, 2, 3], message: expect.stringMatching(/8\) was not stored.*0-3: it is gone/) },
  ])
})

test('bodies that no logger of ours writes are left alone', () => {
  const job = new Job()
  const placeless = { name: 'x', type: 'y', step: null, call: 0 }
  for (const body of [{}, { part: 7 }, { name: 'x' }, { use: 3 }, placeless]) {
    job.take(job.ranks[0]!.say(Kind.artifact, body))
  }
  expect(job.state.artifacts.view()).toBeNull()
})
