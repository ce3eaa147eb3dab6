/** A run's wall time as one bar of useful and lost time. */
import type { JSX } from 'preact'
import type { Goodput } from '../../../record/diagnosis.ts'
import { count, formatDuration } from '../words.ts'
import { cssPercent } from './text.ts'

export function GoodputCard({ goodput }: { goodput: Goodput }): JSX.Element {
  const { role, share, wallMs, usefulMs, lostMs, restarts, repeatedSteps } = goodput
  const repeated = repeatedSteps === null ? 'Repeated steps' : `Repeated steps (${count(repeatedSteps)})`
  const parts = [
    { kind: 'useful', label: 'Useful steps', ms: usefulMs },
    { kind: 'startup', label: 'Startup', ms: lostMs.startup },
    { kind: 'stragglers', label: 'Stragglers', ms: lostMs.stragglers },
    { kind: 'hangs', label: 'Hangs', ms: lostMs.hangs },
    { kind: 'restarts', label: `Restarts (${count(restarts)})`, ms: lostMs.restarts },
    { kind: 'repeated', label: repeated, ms: lostMs.repeatedSteps },
    { kind: 'other', label: 'Other', ms: lostMs.other },
  ].filter(({ kind, ms }) => ms > 0 || kind === 'useful')
  const percent = (ms: number): string => `${((100 * ms) / Math.max(1, wallMs)).toFixed(1)}%`
  return (
    <section class="card goodput" aria-label="Goodput">
      <div class="card-head">
        <h2>
          Goodput {repeatedSteps === null && 'at most '}
          {(100 * share).toFixed(1)}%
        </h2>
        <small>
          {formatDuration(usefulMs)} in useful steps{role !== undefined && ` of ${role}`} and{' '}
          {formatDuration(wallMs - usefulMs)} lost, of {formatDuration(wallMs)}
          {repeatedSteps === null && '. Repeated steps are unknown: an attempt logged no step numbers'}
        </small>
      </div>
      <div class="stack" aria-hidden="true">
        {parts.map(({ kind, label, ms }) => (
          <i class={`fill ${kind}`} style={{ width: cssPercent(ms / wallMs) }} title={label} key={kind}>
            <span>{label}</span>
          </i>
        ))}
      </div>
      <ul class="fills">
        {parts.map(({ kind, label, ms }) => (
          <li key={kind}>
            <i class={`fill ${kind}`} /> {label} <b>{formatDuration(ms)}</b> <small>{percent(ms)}</small>
          </li>
        ))}
      </ul>
    </section>
  )
}
