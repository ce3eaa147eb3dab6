/** The buttons of a chart: pin, expand, and a menu with its scale and downloads. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { limitsError } from '../../model/core-scale.ts'
import { download } from '../download.ts'
import { Icon } from '../icon.tsx'
import { Menu } from '../menu.tsx'
import type { Scene } from '../plot.ts'
import { view } from '../store.ts'
import { csvOf, isExact } from './csv.ts'
import { changeOptions, optionsFor, pinned, togglePin } from './options.ts'
import { pngOf } from './png.ts'

interface Props {
  scene: Scene
  isLoading: boolean
  isExpanded: boolean
  toggleExpanded: () => void
}

export function Actions({ scene, isLoading, isExpanded, toggleExpanded }: Props): JSX.Element {
  const { metric, isLog } = scene
  const isIncomplete = isLoading || scene.lines.length === 0
  return (
    <div class="chart-actions">
      {!isExpanded && (
        <button
          type="button"
          class="icon"
          title="Pin"
          aria-label={`Pin ${metric}`}
          aria-pressed={pinned.value.includes(metric)}
          onClick={() => togglePin(metric)}
        >
          <Icon name="pin" />
        </button>
      )}
      {!isExpanded && (
        <button
          type="button"
          class="icon"
          title="Expand"
          aria-label={`Expand ${metric}`}
          onClick={toggleExpanded}
        >
          <Icon name="expand" />
        </button>
      )}
      <Menu label={`Options for ${metric}`}>
        <label>
          <input
            type="checkbox"
            checked={isLog}
            onChange={() =>
              changeOptions(metric, { isLog: isLog === view.peek().isLog ? !isLog : undefined })
            }
          />
          Log scale
        </label>
        <YRange metric={metric} isLog={isLog} />
        <hr />
        <button
          type="button"
          disabled={isIncomplete}
          onClick={() => void pngOf(scene).then((png) => download(`${metric}.png`, png))}
        >
          <Icon name="download" /> Download PNG
        </button>
        <button
          type="button"
          disabled={isIncomplete}
          onClick={() => download(`${metric}.csv`, new Blob([csvOf(scene)], { type: 'text/csv' }))}
        >
          <Icon name="download" /> Download CSV
        </button>
        <CsvHint scene={scene} />
      </Menu>
      {isExpanded && (
        <button type="button" class="icon" title="Close" aria-label="Close" onClick={toggleExpanded}>
          <Icon name="close" />
        </button>
      )}
    </div>
  )
}

const CsvHint = ({ scene }: { scene: Scene }): JSX.Element | null =>
  isExact(scene) ? null : (
    <small class="chart-hint">
      The CSV summarizes step ranges. For every row, zoom in or run <code>rankzero export</code>.
    </small>
  )

/** Only valid limits are stored; the text stays in the fields while it is being typed. */
function YRange({ metric, isLog }: { metric: string; isLog: boolean }): JSX.Element {
  const { min, max } = optionsFor(metric).peek()
  const [texts, setTexts] = useState({ min: String(min ?? ''), max: String(max ?? '') })
  const numberOf = (text: string): number | undefined => (text.trim() === '' ? undefined : Number(text))
  const limitsOf = (typed: typeof texts) => ({ min: numberOf(typed.min), max: numberOf(typed.max) })
  const error = limitsError(limitsOf(texts), isLog)
  const type = (next: typeof texts): void => {
    setTexts(next)
    if (limitsError(limitsOf(next), isLog) === '') changeOptions(metric, limitsOf(next))
  }
  return (
    <div class="chart-range">
      {(['min', 'max'] as const).map((end) => (
        <label key={end} class="field">
          Y {end}
          <input
            type="text"
            placeholder="auto"
            value={texts[end]}
            aria-invalid={error !== ''}
            onInput={({ currentTarget }) => type({ ...texts, [end]: currentTarget.value })}
          />
        </label>
      ))}
      {error !== '' && (
        <p class="field-error" role="alert">
          {error}
        </p>
      )}
    </div>
  )
}
