/** The hyperparameters as bars, most important first. Choosing one puts it on the scatter plot's x axis. */
import type { JSX } from 'preact'
import { compareParams } from '../../model/core-groups.ts'
import type { Importance } from '../../model/core-importance.ts'
import { shortText } from '../../model/core-sweep-scale.ts'
import type { Sweep } from '../../model/core-sweep.ts'
import { IMPORTANCE_RUNS_MIN } from '../../limits.ts'
import { go } from '../store.ts'

function noteOf({ score, isSignificant, bestValues }: Importance, runs: number): string {
  if (score === null) return runs < IMPORTANCE_RUNS_MIN ? 'Too few runs' : 'Too few runs per value'
  if (score === 0) return 'No clear effect'
  if (!isSignificant) return 'May be chance'
  const texts = bestValues.toSorted(compareParams).map(shortText)
  if (texts.length === 0) return ''
  return `Best: ${texts[0] === texts.at(-1) ? texts[0] : `${texts[0]} to ${texts.at(-1)}`}`
}

export function ImportanceList({ sweep, chosen }: { sweep: Sweep; chosen: string }): JSX.Element {
  return (
    <section class="card importance">
      <h2>Hyperparameter importance</h2>
      <ol>
        {sweep.params.map((param) => (
          <li key={param.name}>
            <button aria-pressed={param.name === chosen} onClick={() => go({ param: param.name })}>
              <span class="name ellipsis" title={[param.name, ...param.alike].join(', ')}>
                {param.name}
                {param.alike.length > 0 && ` +${param.alike.length}`}
              </span>
              <small class="ellipsis">{noteOf(param, sweep.runs.length)}</small>
              <b>{param.score === null ? '–' : `${Math.round(param.score * 100)}%`}</b>
              <span class={param.isSignificant ? 'meter' : 'meter uncertain'}>
                <span style={{ width: `${(param.score ?? 0) * 100}%` }} />
              </span>
            </button>
          </li>
        ))}
      </ol>
      <small>
        The share of the variance in the runs’ ranking that each hyperparameter explains alone, beyond what
        chance does. It does not show interactions or prove a cause.
        {sweep.params.some(({ alike }) => alike.length > 0) &&
          ' “+” counts others that split the runs into the same groups.'}
      </small>
    </section>
  )
}
