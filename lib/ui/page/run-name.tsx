/** Runs as lists and legends show them: by what tells them apart. */
import { computed } from '@preact/signals'
import type { JSX } from 'preact'
import { runLabels, titleOf } from '../../reader/core-labels.ts'
import type { RunLine } from '../types.ts'
import { highlightedRun } from './highlight.ts'
import { widestOf } from './ruler.ts'
import { filteredRuns, runs, view } from './store.ts'

/** Characters at the end of a name that stay when it is cut. Seeds and variants are usually there. */
const TAIL_CHARS = 10

export const nameOf = (run: RunLine): string => titleOf(run) || run.project || run.id

let labeled: { by: string; runs: readonly RunLine[]; labels: ReadonlyMap<string, string> } = {
  by: '',
  runs: [],
  labels: new Map(),
}

const isNamedAlike = (a: RunLine, b: RunLine | undefined): boolean =>
  a === b || (a.id === b?.id && a.name === b.name && JSON.stringify(a.params) === JSON.stringify(b.params))

const labelKey = computed(() => JSON.stringify(view.value.labelBy))
export const labelBy = computed(() => JSON.parse(labelKey.value) as string[])

// Most updates of live runs change no label.
const labels = computed(() => {
  const [now, before] = [filteredRuns.value, labeled.runs]
  const by = labelKey.value
  const isSame =
    by === labeled.by && now.length === before.length && now.every((run, at) => isNamedAlike(run, before[at]))
  labeled = { by, runs: now, labels: isSame ? labeled.labels : runLabels(now, labelBy.value) }
  return labeled.labels
})

/** What tells a run from the other listed runs. */
export const labelOfRun = (id: string): string => labels.value.get(id) ?? nameOfRun(id)

const wholeLabels = computed(() => {
  // Depending on `labels` skips the updates that change none.
  const short = labels.value
  return short.size === 0 ? short : runLabels(labeled.runs, labelBy.peek(), true)
})

/** A run's label with its whole name, for text that can wrap. */
export const wholeLabelOfRun = (id: string): string => wholeLabels.value.get(id) ?? nameOfRun(id)

/**
 * A run's label with its whole name if that fits, or else `short`.
 *
 * @param room The available width in pixels.
 * @param font The weight and size of the text.
 */
export function labelWithin(id: string, room: number, font = '500 13px', short = labelOfRun(id)): string {
  const whole = wholeLabels.value.get(id) ?? short
  return whole === short || widestOf([whole], `${font} system-ui, sans-serif`) <= room ? whole : short
}

export const nameOfRun = (id: string): string => runs.value.get(id)?.name || runs.value.get(id)?.key || id

/** The accessible name of a link to a run. Speech control needs the visible label in it. */
export const spokenNameOf = (run: RunLine, room: number): string =>
  [...new Set([labelWithin(run.id, room), nameOf(run)])].join(', ')

/** One line of text that is cut in the middle if it does not fit. */
export function MiddleCut({ text }: { text: string }): JSX.Element {
  const characters = Array.from(text)
  if (characters.length <= 1.5 * TAIL_CHARS) return <span class="middle-cut ellipsis">{text}</span>
  // The end of a number would read as another number.
  const digits = /[\d.]{0,8}$/.exec(characters.slice(0, -TAIL_CHARS).join(''))?.[0].length ?? 0
  const tail = TAIL_CHARS + digits
  return (
    <span class="middle-cut split">
      <span>{characters.slice(0, -tail).join('')}</span>
      <span>{characters.slice(-tail).join('')}</span>
    </span>
  )
}

/** The room for a name in the heading of a table column, which grows with its text. */
const HEADING_PX = 280

export const RunName = ({ run, room = HEADING_PX }: { run: RunLine; room?: number }): JSX.Element => (
  <MiddleCut text={labelWithin(run.id, room)} />
)

export function clearHighlight(): void {
  highlightedRun.value = undefined
}

/** Event handlers that highlight a run's lines while the pointer is on an element. */
export const highlighting = (id: string): Record<'onPointerEnter' | 'onPointerLeave', () => void> => ({
  onPointerEnter: () => {
    highlightedRun.value = id
  },
  onPointerLeave: clearHighlight,
})
