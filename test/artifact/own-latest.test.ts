/** A run that has logged a name gets its own newest version from `use()`, although other runs log it too. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { StallTimeout } from '../../lib/artifact/stall-timeout.ts'
import { World } from './answers-kit.ts'

// No progress lines on stderr.
vi.mock('../../lib/base/limits.ts', async (real) => ({
  ...(await real<object>()),
  UPLOAD_SHOWN_MS: Infinity,
}))

/** `own a` logs the text `a` in this run, and `other a` in another one. `state` and `load` go back. */
async function play(place: 'directory' | 'bucket', history: string): Promise<World> {
  const world = new World(place)
  let [step, state] = [0, '']
  for (const call of history.split(', ')) {
    const [verb, text = ''] = call.split(' ')
    const [rank] = world.ranks
    const trainer = Object.assign(rank.trainer, { time: Date.now() })
    if (verb === 'own') {
      trainer.train(step, (step += 5) - 1, () => ({ loss: 1 }))
      vi.advanceTimersByTime(10)
      await world.until(world.save(rank, text, { step: step - 1 }).wait())
    } else if (verb === 'other') await world.until(world.saveInOtherRun(text))
    else if (verb === 'best') await world.until(world.save(rank, text, { aliases: ['best'] }).wait())
    else if (verb === 'shard') world.save(rank, text, { sharded: true })
    else if (verb === 'state') state = trainer.save(step)
    else if (verb === 'load') trainer.load(state)
    else if (verb === 'gc') await world.until(world.gc())
    else world.resume()
    await world.pass(5000)
  }
  return world
}

describe.each(['directory', 'bucket'] as const)('in a %s', (place) => {
  it.each([
    ['other a, other b', 'ckpt', 'b'],
    ['own a, own b, other c', 'ckpt', 'b'],
    ['own a, other b, resume', 'ckpt', 'a'],
    ['own a, other b, resume', 'ckpt:latest', 'a'],
    ['own a, other b, resume', 'p/ckpt:latest', 'a'],
    ['own a, other b, resume', 'ckpt:2', 'b'],
    ['best a, own b, other c', 'ckpt:best', 'a'],
    // Identical files make no new version.
    ['other a, own a, other b, resume', 'ckpt', 'a'],
    ['own a, other b, own b, other c, resume', 'ckpt', 'b'],
    ['own a, other a, other b, resume', 'ckpt', 'a'],
    ['own a, state, own b, other c, resume, load', 'ckpt', 'a'],
    ['other a, shard b, resume', 'ckpt', 'a'],
    ['own a, other b, gc, resume', 'ckpt', null],
  ])('after %s, %s is %s', async (history, reference, text) => {
    const world = await play(place, history)
    expect(await world.useOnBoth(reference)).toEqual([text, text])
  })

  it.each([
    [7000, 'a', 0],
    [Infinity, 'b', 1],
  ])('waits for an aggregator that starts in %d ms, and otherwise warns', async (downMs, text, warnings) => {
    const warn = vi.spyOn(StallTimeout.prototype, 'warn').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    const world = await play(place, 'own a, other b, resume')
    world.killDaemons(downMs)
    expect(await world.until(world.use(world.ranks[0], 'ckpt'))).toBe(text)
    expect(warn).toHaveBeenCalledTimes(warnings)
  })
})

it('does not wait for an aggregator if only one run has logged the name', async () => {
  const world = await play('directory', 'other a, other b')
  world.killDaemons(Infinity)
  const begun = Date.now()
  expect(await world.until(world.use(world.ranks[0], 'ckpt'))).toBe('b')
  expect(Date.now() - begun).toBeLessThan(5000)
})
