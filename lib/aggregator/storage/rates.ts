/** Appends the total and the rate of each count that has `define(rate=True)`. */
import { printable } from '../../base/printable.ts'
import type { Notice } from '../../journal/notices.ts'
import { RateReader } from '../../query/rates.ts'
import type { State } from '../../state/index.ts'
import type { Rate } from '../../state/rows/rates.ts'
import type { Part } from '../part.ts'
import { LedgerTask, type TaskOptions } from './ledger-tasks.ts'

export function rateWriter(options: TaskOptions): LedgerTask {
  const { state, committer, clock } = options
  const readers = new Map<Rate, RateReader>()
  return new LedgerTask(options, {
    what: 'derive totals and rates',
    due: () => Number(dueRates(state).length > 0),
    isUrgent: () => false,
    *read() {
      const drafts = []
      for (const rate of dueRates(state)) {
        const reader = readers.get(rate) ?? new RateReader(committer.ledger, state, rate)
        readers.set(rate, reader)
        drafts.push(...(yield* reader.read(clock)))
      }
      return drafts
    },
  })
}

/** Which rows survive is unknown until a rewind has its cut. */
export const dueRates = ({ rates, timeline, isEnding }: State): Rate[] =>
  timeline.awaitsCut ? [] : [...rates.all.values()].filter((rate) => rates.dueBelow(rate, isEnding) !== null)

export const rateNotices = (state: State): Part => ({
  get isBusy() {
    return dueRates(state).length > 0
  },
  get notices(): Notice[] {
    return [...state.rates.all.values()].flatMap((rate) => {
      const [series, { id, name }] = [state.rates.collisionOf(rate), rate.count]
      const line =
        `the script logs '${series}' itself, so '${name}' gets no total and no rate. ` +
        'Rename that metric, or remove rate from define().'
      return series === undefined ? [] : { id: `rate:${id}`, line: printable(line) }
    })
  },
})
