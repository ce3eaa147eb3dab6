/** Without `wait()`, `use()` sees what its job has logged, and waits for nothing else. */
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { StallTimeout } from '../../lib/artifact/stall-timeout.ts'
import { World, type Save } from './answers-kit.ts'

const BEST = { step: 2, aliases: ['best'] }
const SLOW = { ...BEST, storeMs: 90_000 }
const PROMPT_MS = 5000

let warnings: string[]
beforeEach(() => {
  warnings = []
  vi.spyOn(StallTimeout.prototype, 'warn').mockImplementation((why) => void warnings.push(why))
})

// No progress lines on stderr.
vi.mock('../../lib/base/limits.ts', async (real) => ({
  ...(await real<object>()),
  UPLOAD_SHOWN_MS: Infinity,
}))

/** `ckpt:1` is stored, and is the best. */
async function worldWithVersion(place: 'directory' | 'bucket'): Promise<World> {
  const world = new World(place)
  await world.until(world.save(world.ranks[0], 'old', { aliases: ['best'] }).wait())
  await world.pass(1000)
  return world
}

async function useOnRank0(world: World, reference: string) {
  const begun = Date.now()
  const text = await world.until(world.use(world.ranks[0], reference))
  return { text, isPrompt: Date.now() - begun < PROMPT_MS }
}

const saveShards = (world: World, ...options: Save[]) =>
  options.map((one, i) => world.save(world.ranks[i === 0 ? 0 : 1], `new${i}`, { ...one, sharded: true }))

describe.each(['directory', 'bucket'] as const)('in a %s', (place) => {
  it.each<[string, (world: World) => unknown, string, string]>([
    ['its own call', (w) => w.save(w.ranks[0], 'new', SLOW), 'ckpt:best', 'new'],
    ['its own call, by project', (w) => w.save(w.ranks[0], 'new', SLOW), 'p/ckpt', 'new'],
    ['its own call, by number', (w) => w.save(w.ranks[0], 'new', SLOW), 'ckpt:2', 'new'],
    ['a new name', (w) => w.save(w.ranks[0], 'new', { ...SLOW, name: 'a/net' }), 'a/net', 'new'],
    ['a known call of another node', (w) => w.save(w.ranks[1], 'new', SLOW), 'ckpt:best', 'new'],
    ['the shards of all ranks', (w) => saveShards(w, BEST, SLOW), 'ckpt:best', 'new0+new1'],
    [
      'a call of its node whose record is on the way',
      (w) => w.save(w.child(w.ranks[0]), 'new', { ...SLOW, recordMs: 20_000 }),
      'ckpt:best',
      'new',
    ],
  ])('waits for %s', async (_, save, reference, text) => {
    const world = await worldWithVersion(place)
    save(world)
    expect(await useOnRank0(world, reference)).toEqual({ text, isPrompt: false })
    expect(warnings).toEqual([])
  })

  it.each<[string, (world: World) => unknown, string]>([
    ['another name', (w) => w.save(w.ranks[0], 'new', { ...SLOW, name: 'my-ckpt' }), 'ckpt:best'],
    ['a newer version than its number', (w) => w.save(w.ranks[0], 'new', SLOW), 'ckpt:1'],
    ['a shard that a rank has yet to log', (w) => saveShards(w, SLOW), 'ckpt:best'],
    [
      'the unstored call of a killed job',
      (w) => (w.save(w.ranks[0], 'new', SLOW), w.resume(w.ranks[0].machine)),
      'ckpt:best',
    ],
  ])('does not wait for %s', async (_, save, reference) => {
    const world = await worldWithVersion(place)
    save(world)
    expect(await useOnRank0(world, reference)).toEqual({ text: 'old', isPrompt: true })
    expect(warnings).toEqual([])
  })

  it('does not wait for a later call', async () => {
    const world = await worldWithVersion(place)
    world.save(world.ranks[0], 'new', { ...BEST, storeMs: 3000 })
    const result = world.use(world.ranks[0], 'ckpt:best')
    await world.pass(1000)
    world.save(world.child(world.ranks[0]), 'later', { ...SLOW, step: 3 })
    expect(await world.until(result)).toBe('new')
  })

  it('warns about files that are not stored within a minute, and does not wait for them again', async () => {
    const world = await worldWithVersion(place)
    world.save(world.ranks[0], 'new', { ...BEST, storeMs: Infinity })
    expect(await useOnRank0(world, 'ckpt:best')).toEqual({ text: 'old', isPrompt: false })
    expect(await useOnRank0(world, 'ckpt:best')).toEqual({ text: 'old', isPrompt: true })
    expect(warnings).toEqual(Array(2).fill('the files that rank 0 has logged are not in the store'))
  })
})

describe('without an aggregator', () => {
  it('answers from the store at once', async () => {
    const world = await worldWithVersion('directory')
    world.killDaemons(Infinity)
    expect(await useOnRank0(world, 'ckpt:best')).toEqual({ text: 'old', isPrompt: true })
    expect(await useOnRank0(world, 'unknown')).toEqual({ text: null, isPrompt: true })
    expect(warnings).toEqual([])
  })

  it.each([
    [7000, 'new', []],
    [Infinity, 'old', ["the run's aggregator has not answered"]],
  ])('after a call of its node, waits for one that starts in %d ms', async (downMs, text, expected) => {
    const world = await worldWithVersion('directory')
    world.killDaemons(downMs)
    world.save(world.ranks[0], 'new', BEST)
    expect(await useOnRank0(world, 'ckpt:best')).toEqual({ text, isPrompt: false })
    expect(warnings).toEqual(expected)
  })
})
