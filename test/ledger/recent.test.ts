import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { withRecentEntries } from '../../lib/ledger/recent.ts'
import { randomRun } from '../derived/random-run.ts'
import { MemoryLedger } from '../state/desk.ts'
import { observed } from './observed.ts'

it('returns the entries of a growing ledger, whatever fits into memory', async () => {
  const entries = randomRun(1)
  const property = fc.property(fc.nat(20_000), fc.array(fc.nat(6)), (bytesMax, distances) => {
    const ledger = new MemoryLedger()
    const view = withRecentEntries(ledger, bytesMax)
    for (const [at, back] of distances.entries()) {
      const from = Math.max(1, ledger.append(entries.slice(3 * at, 3 * at + 3)) - back)
      expect([...view.entries(from)]).toEqual([...ledger.entries(from)])
    }
  })
  await fc.assert(property, { numRuns: 20 })
})

it('reads the newest entries once, and forgets those beyond its limit', () => {
  const [ledger, read] = [new MemoryLedger(), [] as number[]]
  const batch = { at: 1, type: 'batch', instance: 'a', firstSeq: 1, lastSeq: 1 } as const
  ledger.append(Array.from({ length: 9 }, () => ({ ...batch, data: new Uint8Array(10_000) })))
  const counted = observed(ledger, (pos) => read.push(pos))
  const view = withRecentEntries(counted, 35_000)
  const counts = [1, 7, 6].map((from) => [[...view.entries(from)].length, read.splice(0).length].join(' '))
  expect(counts).toEqual(['9 9', '3 0', '4 4'])
})
