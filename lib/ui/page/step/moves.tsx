/** The other metrics that moved at a step, or since an earlier step that the user enters. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { STEP_METRICS_SHOWN } from '../../limits.ts'
import { stepsText } from '../../model/core-axis.ts'
import type { View } from '../../model/core-link.ts'
import { Link } from '../link.tsx'
import { MiddleCut } from '../run-name.tsx'
import { useLoaded } from '../side-panel.tsx'
import { chartedRun } from '../store.ts'
import { count, formatValue } from '../words.ts'
import { StepText } from './axis.tsx'
import { loadChanges, loadMoves, type Moved, type Spot } from './load.ts'

interface Props {
  spot: Spot
  zoomed: Partial<View>
}

export function Moves({ spot, zoomed }: Props): JSX.Element {
  const [since, setSince] = useState<number | null>(null)
  const { value, note } = useLoaded(since, (isStale) =>
    since === null ? loadMoves(spot, isStale) : loadChanges(spot, since, isStale),
  )
  const none = since === null ? 'moved far from its preceding values' : 'has changed since then'
  return (
    <>
      <label class="step-since">
        Compare with {spot.axis?.metric ?? 'step'}
        <input
          type="number"
          step="any"
          placeholder="just before"
          onChange={({ currentTarget: { valueAsNumber } }) =>
            setSince(Number.isNaN(valueAsNumber) ? null : valueAsNumber)
          }
        />
      </label>
      {value?.moves.length === 0 && <p class="dim">No other metric {none}.</p>}
      {value === undefined ? note : <List {...{ spot, zoomed }} {...value} />}
    </>
  )
}

function List({ spot, zoomed, moves, compared, total, from }: Props & Moved): JSX.Element {
  return (
    <>
      <ul class="step-moves">
        {moves.slice(0, STEP_METRICS_SHOWN).map(({ metric, usual, value, rank, step, lastStep }) => (
          <li key={metric}>
            <Link to={{ ...zoomed, from, filter: metric }} title={metric}>
              <MiddleCut text={metric} />
            </Link>
            <span>
              {formatValue(usual, metric)} → <b>{formatValue(value, metric)}</b>
            </span>
            <small>
              {rank >= 0 && `rank ${rank}${step === spot.step && lastStep === undefined ? '' : ', '}`}
              {lastStep === undefined
                ? step !== spot.step && <StepText run={chartedRun(spot.run)} {...{ metric, step }} />
                : `within ${stepsText(null, step, lastStep)}`}
            </small>
          </li>
        ))}
      </ul>
      {moves.length > STEP_METRICS_SHOWN && (
        <small>{count(moves.length - STEP_METRICS_SHOWN)} more moved less. </small>
      )}
      {compared < total && (
        <small>
          Only the first {count(compared)} of {count(total)} metrics were compared.
        </small>
      )}
    </>
  )
}
