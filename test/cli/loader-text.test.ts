import { expect, it } from 'vitest'
import { loaderFields } from '../../lib/cli/status/loader-text.ts'

function lineOf(dataMs: number[], { steps = 100, worldSize = dataMs.length } = {}): string | undefined {
  const ranks = dataMs.map((data, rank) => {
    return { rank, host: 'h', steps, meanMs: { data, compute: 20, gc: 0, compile: 500, wait: 80 - data } }
  })
  return loaderFields([{ worldSize, ranks }])[0]?.[1]
}

it('says when the loader dominates the step on all ranks', () => {
  expect(lineOf([75, 70])).toMatch(/^all ranks wait for the DataLoader for at least 70% of each step; try /)
  expect(lineOf([75])).toMatch(/^rank 0 waits for the DataLoader for 75% of each step/)
})

it('says nothing about one slow loader, the first steps, or ranks that are not timed', () => {
  const lines = [lineOf([75, 5]), lineOf([75, 70], { steps: 3 }), lineOf([75, 70], { worldSize: 3 })]
  expect(lines).toEqual([undefined, undefined, undefined])
})
