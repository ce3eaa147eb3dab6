/** The console of the page: any part of any line is found, with its place, also while more lines come. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ConsoleLines } from '../../lib/ui/model/core-lines.ts'

const RANKS = ['0', '1', '0-3', '2,5-7']
const among: Record<string, number[]> = { 0: [0], 1: [1], '0-3': [0, 1, 2, 3], '2,5-7': [2, 5, 6, 7] }

test('a search finds what a look at each line finds', async () => {
  const word = fc.constantFrom('loss', 'LOSS', '0.5', 'a.c', 'abc', '', '\\', '(', 'ß', 'step')
  const line = fc.record({ words: fc.array(word, { maxLength: 4 }), ranks: fc.constantFrom(...RANKS) })
  await fc.assert(fc.property(
    fc.array(line, { minLength: 1, maxLength: 60 }), fc.integer({ min: 1, max: 200 }), word,
    fc.option(fc.nat(7), { nil: null }), (some, times, text, rank) => {
      const lines = new ConsoleLines()
      const all: { text: string; ranks: string }[] = []
      const check = (): void => {
        const found = all.flatMap((one, place) => {
          const isRank = rank === null || among[one.ranks]!.includes(rank)
          return isRank && one.text.toLowerCase().includes(text.toLowerCase()) ? [place] : []
        })
        expect(lines.find({ text, rank })).toEqual(found)
        for (const place of found.slice(-3)) {
          const { text: line, ranks } = all[place]!
          expect(lines.at(place)).toMatchObject({ line, ranks, time: place })
        }
      }
      for (let round = 0; round < times; round++) {
        for (const { words, ranks } of some) {
          const one = { text: words.join(' '), ranks }
          lines.add({ line: one.text, ranks, stream: null, time: all.length })
          all.push(one)
        }
        if (round === times >> 1) check()
      }
      check()
    }), { numRuns: 40 })
})
