/** The control that chooses the hyperparameters in the runs' labels. */
import type { JSX } from 'preact'
import { varyingParams } from '../../model/core-groups.ts'
import { toggled } from '../chart/options.ts'
import { Icon } from '../icon.tsx'
import { Menu } from '../menu.tsx'
import { filteredRuns, go, view } from '../store.ts'

export function LabelBy(): JSX.Element {
  const current = view.value.labelBy.join(', ') || 'Automatic'
  const trigger = (
    <>
      <bdi class="ellipsis spacer">{current}</bdi>
      <Icon name="down" />
    </>
  )
  return (
    <div class="label-by">
      <span aria-hidden="true">Label by</span>
      <Menu label="Label by" class="picker" {...{ current, trigger }}>
        <Choices />
      </Menu>
    </div>
  )
}

function Choices(): JSX.Element {
  const { labelBy } = view.value
  return (
    <>
      <button type="button" aria-current={labelBy.length === 0} onClick={() => go({ labelBy: [] })}>
        Automatic
      </button>
      {[...new Set([...varyingParams(filteredRuns.value), ...labelBy])].map((name) => (
        <label key={name}>
          <input
            type="checkbox"
            checked={labelBy.includes(name)}
            onChange={() => go({ labelBy: toggled(labelBy, name) })}
          />
          <bdi class="ellipsis">{name}</bdi>
        </label>
      ))}
    </>
  )
}
