/** Archived launches, over random runs. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { runsWithCuts } from '../derived/random-run.ts'
import { rounds } from '../setup/tier.ts'
import { EAGER, NEVER, replayed, shown } from './archive-kit.ts'

test('archives change nothing in a status but the lists, which are whole on request', async () => {
  let archives = 0
  const law = fc.property(runsWithCuts, ({ entries, cuts }) => {
    const [plain, state] = [shown(replayed(entries, NEVER)), replayed(entries, EAGER, cuts)]
    const { omitted, ...short } = shown(state)
    archives += state.archives.all.length
    expect({ ...short, members: plain.members, failed: plain.failed, processes: plain.processes }).toEqual(
      plain,
    )
    const left = Object.values(omitted?.members ?? {}).reduce((sum, count) => sum + count, 0)
    expect(short.members.length + left).toBe(plain.members.length)
    expect(short.failed.length + (omitted?.failed ?? 0)).toBe(plain.failed.length)
    state.archives.dissolve()
    expect(shown(state)).toEqual(plain)
  })
  await fc.assert(law, { numRuns: rounds(150) })
  expect(archives).toBeGreaterThan(0)
})
