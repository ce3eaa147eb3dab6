/** Run names as lists show them: without the words that they share, and with their end always visible. */
import { computed } from '@preact/signals'
import type { JSX } from 'preact'
import { shortNames } from '../model/core-names.ts'
import type { RunLine } from '../types.ts'
import { highlightedRun } from './highlight.ts'
import { filteredRuns } from './store.ts'

/** Characters at the end of a name that stay when it is cut. Seeds and variants are usually there. */
const TAIL_CHARS = 10

export const nameOf = ({ name, project, id }: RunLine): string => name || project || id

// As one text, so that the updates of live runs do not shorten all names again.
const listedNames = computed(() => filteredRuns.value.map(nameOf).join('\0'))
const short = computed(() => shortNames(listedNames.value.split('\0')))

/** The part of a name that tells it from the other listed runs. Charts append an ID to a repeated name. */
export function shortName(label: string): string {
  const name = label.replace(/ \(\w{6}\)$/, '')
  return short.value.get(label) ?? (short.value.get(name) ?? name) + label.slice(name.length)
}

/** One line of text that is cut in the middle if it does not fit. */
export function MiddleCut({ text }: { text: string }): JSX.Element {
  const characters = Array.from(text)
  if (characters.length <= 1.5 * TAIL_CHARS) return <span class="middle-cut ellipsis">{text}</span>
  return (
    <span class="middle-cut split">
      <span>{characters.slice(0, -TAIL_CHARS).join('')}</span>
      <span>{characters.slice(-TAIL_CHARS).join('')}</span>
    </span>
  )
}

export const RunName = ({ run }: { run: RunLine }): JSX.Element => <MiddleCut text={shortName(nameOf(run))} />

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
