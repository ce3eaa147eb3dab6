/** The part of a chart's menu that adds further metrics to the chart. */
import { createContext, type JSX } from 'preact'
import { useContext, useState } from 'preact/hooks'
import { OVERLAY_METRICS_MAX } from '../../limits.ts'
import { parseSearch } from '../../model/core-search.ts'
import { MiddleCut } from '../run-name.tsx'
import { count } from '../words.ts'
import { changeOptions, optionsFor } from './options.ts'

/** Metrics that are listed before and during a search. */
const [SUGGESTED, LISTED] = [4, 50]

/** All metrics of the runs on the page. */
export const OfferedMetrics = createContext<readonly string[]>([])

const endOf = (metric: string): string => /[^/_.]*$/.exec(metric.slice(-32))![0]

export function MetricPicker({ name }: { name: string }): JSX.Element {
  const [search, setSearch] = useState('')
  const added = optionsFor(name).with ?? []
  // Entries keep their place while the menu is open, whether they are checked or not.
  const [first] = useState(added)
  const { matches, error } = parseSearch(search)
  const others = useContext(OfferedMetrics).filter((one) => one !== name && matches(one))
  // `val/loss` is the likely partner of `train/loss`.
  const alike = others.filter((one) => one.endsWith(endOf(name)))
  const found = [...new Set([...first.filter(matches), ...alike, ...others])]
  const suggested = [...new Set([...found.slice(0, first.length + SUGGESTED), ...added])]
  const listed = search === '' ? suggested : found.slice(0, LISTED)
  const isFull = added.length + 1 >= OVERLAY_METRICS_MAX
  const toggle = (metric: string): void =>
    changeOptions(name, {
      with: added.includes(metric) ? added.filter((one) => one !== metric) : [...added, metric],
    })
  const hint = isFull
    ? `For more than ${OVERLAY_METRICS_MAX} metrics, search for a pattern such as val/*.`
    : found.length > listed.length
      ? `Type to search ${count(found.length - listed.length)} more.`
      : error || (found.length === 0 && 'No other metric matches.')
  return (
    <div class="metric-picker">
      <input
        type="search"
        placeholder="Add metric…"
        aria-label="Add metric"
        value={search}
        onInput={({ currentTarget }) => setSearch(currentTarget.value)}
      />
      <div>
        {listed.map((metric) => (
          <label key={metric} class="item" title={metric}>
            <input
              type="checkbox"
              checked={added.includes(metric)}
              disabled={isFull && !added.includes(metric)}
              onChange={() => toggle(metric)}
            />
            <MiddleCut text={metric} />
          </label>
        ))}
      </div>
      {hint !== false && <small class="chart-hint">{hint}</small>}
      <hr />
    </div>
  )
}
