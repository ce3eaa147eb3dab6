/** Histograms and confusion matrices of a run, for who reads them as JSON. */
import { say } from '../../base/terminal.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { MergedConfusion, MergedHistogram } from '../../query/counts.ts'
import { printable } from '../../base/printable.ts'
import { noMatch } from './no-match.ts'

export const COUNTS = ['histograms', 'confusions'] as const
export type Counts = typeof COUNTS[number]

/** By name and step. `names`: globs; undefined: all. Says when none matches. */
export async function countsFrom(
  ledger: Ledger, what: Counts, names: readonly string[] | undefined,
): Promise<Iterable<MergedHistogram | MergedConfusion>> {
  const { confusionsOf, histogramsOf } = await import('../../query/counts.ts')
  const unmatched = (all: readonly string[]): void =>
    say(printable(noMatch(names?.join(' '), all, what.slice(0, -1))))
  const options = { ...names === undefined ? {} : { name: names }, unmatched }
  return (what === 'histograms' ? histogramsOf : confusionsOf)(ledger, options)
}

/** A line per name and step; a matrix with all of its rows. */
export async function* countsAsLines(
  ledger: Ledger, what: Counts, names: readonly string[] | undefined,
): AsyncGenerator<string> {
  const { matrixOf } = await import('../../record/confusion.ts')
  for (const one of await countsFrom(ledger, what, names)) {
    if (!('cells' in one)) yield `${JSON.stringify(one)}\n`
    else {
      const { cells, ...all } = one
      yield `${JSON.stringify({ ...all, matrix: matrixOf({ labels: all.labels, cells }) })}\n`
    }
  }
}
