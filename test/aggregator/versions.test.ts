/** Which versions the aggregator commits, and what it does with the unfinished uploads of an earlier job. */
import { describe, expect, it } from 'vitest'
import { World } from '../artifact/answers-kit.ts'

describe.each(['directory', 'bucket'] as const)('in a %s', (place) => {
  it('commits a version while the job runs, and not again at its end', async () => {
    const world = new World(place)
    expect(await world.until(world.save(world.ranks[0], 'a').wait())).toBe('ckpt:1')
    expect(await world.finish()).toMatchObject([{ version: 1, missing: [] }])
  })

  it('commits a version that lacks a shard at the end of the job', async () => {
    const world = new World(place)
    world.save(world.ranks[0], 'a', { sharded: true })
    await world.pass(1000)
    expect((await world.finish()).at(-1)).toMatchObject({ version: 1, missing: [1] })
  })
})

it('reserves one number for a version that an outage delays past the end of the job', async () => {
  const world = new World('bucket')
  world.outageUntil = Date.now() + 8000
  world.save(world.ranks[0], 'a')
  await world.pass(5000)
  expect(await world.finish()).toMatchObject([{ version: 1 }])
})

it.each([
  ['on the same machine completes it', true, 'new', []],
  ['on another machine reports it as lost', false, 'old', ['ckpt:2']],
])('after an unfinished upload, a job %s', async (_, isSameMachine, latest, lost) => {
  const world = new World('bucket')
  const [rank] = world.ranks
  await world.until(world.save(rank, 'old').wait())
  await world.pass(1000)
  rank.machine.isUploading = false
  await world.until(world.save(rank, 'new', { step: 2 }).wait())
  rank.machine.isUploading = true
  world.resume(isSameMachine ? rank.machine : world.machine())
  expect(await world.useOnBoth('ckpt:latest')).toEqual([latest, latest])
  expect(world.lost).toEqual(lost)
})
