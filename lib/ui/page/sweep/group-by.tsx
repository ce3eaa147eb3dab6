/** The control that chooses how runs are grouped. */
import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import {
  BY_ALL_BUT_SEED,
  BY_GROUP,
  BY_NOTHING,
  explicitKey,
  isSeed,
  keyOfParams,
  paramsOfKey,
  varyingParams,
} from '../../model/core-groups.ts'
import type { RunLine } from '../../types.ts'

interface Props {
  /** The runs whose differences are offered. */
  runs: readonly RunLine[]
  /** A key of `groupRuns`, or '' for no grouping. */
  value: string
  onChange: (key: string) => void
}

export function GroupBy({ runs, value: given, onChange }: Props): JSX.Element {
  const varying = useMemo(() => varyingParams(runs), [runs])
  const value = useMemo(() => explicitKey(runs, given), [runs, given])
  const chosen = paramsOfKey(value)
  // A chosen name stays on offer when a filter leaves only one of its values.
  const names = [...new Set([...varying, ...chosen])]
  const optionsAt = (at: number): JSX.Element[] =>
    names
      .filter((name) => at === 0 || name === chosen[at] || !chosen.includes(name))
      .map((name) => (
        <option key={name} value={keyOfParams([name])}>
          {name}
        </option>
      ))
  const changeFirst = (key: string): void => {
    const [name] = paramsOfKey(key)
    onChange(name === undefined ? key : keyOfParams([...new Set([name, ...chosen.slice(1)])]))
  }
  const further = chosen.length === 0 ? [] : [...chosen.keys(), chosen.length].slice(1, names.length)
  return (
    <div class="group-by">
      <label>
        <span>Group by</span>
        <select
          aria-label="Group by"
          value={chosen.length > 0 ? keyOfParams(chosen.slice(0, 1)) : value}
          onChange={(event) => changeFirst(event.currentTarget.value)}
        >
          <option value="">None</option>
          {(value === BY_GROUP || runs.some(({ group }) => group)) && (
            <option value={BY_GROUP}>Run group</option>
          )}
          {value === BY_NOTHING && <option value={BY_NOTHING}>All runs</option>}
          {varying.some(isSeed) && <option value={BY_ALL_BUT_SEED}>All but the seed</option>}
          {names.length > 0 && <optgroup label="Hyperparameters">{optionsAt(0)}</optgroup>}
        </select>
      </label>
      {further.map((at) => (
        <label key={at}>
          <span>and</span>
          <select
            aria-label={`Grouping hyperparameter ${at + 1}`}
            value={keyOfParams(chosen.slice(at, at + 1))}
            onChange={(event) =>
              onChange(keyOfParams(chosen.toSpliced(at, 1, ...paramsOfKey(event.currentTarget.value))))
            }
          >
            <option value="">None</option>
            {optionsAt(at)}
          </select>
        </label>
      ))}
    </div>
  )
}
