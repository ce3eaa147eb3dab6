/** Many large checkpoints, while what stores them is killed again and again, and a run that is resumed. */
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { kill, Place, random, SEED, sleep } from '../scenario/harness.ts'
import { filesIn, largeContents, storedIn, train, versionsOf } from './versions.ts'

let place: Place
afterEach(() => place?.dispose())

const SIZE = { ranks: 4, steps: 10, tensors: 20, kib: 2048 }
const KINDS = ['agent', 'storer', 'aggregator']

it(`stores each byte once, whoever is killed meanwhile (seed ${SEED})`, async () => {
  place = new Place()
  const next = random(SEED)
  const job = train(place, SIZE, '2:1000')
  let isOver = false
  void job.ended.then(() => { isOver = true })
  while (!isOver) {
    await sleep(1000 + 3000 * next())
    kill(place.processes(KINDS[Math.floor(next() * KINDS.length)] as 'agent')[0])
  }
  // What was left.
  await place.run(['sync'])
  const again = await train(place, SIZE, '', '--resume', 'latest').ended
  expect([again.code, again.stderr]).toEqual([0, expect.any(String)])
  await place.run(['sync'])
  const versions = versionsOf(place)
  expect(versions.filter(({ state }) => state === 'incomplete')).toEqual([])
  expect(versions.at(-1)).toMatchObject({ step: 100 * SIZE.steps })
  for (let step = 100; step <= 100 * SIZE.steps; step += 100) {
    const last = versions.findLast((one) => one.step === step)!
    expect([step, storedIn(place, `ckpt:${last.version}`)])
      .toEqual([step, filesIn(join(place.root, 'ck', `${step}`))])
  }
  const { ranks, tensors, steps } = SIZE
  expect(largeContents(place, 2 ** 20)).toHaveLength(ranks * (tensors + (steps - 1) * tensors / 10))
})
