import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { byPrefix, DEFAULT_SELECTION, lineStyles, visibleOf } from '../../lib/ui/model/core-workspace.ts'
import { RUNS_VISIBLE_MAX } from '../../lib/ui/limits.ts'
import type { RunLine } from '../../lib/ui/types.ts'

/** Newest first. */
const idsOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `r${count - 1 - at}`)
const runsOf = (count: number): RunLine[] => idsOf(count).map((id) => ({ id }) as RunLine)

test('visible runs never share a style, and up to ten never share a colour', async () => {
  const all = idsOf(60)
  await fc.assert(
    fc.property(fc.shuffledSubarray(all), (visible) => {
      const styles = lineStyles(all, new Set(visible), 10)
      const used = visible.map((id) => styles.get(id)!)
      expect(new Set(used).size).toBe(visible.length)
      expect(Math.max(...used)).toBeLessThan(Math.max(10, Math.ceil(visible.length / 10) * 10))
      expect(lineStyles(all, new Set(visible.toSorted()), 10)).toEqual(styles)
    }),
  )
})

test('a new run changes no colour', () => {
  const [before, after] = [idsOf(25), idsOf(26)].map((all) => lineStyles(all, new Set(all.slice(0, 10)), 10))
  after!.delete('r25')
  expect(after).toEqual(before)
})

test('a visible run keeps its colour while others are shown and hidden', async () => {
  const all = idsOf(30)
  await fc.assert(
    fc.property(fc.array(fc.shuffledSubarray(all, { maxLength: 10 })), (selections) => {
      let before = new Map<string, number>()
      for (const visible of selections) {
        const styles = lineStyles(all, new Set(visible), 10, before)
        for (const id of visible) expect(styles.get(id)).toBe(before.get(id) ?? styles.get(id))
        before = new Map(visible.map((id) => [id, styles.get(id)!]))
        expect(new Set(before.values()).size).toBe(visible.length)
      }
    }),
  )
})

test('a chosen colour wins, and the run that had it takes another', () => {
  const styles = lineStyles(idsOf(2), new Set(idsOf(2)), 10, new Map([['r0', 0]]), new Map([['r1', 0]]))
  expect(Object.fromEntries(styles)).toEqual({ r0: 1, r1: 0 })
})

test('the newest ten runs are visible, and all of them when grouped', () => {
  expect(visibleOf(runsOf(12), DEFAULT_SELECTION, false)).toEqual(runsOf(12).slice(0, 10))
  expect(visibleOf(runsOf(12), DEFAULT_SELECTION, true)).toEqual(runsOf(12))
})

test('the first ten runs in the sort order are visible', () => {
  const runs = runsOf(12).map((run, at) => ({ ...run, params: { lr: at } }))
  expect(visibleOf(runs, DEFAULT_SELECTION, false, '-param:lr')).toEqual(runs.slice(2))
})

test('a run that the user shows stays visible when the limit is reached', () => {
  const visible = visibleOf(runsOf(5000), { others: 'all', runs: { r0: true, r4999: false } }, false)
  expect(visible).toHaveLength(RUNS_VISIBLE_MAX)
  expect([visible[0]!.id, visible.at(-1)!.id]).toEqual(['r4998', 'r0'])
})

test('sections follow the first part of a metric name', () => {
  expect([...byPrefix(['val/loss', 'lr', 'val/a/b', '/odd'])]).toEqual([
    ['val', ['val/loss', 'val/a/b']],
    ['', ['lr', '/odd']],
  ])
})
