import { expect, it } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import type { ArtifactSaid } from '../../lib/record/artifact.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

/** Two ranks, of which the first `calls.length` log the artifact `net`. */
function logged(...calls: Partial<ArtifactSaid>[]) {
  const desk = new Desk()
  const senders = [0, 1].map((rank) => new Sender(originOf(`${rank}`.repeat(32), rank, { worldSize: 2 })))
  for (const sender of senders) desk.join(sender)
  for (const [rank, call] of calls.entries()) {
    desk.take(
      senders[rank]!.say(Kind.artifact, {
        name: 'net',
        type: 'model',
        step: 5,
        call: 0,
        path: '/net',
        ...call,
      }),
    )
  }
  const { artifacts } = desk.state
  const store = (rank: number, error?: string): void => {
    const result = error === undefined ? { list: { sha256: `${rank}`.repeat(64), size: 1 } } : { error }
    artifacts.stored({ of: senders[rank]!.instance, host: 'n0', seq: 1, files: 1, bytes: 1, ...result })
  }
  return { artifacts, store }
}

it('commits an unsharded artifact of one rank without waiting for the others', () => {
  const { artifacts, store } = logged({})
  expect(artifacts.due(false)).toEqual([])
  expect(artifacts.view()?.pending).toMatchObject([{ name: 'net', step: 5, rank: 0 }])
  store(0)
  expect(artifacts.due(false)).toMatchObject([{ name: 'net', step: 5, missing: [] }])
})

it('waits for every shard, and names the missing ranks at the end of the run', () => {
  const { artifacts, store } = logged({ sharded: true })
  store(0)
  expect(artifacts.due(false)).toEqual([])
  expect(artifacts.due(true)).toMatchObject([{ missing: [1] }])
})

it('gives an artifact without a step the current step of its rank', () => {
  const { artifacts, store } = logged({ step: null, current: 40 })
  store(0)
  expect(artifacts.due(false)).toMatchObject([{ step: 40 }])
})

it('stops waiting for a version once it is committed', () => {
  const { artifacts, store } = logged({})
  store(0)
  const version = { ...artifacts.due(false)[0]!, version: 0, files: 1, bytes: 1 }
  artifacts.committed({ ...version, key: 'of another run' })
  expect(artifacts.due(false)).toHaveLength(1)
  artifacts.committed(version)
  expect([artifacts.due(true), artifacts.problems()]).toEqual([[], []])
  expect(artifacts.view()).toMatchObject({ count: 1, newest: [{ name: 'net', version: 0, step: 5 }] })
})

it('reports the step, rank and cause of files that could not be stored', () => {
  const { artifacts, store } = logged({}, {})
  store(0)
  store(1, 'no space left')
  expect(artifacts.problems()).toEqual([
    {
      name: 'net',
      step: 5,
      failedRanks: [1],
      message: 'artifact net (step 5) was not stored: rank 1: no space left',
    },
  ])
})
