/** The buttons of a chart: pin, expand, and a menu with its metrics, scale and downloads. */
import type { ComponentChildren, JSX } from 'preact'
import { useContext, useState } from 'preact/hooks'
import { axisOfMetric, metricOfAxis } from '../../model/core-axis.ts'
import { PATTERNS_MAX } from '../../limits.ts'
import { limitsError } from '../../model/core-scale.ts'
import { ChartItems } from '../arrange/menus.tsx'
import { opening } from '../dialog.tsx'
import { download } from '../download.ts'
import { Icon } from '../icon.tsx'
import { Menu } from '../menu.tsx'
import type { Scene } from '../plot.ts'
import { view } from '../store.ts'
import { csvOf, isExact } from './csv.ts'
import { FigureDialog } from './figure-dialog.tsx'
import { MetricPicker, OfferedMetrics } from './metric-picker.tsx'
import { changeOptions, optionsFor, patterns, pinned, togglePattern, togglePin } from './options.ts'
import { pngOf } from './png.ts'

interface Props {
  scene: Scene
  isLoading: boolean
  /** The chart shows the matches of a search. */
  isCombined: boolean
  isExpanded: boolean
  toggleExpanded: () => void
  children: ComponentChildren
}

export function Actions(props: Props): JSX.Element {
  const { scene, isLoading, isCombined, isExpanded, toggleExpanded, children } = props
  const { name, title, isLog } = scene
  const isDisabled = isLoading || scene.lines.length === 0
  return (
    <div class="chart-actions">
      {children}
      {!isExpanded && <Pin name={name} isCombined={isCombined} />}
      {!isExpanded && (
        <button
          type="button"
          class="icon"
          title="Expand"
          aria-label={`Expand ${name}`}
          onClick={toggleExpanded}
        >
          <Icon name="expand" />
        </button>
      )}
      <Menu label={`Options for ${name}`}>
        <button type="button" disabled={isDisabled} onClick={opening(<FigureDialog scene={scene} />)}>
          <Icon name="download" /> Download SVG…
        </button>
        <Downloads name={title} isDisabled={isDisabled} png={() => pngOf(scene)} csv={() => csvOf(scene)} />
        <CsvHint scene={scene} />
        <hr />
        {!isCombined && <MetricPicker name={name} />}
        <OwnAxis name={name} />
        <label>
          <input
            type="checkbox"
            checked={isLog}
            onChange={() => changeOptions(name, { isLog: isLog === view.peek().isLog ? !isLog : undefined })}
          />
          Log scale
        </label>
        <Toggle name={name} option="isLogX" label="Logarithmic x axis" />
        <Toggle name={name} option="isRaw" label="Never smooth" />
        <YRange metric={name} isLog={isLog} />
        {!isExpanded && <ChartItems name={name} />}
      </Menu>
      {isExpanded && (
        <button type="button" class="icon" title="Close" aria-label="Close" onClick={toggleExpanded}>
          <Icon name="close" />
        </button>
      )}
    </div>
  )
}

function OwnAxis({ name }: { name: string }): JSX.Element {
  const { x = '' } = optionsFor(name)
  const titles = new Map(Object.entries({ '': 'As in the toolbar', step: 'Step', time: 'Time' }))
  const axes = new Set([...titles.keys(), ...useContext(OfferedMetrics).map(axisOfMetric), x])
  return (
    <label>
      X axis
      <select
        value={x}
        onChange={(event) => changeOptions(name, { x: event.currentTarget.value || undefined })}
      >
        {[...axes].map((axis) => (
          <option key={axis} value={axis}>
            {titles.get(axis) ?? metricOfAxis(axis)}
          </option>
        ))}
      </select>
    </label>
  )
}

function Toggle(props: { name: string; option: 'isLogX' | 'isRaw'; label: string }): JSX.Element {
  const { name, option, label } = props
  const isOn = optionsFor(name)[option] === true
  const toggle = (): void => changeOptions(name, { [option]: isOn ? undefined : true })
  return (
    <label>
      <input type="checkbox" checked={isOn} onChange={toggle} />
      {label}
    </label>
  )
}

/** A pinned combined chart stays when its search is cleared. */
export function Pin({ name, isCombined }: { name: string; isCombined: boolean }): JSX.Element {
  const isPinned = (isCombined ? patterns : pinned).value.includes(name)
  const isFull = isCombined && !isPinned && patterns.value.length >= PATTERNS_MAX
  return (
    <button
      type="button"
      class="icon"
      title={isFull ? `At most ${PATTERNS_MAX} combined charts can be pinned` : 'Pin'}
      aria-label={`Pin ${name}`}
      aria-pressed={isPinned}
      disabled={isFull}
      onClick={() => (isCombined ? togglePattern : togglePin)(name)}
    >
      <Icon name="pin" />
    </button>
  )
}

interface DownloadsProps {
  /** Of the file, without its extension. */
  name: string
  isDisabled: boolean
  png: () => Promise<Blob>
  csv: () => string
}

export function Downloads({ name, isDisabled, png, csv }: DownloadsProps): JSX.Element {
  return (
    <>
      <button
        type="button"
        disabled={isDisabled}
        onClick={() => void png().then((blob) => download(`${name}.png`, blob))}
      >
        <Icon name="download" /> Download PNG
      </button>
      <button
        type="button"
        disabled={isDisabled}
        onClick={() => download(`${name}.csv`, new Blob([csv()], { type: 'text/csv' }))}
      >
        <Icon name="download" /> Download CSV
      </button>
    </>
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
  const { min, max } = optionsFor(metric)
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
