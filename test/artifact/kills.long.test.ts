/** Several processes on one registry, killed at any moment; minutes of it are in many-kills.long.test.ts. */
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { drill } from './drill.ts'

it('what was said is whole, and gc removes nothing that it needs', async () => {
  const { written, freed } = await drill(scratch(), 6)
  expect(written).toBeGreaterThan(3)
  expect(freed).toBeGreaterThan(0)
})
