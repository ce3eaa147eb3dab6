/** Previews a chart as an SVG figure, with fields for its title, axis labels and legend. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { metricOfAxis } from '../../model/core-axis.ts'
import { svgOf, type Figure, type FigureAxis } from '../../model/core-figure.ts'
import { evenTicks, logTicks, type Range } from '../../model/core-scale.ts'
import { isInBytes, tickLabels } from '../../model/core-units.ts'
import { Dialog } from '../dialog.tsx'
import { download } from '../download.ts'
import { drawnLines, xLabels, type Scene } from '../plot.ts'
import { COLOURS, onWhite } from '../words.ts'
import { RANK_LINE } from './lines.ts'
import { labelOf } from './png.ts'
import { notesOf } from './scene.ts'

const TICKS_MAX = 8

function axisOf(
  range: Range,
  isLog: boolean,
  base: number,
  textsOf: (ticks: number[]) => string[],
): Omit<FigureAxis, 'label'> {
  const values = isLog ? logTicks(range, TICKS_MAX) : evenTicks(range, TICKS_MAX, base)
  const texts = textsOf(values)
  const ticks = values.map((value, at) => ({ value, text: texts[at] ?? '' }))
  return { range, isLog, ticks: ticks.filter(({ text }) => text !== '') }
}

function figureOf(scene: Scene, [title = '', xLabel = '', yLabel = '', ...labels]: string[]): Figure {
  const { axis, metric, smoothing } = scene
  // Round numbers of seconds are not round in minutes or hours.
  const xTexts = (ticks: number[]): string[] => (axis === 'time' ? tickLabels(ticks) : xLabels(axis, ticks))
  const yTexts = (ticks: number[]): string[] => tickLabels(ticks, metric)
  const notes = notesOf(scene).filter((note) => !note.startsWith('log'))
  return {
    title,
    note: [...(smoothing > 0 ? [`smoothing ${smoothing}`] : []), ...notes].join(' · '),
    x: { label: xLabel, ...axisOf(scene.x, scene.isLogX, 1, xTexts) },
    y: { label: yLabel, ...axisOf(scene.y, scene.isLog, isInBytes(metric) ? 1024 : 1, yTexts) },
    lines: drawnLines(scene).map((line, at) => ({
      ...line,
      label: labels[at] ?? '',
      colour: onWhite(line.colour) ?? COLOURS[line.id === RANK_LINE ? 1 : 0] ?? '',
      isBold: line.isBaseline === true,
    })),
  }
}

export function FigureDialog({ scene }: { scene: Scene }): JSX.Element {
  const xLabel = metricOfAxis(scene.axis) ?? (scene.axis === 'time' ? 'Time (s)' : 'Step')
  const labels = drawnLines(scene).map((line) => labelOf(line, scene))
  const [texts, setTexts] = useState([scene.title, xLabel, scene.metric || 'Value', ...labels])
  const names = ['Title', 'X axis', 'Y axis', ...labels.map((_, at) => `Line ${at + 1}`)]
  const svg = svgOf(figureOf(scene, texts))
  const submit = (): Promise<void> =>
    Promise.resolve(download(`${scene.title}.svg`, new Blob([svg], { type: 'image/svg+xml' })))
  return (
    <Dialog title="Download SVG" action="Download" submit={submit} isWide>
      <div class="figure-editor">
        <img src={`data:image/svg+xml,${encodeURIComponent(svg)}`} alt="Preview of the figure" />
        <div>
          {names.map((name, at) => (
            <label key={name}>
              {name}
              <input
                value={texts[at]}
                onInput={({ currentTarget }) => setTexts(texts.with(at, currentTarget.value))}
              />
            </label>
          ))}
        </div>
      </div>
    </Dialog>
  )
}
