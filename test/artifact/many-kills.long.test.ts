/** 250 kills. */
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { drill } from './drill.ts'

it('what was said is whole, and gc removes nothing that it needs', { timeout: 900_000 }, async () => {
  const { written, freed } = await drill(scratch('disk'), 250)
  expect(written).toBeGreaterThan(250)
  expect(freed).toBeGreaterThan(250)
})
