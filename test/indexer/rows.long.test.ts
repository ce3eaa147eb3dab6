/** rows/*.parquet equals `export` after every pass. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { PARTS } from '../../lib/indexer/parts.ts'
import { ROWS, rowsPart } from '../../lib/indexer/rows.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { decodeTable, linesOf } from '../bucket/kit.ts'
import { runsWithCuts } from '../derived/random-run.ts'
import { rounds } from '../setup/tier.ts'
import { expectIndexed } from './checks.ts'
import { indexInPasses, ledgerWith, withoutDerived } from './indexed.ts'

test('the rows equal those of export, whatever the reductions, rewinds, forks and passes', async () => {
  const root = mkdtempSync(join(tmpdir(), 'rz-rows-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const sizes = fc.record({
    pass: fc.integer({ min: 15, max: 120 }),
    file: fc.constantFrom(16, 64, 4096),
    plainRanks: fc.constantFrom(1, Infinity),
  })
  const law = fc.property(runsWithCuts, sizes, async ({ entries, cuts }, { pass, file, plainRanks }) => {
    const dir = mkdtempSync(join(root, 'run-'))
    const ledger = ledgerWith(dir, [])
    const parts = PARTS.map((part) => (part.key === ROWS ? rowsPart(file) : part))
    for (const cut of [...cuts, entries.length]) {
      const last = ledger.append(entries.slice(ledger.append([]), cut))
      await indexInPasses(ledger, pass, { parts, plainRanks })
      expectIndexed(ledger, last)
      const files = readdirSync(join(dir, 'rows')).map((name) => readFileSync(join(dir, 'rows', name)))
      const table = (await Promise.all(files.map((bytes) => decodeTable(bytes)))).flat()
      expect(linesOf(table)).toEqual(linesOf([...rows(withoutDerived(ledger))]))
    }
    ledger.close()
  })
  await fc.assert(law, {
    numRuns: Number(process.env['RANKZERO_TEST_ROUNDS'] ?? rounds(60)),
    endOnFailure: true,
  })
})
