/** A job gets the checkpoint that it asked for: `wait()` and `use()` on two nodes, under faults. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { ANSWER_SILENCE_MS } from '../../lib/artifact/limits.ts'
import { present } from '../../lib/base/assert.ts'
import { sleep } from '../../lib/base/clock.ts'
import { indexOf } from '../../lib/bucket/registry.ts'
import { completeUploads } from '../../lib/bucket/reservations.ts'
import { AnswerFile } from '../../lib/journal/answers.ts'
import type { Artifact } from '../../lib/logger/types.ts'
import { Kind } from '../../lib/record/index.ts'
import { randomOf } from '../agent/sim-head.ts'
import { RUN } from '../bucket/memory-machine.ts'
import { MemoryStore } from '../bucket/memory-store.ts'
import { pick } from '../fuzz/kit.ts'
import { sized } from '../setup/tier.ts'
import { World, type Process, type Save } from './answers-kit.ts'

// No progress lines on stderr.
vi.mock('../../lib/base/limits.ts', async (real) => ({
  ...(await real<object>()),
  UPLOAD_SHOWN_MS: Infinity,
}))

const SEEDS = Array.from({ length: sized({ long: 12, full: 50 }) }, (_, i) => i + 1)
const SKEWS = [0, -7_200_000, 7_200_000]

const twice = <T>(value: T): T[] => [value, value]

const versionOf = async (world: World, handle: Artifact): Promise<string> =>
  present(await world.until(handle.wait()), `a version (${world.warnings.join()})`)

/** Rank 0 saves, and has time to upload. */
async function saved(world: World, text: string, options?: Save): Promise<string> {
  const version = await versionOf(world, world.save(world.ranks[0], text, options))
  await world.pass(1000)
  return version
}

const saveShards = (world: World, text: string, options: Save): Artifact[] =>
  world.ranks.map((rank, i) => world.save(rank, text + i, { ...options, sharded: true }))

/** One save by rank 0, by both ranks, by a pool worker or by a child process. */
function randomSave(world: World, any: <T>(...from: T[]) => T, unique: string) {
  const [by, text, rank] = [
    any('rank', 'shards', 'pool', 'child'),
    any('x', 'y', unique),
    any(...world.ranks),
  ]
  // Ranks match their calls by step, so only those that mean one version may share a step.
  const step = any(1, 2) + (by === 'shards' ? 10 : by === 'child' && rank === world.ranks[1] ? 20 : 0)
  const options = {
    step,
    aliases: any([], ['best']),
    storeMs: any(0, 0, 2000, 20_000),
    sendMs: any(0, 0, 2000),
  }
  if (by === 'shards')
    return { ...options, by, text: `${text}0+${text}1`, handles: saveShards(world, text, options) }
  const caller: Process =
    by === 'rank'
      ? world.ranks[0]
      : by === 'pool'
        ? world.start(rank.machine, 0, { pool: true })
        : world.child(rank)
  return { ...options, by, text, handles: [world.save(caller, text, options)] }
}

describe.each(['directory', 'bucket'] as const)('in a %s', (place) => {
  it.each(SEEDS)('each call gets its own files, and aliases follow the calls, seed %i', async (seed) => {
    const random = randomOf(seed)
    const any = <T>(...from: T[]): T => pick(random, from)
    const world = new World(place, [any(...SKEWS), any(...SKEWS)])
    const faults = {
      none: () => {},
      outage: () => (world.outageUntil = Date.now() + any(3000, 15_000)),
      kill: () => world.killDaemons(any(0, 3000, 12_000)),
    }
    const [history, seen] = [[] as string[], new Set<string>()]
    const disturb = async (): Promise<void> => {
      const fault = any<keyof typeof faults>('none', 'none', 'outage', 'kill')
      history.push(fault)
      faults[fault]()
      await world.pass(any(0, 1000))
    }
    let [latest, best]: [string[], string | null] = [[], null]
    const checkAliases = async (): Promise<void> => {
      const found = await world.useOnBoth('ckpt:latest')
      expect(latest.map(twice), history.join('\n')).toContainEqual(found)
      latest = [String(found[0])]
      expect(await world.useOnBoth('ckpt:best'), history.join('\n')).toEqual(twice(best))
    }

    for (let round = 0; round < 5; round++) {
      const readsAtOnce = any(true, false)
      // Without an aggregator, use() answers from the store as it is.
      if (readsAtOnce) await world.pass(12_000)
      const saves = Array.from({ length: any(1, 2, 3) }, (_, i) => randomSave(world, any, `${round}.${i}`))
      history.push(...saves.map((one) => JSON.stringify(one)))
      // Without wait(), and while the files are being hashed. Aliases are checked again below.
      const [newest, reader] = [saves.findLast(({ aliases }) => aliases.length > 0), any(...world.ranks)]
      if (newest !== undefined && readsAtOnce)
        expect(await world.until(world.use(reader, 'ckpt:best')), history.join('\n')).toBe(newest.text)
      await disturb()
      await disturb()
      for (const { handles, text, step, aliases } of saves) {
        const version = await versionOf(world, any(...handles))
        history.push(version)
        // A version that was used is safe from gc, so some are not.
        if (any(true, true, false))
          expect(await world.useOnBoth(version), history.join('\n')).toEqual(twice(text))
        // The same files at the same step may be the earlier version, which keeps its place.
        latest = seen.has(`${step} ${text}`) ? [...latest, text] : [text]
        seen.add(`${step} ${text}`)
        if (aliases.length > 0) best = text
      }
      await checkAliases()

      await world.pass(3000)
      const next = any('go on', 'gc', 'gc', 'swap machines', 'new machines')
      history.push(next)
      if (next === 'go on') continue
      if (next === 'gc') await world.until(world.gc())
      else if (next === 'swap machines') world.resume(world.ranks[1].machine, world.ranks[0].machine)
      else world.resume(world.machine(any(...SKEWS)), world.machine(any(...SKEWS)))
      await disturb()
      await checkAliases()
    }
  })

  it('child processes of one rank get their own versions', async () => {
    const world = new World(place)
    const calls = ['a', 'b', 'c'].map(
      (text) => [text, world.save(world.child(world.ranks[0]), text)] as const,
    )
    for (const [text, call] of calls)
      expect(await world.useOnBoth(await versionOf(world, call))).toEqual(twice(text))
  })

  it("a rank's failed sharded call does not block the others", async () => {
    const world = new World(place)
    const call = world.save(world.ranks[0], 'a', { sharded: true })
    world.ranks[1].trainer.say(Kind.artifact, { failed: { name: 'ckpt', step: 1, error: 'no such file' } })
    expect(await world.until(call.wait())).toBeNull()
    expect(world.warnings).toEqual([expect.stringContaining('ranks 1 have not logged their shards')])
  })

  it.each([0, 3000])(
    'a save that repeats an interrupted one is the latest, %i ms after the kill',
    async (ms) => {
      const world = new World(place)
      world.save(world.ranks[0], 'interrupted', { step: 2, sharded: true })
      await world.pass(1000)
      world.endProcesses()
      if (ms > 0) await world.pass(ms)
      world.resume(world.ranks[0].machine)
      const calls = [...saveShards(world, 'a', { step: 1 }), ...saveShards(world, 'b', { step: 2 })]
      for (const call of calls) await versionOf(world, call)
      expect(await world.useOnBoth('ckpt:latest')).toEqual(twice('b0+b1'))
    },
  )

  it("gc keeps a live run's input", async () => {
    const world = new World(place)
    for (const step of [1, 2, 3]) await saved(world, `text ${step}`, { step })
    await world.until(world.use(world.ranks[0], 'ckpt:1'))
    await world.pass(2000)
    await world.until(world.gc())
    expect(await world.useOnBoth('ckpt:1')).toEqual(twice('text 1'))
    expect(await world.useOnBoth('ckpt:2')).toEqual(twice(null))
  })
})

describe('an unfinished upload', () => {
  /** ckpt:1 is in the bucket, and ckpt:2 only on the head node. */
  async function interrupted() {
    const world = new World('bucket')
    const { machine } = world.ranks[0]
    await saved(world, 'old', { aliases: ['best'] })
    machine.isUploading = false
    await saved(world, 'new', { step: 2, aliases: ['best'] })
    machine.isUploading = true
    return { world, machine }
  }

  it.each([false, true])(
    'is adopted by a job on its machine (after a sync elsewhere: %s)',
    async (isSynced) => {
      const { world, machine } = await interrupted()
      if (isSynced) {
        world.syncElsewhere()
        await world.pass(3000)
      }
      world.resume(machine)
      expect(await world.useOnBoth('ckpt:latest')).toEqual(twice('new'))
      expect(world.notices).toEqual([expect.stringContaining('ckpt:2, so this one completes it')])
      expect(world.lost).toEqual([])
    },
  )

  it('is abandoned by a job with another head node, and can be completed from its machine', async () => {
    const { world, machine } = await interrupted()
    world.resume(world.machine(), machine)
    for (const alias of ['latest', 'best'])
      expect(await world.useOnBoth(`ckpt:${alias}`)).toEqual(twice('old'))
    expect(world.notices).toEqual([expect.stringContaining('ckpt:2 was not finished, so it is lost')])
    expect(world.lost).toEqual(['ckpt:2'])
    await expect(world.until(world.use(world.ranks[0], 'ckpt:2'))).rejects.toThrow('not completely uploaded')

    expect(await completeUploads(world.store(), RUN)).toEqual([])
    expect(await completeUploads(world.store(machine), RUN)).toEqual(['ckpt:2'])
    expect(await world.useOnBoth('ckpt:best')).toEqual(twice('new'))
  })

  it('is removed by gc once it is lost and superseded', async () => {
    const { world } = await interrupted()
    world.resume()
    await world.pass(2000)
    await world.until(world.gc())
    expect(await indexOf(world.store())).toMatchObject({ pending: [{ version: 2 }], removed: [] })
    await saved(world, 'newer', { step: 3 })
    await world.until(world.gc())
    expect(await indexOf(world.store())).toMatchObject({ pending: [], removed: [{ version: 2 }] })
  })

  it('of a lost node is abandoned within its job, however many processes wait', async () => {
    const world = new World('bucket')
    await saved(world, 'old')
    world.ranks[1].machine.isUploading = false
    await versionOf(world, world.save(world.ranks[1], 'new', { step: 2 }))
    world.endProcesses()
    const rank = world.start(world.ranks[0].machine, 0)
    expect(await world.until(world.use(rank, 'ckpt:latest'))).toBe('old')

    const file = new AnswerFile(rank.journal)
    onTestFinished(() => file.close())
    const answers = Array.from({ length: 200 }, () => file.ask('ckpt:latest', undefined))
    await world.pass(ANSWER_SILENCE_MS)
    expect(answers.filter((answer) => answer() === undefined)).toHaveLength(0)
  })

  it('leaves its alias to a version of the same outage', async () => {
    const world = new World('bucket')
    world.outageUntil = Date.now() + 5000
    world.ranks[1].machine.isUploading = false
    for (const [step, rank] of world.ranks.entries())
      world.save(rank, `text ${step}`, { step, aliases: ['best'] })
    await world.pass(10_000)
    world.resume()
    expect(await world.useOnBoth('ckpt:best')).toEqual(twice('text 0'))
  })
})

it('a score reaches the index while the run lives', async () => {
  const world = new World('bucket')
  await saved(world, 'a')
  for (const { trainer } of world.ranks) trainer.train(1, 2, (step) => ({ loss: step / 4 }))
  await world.pass(15_000)
  expect((await indexOf(world.store())).entries).toMatchObject([{ metrics: { loss: 0.25 } }])
})

it('a version does not overtake one whose list of files is on its way', async () => {
  const world = new World('bucket')
  const first = world.save(world.ranks[1], 'a', { sendMs: 3000 })
  await saved(world, 'b', { step: 2 })
  await versionOf(world, first)
  expect(await world.useOnBoth('ckpt:latest')).toEqual(twice('b'))
})

it('an alias comes back to a version after another machine has moved it', async () => {
  const world = new World('bucket')
  const { machine } = world.ranks[0]
  await saved(world, 'a', { aliases: ['best'] })
  world.resume()
  await saved(world, 'b', { step: 2, aliases: ['best'] })
  await saved(world, 'c', { step: 3 })
  world.resume(machine)
  await saved(world, 'a', { aliases: ['best'] })
  expect(await world.useOnBoth('ckpt:best')).toEqual(twice('a'))
})

it.each([false, true])(
  'files that gc has removed are saved again in an outage (resumed: %s)',
  async (isResumed) => {
    const world = new World('bucket')
    await saved(world, 'a')
    await saved(world, 'b', { step: 2 })
    await world.until(world.gc())
    if (isResumed) world.resume(world.ranks[0].machine)
    world.outageUntil = Date.now() + 5000
    expect(await world.useOnBoth(await saved(world, 'a'))).toEqual(twice('a'))
  },
)

it('in an outage, wait() returns a digest that works at once on its node, and later on others', async () => {
  const world = new World('bucket')
  world.outageUntil = Infinity
  const version = await saved(world, 'a')
  expect(await world.until(world.use(world.ranks[0], version))).toBe('a')
  world.killDaemons(20_000)
  world.outageUntil = 0
  expect(await world.useOnBoth(version)).toEqual(twice('a'))
})

it('use() outlasts a short outage, and raises after a minute', async () => {
  const world = new World('bucket')
  await saved(world, 'a')
  world.outageUntil = Date.now() + 50_000
  expect(await world.useOnBoth('ckpt:latest')).toEqual(twice('a'))
  world.outageUntil = Date.now() + 70_000
  await expect(world.useOnBoth('ckpt:latest')).rejects.toThrow(/no progress for 60 s.*HTTP 503/)
})

it('use() does not raise while bytes move', async () => {
  const world = new World('bucket')
  await saved(world, 'abc')
  const slow = vi.spyOn(MemoryStore.prototype, 'stream')
  onTestFinished(() => slow.mockRestore())
  slow.mockImplementation(async function (this: MemoryStore, key, take) {
    const { bytes } = present(await this.get(key), key)
    if (String(bytes) !== 'abc') take(bytes)
    else for (const byte of bytes) await sleep(40_000).then(() => take(Buffer.of(byte)))
    return true
  })
  expect(await world.useOnBoth('ckpt:latest')).toEqual(twice('abc'))
})
