import { readFileSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, test } from 'vitest'
import { bundled, simulate } from './kit.ts'
import { MUTATIONS } from './mutations.ts'

/** Seeds that a mutation may live through: most die within ten. */
const SEEDS_MAX = 400

test('the list is long enough, and names nothing twice', () => {
  expect(MUTATIONS.length).toBeGreaterThanOrEqual(25)
  expect(new Set(MUTATIONS.map(({ what }) => what)).size).toBe(MUTATIONS.length)
})

test('each is in a place that is still there', () => {
  const pieces = MUTATIONS.flatMap((one) => [one, ...one.also === undefined ? [] : [one.also]])
  const lost = pieces.filter(({ file, find }) => readFileSync(file, 'utf8').split(find).length !== 2)
  expect(lost).toEqual([])
})

test.each(MUTATIONS)('$file: $what', async (mutation) => {
  const file = await bundled(mutation)
  try {
    const { knobs, seed = 1 } = mutation
    const seeds = ['--seed', String(seed), '--seeds', String(SEEDS_MAX)]
    const { violation } = simulate(file, ...seeds, '--knobs', knobs.join(','))
    expect(violation, 'no law is broken: it survives').not.toBeNull()
    expect(mutation.laws, violation!.message).toContain(violation!.law)
  } finally {
    rmSync(dirname(file), { recursive: true, force: true })
  }
})
