/** Each rank's value at one step, as a bar. Choosing a rank shows its log lines. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { greatest, least } from '../../../base/extremes.ts'
import { STEP_RANKS_SHOWN } from '../../limits.ts'
import type { RankValue } from '../../types.ts'
import { cssPercent } from '../all-ranks/text.ts'
import { count, formatValue } from '../words.ts'
import type { Spot } from './load.ts'

interface Props {
  spot: Spot
  /** In the order of `outlierFirst`. */
  ranks: readonly RankValue[]
  median: number
  chosen: RankValue | undefined
  choose: (rank: RankValue) => void
}

export function RankValues({
  spot: { metric, hasAllRanks, step, lastStep },
  ranks,
  median,
  chosen,
  choose,
}: Props): JSX.Element {
  const [shown, setShown] = useState<number>(STEP_RANKS_SHOWN)
  const finite = ranks.flatMap(({ value }) => (typeof value === 'number' ? value : []))
  const [low, high] = [least(finite, 0), greatest(finite, 0)]
  const share = (length: number): string => cssPercent(length / (high - low || 1))
  const summary = `Median of ${count(ranks.length)} ranks: ${formatValue(median, metric)}; most changed first`
  const isRange = lastStep > step
  const limit = isRange
    ? 'The lowest and the highest value of any rank in these steps. A report has no finer data.'
    : 'A report has only the lowest and the highest rank.'
  const labelOf = ({ rank, value }: RankValue): string =>
    isRange ? `${value === greatest(finite) ? 'Max' : 'Min'}, rank ${rank}` : `Rank ${rank}`
  return (
    <>
      <div class="step-ranks">
        {ranks.slice(0, shown).map((one, at) => {
          const { host, value } = one
          return (
            <button
              type="button"
              key={at}
              aria-pressed={one === chosen}
              title={host}
              onClick={() => choose(one)}
            >
              <span>{labelOf(one)}</span>
              <span>
                {typeof value === 'number' && (
                  <i style={{ marginLeft: share(Math.min(0, value) - low), width: share(Math.abs(value)) }} />
                )}
              </span>
              <span data-value={value} title={String(value)}>
                {formatValue(value, metric)}
              </span>
            </button>
          )
        })}
      </div>
      <small>
        {hasAllRanks ? ranks.length > 1 && summary : limit}
        {ranks.length > shown && (
          <button type="button" class="quiet" onClick={() => setShown(4 * shown)}>
            Show more
          </button>
        )}
      </small>
    </>
  )
}
