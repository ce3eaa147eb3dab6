/** Some wrong merges need a rare order of ranks and failures. */
import { expect, it } from 'vitest'
import { sized } from '../setup/tier.ts'
import { firstFault } from './simulate.ts'

it('keeps the trainings of thousands of random launch scripts whole and apart', () => {
  expect(firstFault(sized({ long: 5000, full: 50_000 }))).toBeNull()
})
