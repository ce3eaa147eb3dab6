/** The list of superseded points, over random runs. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { runsWithCuts } from '../derived/random-run.ts'
import { indexInPasses, withoutDerived } from './indexed.ts'
import { expectSameAsPoints, parts, registerHooks, withLedger } from './superseded-kit.ts'

registerHooks()

test('the files list what points() marks, at any moment of a live run', async () => {
  let listed = 0
  const property = fc.property(runsWithCuts, fc.integer({ min: 8, max: 80 }), ({ entries, cuts }, size) =>
    withLedger([], async (ledger) => {
      for (const [i, cut] of cuts.entries()) {
        ledger.append(entries.slice(cuts[i - 1] ?? 0, cut))
        await indexInPasses(ledger, size, { parts })
        listed += await expectSameAsPoints(ledger)
      }
      const options = { samples: 7, steps: [3, 60] as const }
      expect([...rows(ledger, options)]).toEqual([...rows(withoutDerived(ledger), options)])
      expect([...points(ledger, options)]).toEqual([...points(withoutDerived(ledger), options)])
    }),
  )
  const numRuns = Number(process.env['RANKZERO_TEST_ROUNDS'] ?? 5)
  await fc.assert(property, { numRuns, endOnFailure: true })
  expect(listed).toBeGreaterThan(0)
})
