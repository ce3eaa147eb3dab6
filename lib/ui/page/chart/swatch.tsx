import type { JSX } from 'preact'
import type { Line } from './lines.ts'

/** A short piece of a line, with its color and dash pattern. */
export function Swatch({ line }: { line: Pick<Line, 'colour' | 'dash'> }): JSX.Element {
  return (
    <svg class="line-swatch" viewBox="0 0 20 8" aria-hidden="true">
      <path d="M0 4h20" stroke={line.colour} stroke-dasharray={line.dash.join(' ')} />
    </svg>
  )
}
