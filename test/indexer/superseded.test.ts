import { statSync } from 'node:fs'
import { expect, test } from 'vitest'
import { SUPERSEDED_FILE_POINTS } from '../../lib/indexer/limits.ts'
import { Kind } from '../../lib/record/index.ts'
import { deliver, launchOf, newDesk } from '../state/resume-desk.ts'
import { indexInPasses } from './indexed.ts'
import { expectSameAsPoints, filesOf, parts, read, registerHooks, withLedger } from './superseded-kit.ts'

registerHooks()

test('values that merge= combines are not listed, unlike the others of the same calls', () => {
  const launch = launchOf(1, 1000)
  launch[0]!.say(Kind.define, { metric: 'loss', merge: 'mean' })
  for (let i = 0; i < 3; i++) launch[0]!.train(5, 5, () => ({ loss: i, lr: i }))
  return withLedger(deliver(newDesk(), launch).drain().ledger.list, async (ledger) => {
    await indexInPasses(ledger, 2, { parts })
    await expectSameAsPoints(ledger)
    expect((await read(ledger, 'superseded')).map(({ metric }) => metric)).toEqual(['lr', 'lr'])
  })
})

test('a long rewind takes several small files', () => {
  const [first, second] = [launchOf(1, 1000), launchOf(1, 900_000)]
  const values = Object.fromEntries(Array.from({ length: 256 }, (_, i) => [`m${i}`, 1]))
  const steps = SUPERSEDED_FILE_POINTS / 256 + 10
  first[0]!.train(0, steps, () => values)
  second[0]!.resume(0)
  return withLedger(deliver(deliver(newDesk(), first), second).drain().ledger.list, async (ledger) => {
    await indexInPasses(ledger, 1000, { parts })
    const files = filesOf(ledger, 'superseded')
    expect(files).toHaveLength(3)
    expect(files[1]).toMatch(`0${1 + SUPERSEDED_FILE_POINTS / 256}.parquet`)
    expect(await read(ledger, 'superseded', ['step'])).toHaveLength(steps * 256)
    expect(files.reduce((sum, path) => sum + statSync(path).size, 0)).toBeLessThan(2 * steps * 256)
  })
})
