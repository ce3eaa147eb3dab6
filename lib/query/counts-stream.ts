import type { StreamCounts } from '../backend/index.ts'
import type { Ledger } from '../ledger/index.ts'
import { COUNTS_OPEN_CHARS_MAX } from '../artifact/limits.ts'
import type { CountsType } from '../record/index.ts'
import { OpenSteps } from './core-open-steps.ts'
import { CountsReader } from './counts.ts'

interface Series { type: CountsType; name: string; steps: OpenSteps }

/**
 * Histograms and confusion matrices as a stream for backends: one per name and step, merged over ranks, as
 * soon as it is whole. Numbered from 1, without end (see row-reader.ts). What comes later is in the ledger
 * only.
 */
export function* readCounts(ledger: Ledger, from: number): Generator<StreamCounts | 'busy' | 'idle', never> {
  const all = new Map<string, Series>()
  const keyOf = (type: CountsType, name: string): string => `${type} ${name}`
  const reader = new CountsReader((name, type, step) =>
    all.get(keyOf(type, name))?.steps.closed.has(step) !== true)
  const isTooMuch = (): boolean => reader.size > COUNTS_OPEN_CHARS_MAX
  let n = 0
  for (;;) {
    for (const entry of ledger.entries(reader.state.pos + 1)) {
      const heard = new Set<Series>()
      for (const { type, name, step, rank } of reader.take(entry)) {
        const series = all.get(keyOf(type, name)) ?? { type, name, steps: new OpenSteps(entry.at) }
        all.set(keyOf(type, name), series)
        series.steps.hear(rank, step)
        heard.add(series)
      }
      const isOver = isEnd(reader)
      const isForAll = isOver || (entry.type === 'note' && entry.kind === 'ended')
      for (const { type, name, steps } of isForAll ? all.values() : heard) {
        for (const step of steps.due(entry.at, isOver, isTooMuch)) {
          // Of a rival alone there is nothing.
          if (reader.has(type, name, step) && ++n >= from) {
            yield { n, time: entry.at, type, name, ...reader[type](name, step)! } as StreamCounts
          }
          reader.forget(type, name, step)
        }
      }
      yield 'busy'
    }
    yield 'idle'
  }
}

/** The run is over, and it is decided whose words count. */
const isEnd = ({ state: { session, roster } }: CountsReader): boolean =>
  (session['state'] === 'draining' || session['state'] === 'ended')
    && !roster.list.some(({ state }) => state === 'suspect')
