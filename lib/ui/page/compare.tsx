/** Several runs, a line each: which colour is whose, what differs between them, and which is best. */
import type { JSX } from 'preact'
import { bestOf, commonMetrics, differences } from '../core-list.ts'
import type { RunLine } from '../types.ts'
import { go, view } from './store.ts'
import { brief, colourOf, duration, sign, titleOf } from './words.ts'

/** The tab "differences" has all. */
const [PARAMS_SHOWN, METRICS_SHOWN] = [6, 4]

export function Compare({ runs }: { runs: readonly RunLine[] }): JSX.Element {
  const params = differences(runs).filter(({ differs }) => differs)
  const bests = commonMetrics(runs, METRICS_SHOWN).map((metric) => bestOf(runs, metric))
  return (
    <div class="compare">
      <table class="table">
        <thead>
          <tr>
            <th>run</th>
            <th>duration</th>
            {params.slice(0, PARAMS_SHOWN).map(({ key }) => (
              <th key={key}>{key}</th>
            ))}
            {params.length > PARAMS_SHOWN && (
              <th>
                <button type="button" onClick={() => go({ tab: 'about' })}>
                  {params.length - PARAMS_SHOWN} more
                </button>
              </th>
            )}
            {bests.map(({ metric, how }) => (
              <th key={metric} class="number">
                {metric} <small>{how}</small>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {runs.map((run, at) => (
            <tr key={run.id}>
              <td>
                <Name run={run} />
              </td>
              <td>{duration(run.durationMs)}</td>
              {params.slice(0, PARAMS_SHOWN).map(({ key, values }) => (
                <td key={key}>{values[at] ?? '–'}</td>
              ))}
              {params.length > PARAMS_SHOWN && <td />}
              {bests.map(({ metric, values, best }) => (
                <td key={metric} class="number">
                  {values[at] === best && best !== null ? (
                    <strong>★ {brief(best)}</strong>
                  ) : (
                    brief(values[at])
                  )}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

function Name({ run }: { run: RunLine }): JSX.Element {
  const { text, kind } = sign(run.state, run.status)
  return (
    <button
      type="button"
      class="name"
      title={`${run.id}: ${run.verdict.text}`}
      onClick={() => go({ runs: [run.id] })}
    >
      <i class="colour" style={{ background: colourOf(view.value.runs.indexOf(run.id)) }} />{' '}
      <span class={`sign ${kind}`}>{text}</span> {titleOf(run)} <small>{run.id.slice(-6)}</small>
    </button>
  )
}
