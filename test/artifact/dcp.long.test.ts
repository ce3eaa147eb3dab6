/** Checkpoints of torch.distributed.checkpoint, from four ranks that save together. */
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { Place } from '../scenario/harness.ts'
import { filesIn, largeContents, storedIn, train, versionsOf } from './versions.ts'

let place: Place
afterEach(() => place?.dispose())

it('a save is one version, equal bytes are stored once, a rank that dies leaves no half', async () => {
  place = new Place()
  const done = await train(place, { ranks: 4, steps: 2, tensors: 10, kib: 64 }, '3:200').ended
  expect(done.stderr).toContain('rank 3 on')
  expect(versionsOf(place)).toMatchObject([
    { version: 1, step: 100, state: 'complete', files: 41 },
    { version: 2, step: 200, state: 'incomplete', missing: [3], files: 31 },
  ])
  // The newest complete one.
  expect(storedIn(place, 'ckpt')).toEqual(filesIn(join(place.root, 'ck', '100')))
  // 40 tensors, and what three ranks have changed since: one of ten.
  expect(largeContents(place, 64 * 1024)).toHaveLength(40 + 3)
})
