/** The colour and dash pattern of each run. A component or an effect that reads them follows changes. */
import { computed, signal } from '@preact/signals'
import { lineStyles } from '../model/core-workspace.ts'
import { allRuns, isLoaded, visibleRuns } from './store.ts'
import { colourOf, COLOURS } from './words.ts'

/** Dash patterns in pixels, for more visible runs than there are colours. */
const DASHES: readonly (readonly number[])[] = [[], [6, 4], [2, 3], [10, 3, 2, 3]]

const scheme = matchMedia('(prefers-color-scheme: dark)')
export const isDark = signal(scheme.matches)
scheme.addEventListener('change', () => {
  isDark.value = scheme.matches
})

const styles = computed(() =>
  lineStyles(
    // The list arrives newest first. Counting from its growing end would change all colours with each part.
    (isLoaded.value ? allRuns.value : allRuns.value.toReversed()).map(({ id }) => id),
    new Set(visibleRuns.value.map(({ id }) => id)),
    COLOURS.length,
  ),
)
const palette = computed(() => ({ isDark: isDark.value, colours: COLOURS.map((_, at) => colourOf(at)) }))

export const colourOfRun = (id: string): string =>
  palette.value.colours[(styles.value.get(id) ?? 0) % COLOURS.length]!

/** The line style of the n-th group of runs. */
export const styleOfGroup = (at: number): { colour: string; dash: number[] } => ({
  colour: palette.value.colours[at % COLOURS.length]!,
  dash: [...DASHES[Math.floor(at / COLOURS.length) % DASHES.length]!],
})

/** Empty for a solid line. */
export const dashOfRun = (id: string): number[] => [
  ...DASHES[Math.floor((styles.value.get(id) ?? 0) / COLOURS.length) % DASHES.length]!,
]
