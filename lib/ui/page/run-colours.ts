/** The colour and dash pattern of each run. A component or an effect that reads them follows changes. */
import { computed, effect, signal } from '@preact/signals'
import { fixedStyles } from '../model/core-report.ts'
import { lineStyles } from '../model/core-workspace.ts'
import { preference } from './preferences.ts'
import { allRuns, isLoaded, visibleRuns } from './store.ts'
import { report } from './views/report.ts'
import { colourOf, COLOURS } from './words.ts'

/** Dash patterns in pixels, for more visible runs than there are colours. */
const DASHES: readonly (readonly number[])[] = [[], [6, 4], [2, 3], [10, 3, 2, 3]]

const scheme = matchMedia('(prefers-color-scheme: dark)')
export const isDark = signal(scheme.matches)
scheme.addEventListener('change', () => {
  isDark.value = scheme.matches
})

/** The place in the palette that the user has chosen, by run ID. */
const chosen = preference<Record<string, number>>('colours', {})
/** The styles of the visible runs, which they keep while other runs are shown and hidden. */
let kept = new Map<string, number>()
/** The same for reloads and links. It is empty while those would arrive at the same styles anyway. */
const stored = preference<Record<string, number>>('keptStyles', {})
let written = stored.peek()

function stylesAfter(before: ReadonlyMap<string, number>): Map<string, number> {
  const visible = visibleRuns.value.map(({ id }) => id)
  return lineStyles(
    // The list arrives newest first. Counting from its growing end would change all colours with each part.
    (isLoaded.value ? allRuns.value : allRuns.value.toReversed()).map(({ id }) => id),
    new Set(visible),
    COLOURS.length,
    before,
    fixedStyles(report.value, new Set(visible), chosen.value, COLOURS.length),
  )
}

export const styles = computed(() => {
  // Another layout has been loaded, which can hold anything.
  if (stored.value !== written) {
    written = stored.value
    kept = new Map(Object.entries(written).filter(([, style]) => Number.isInteger(style) && style >= 0))
  }
  const all = stylesAfter(kept)
  if (isLoaded.value) kept = new Map(visibleRuns.value.map(({ id }) => [id, all.get(id) ?? 0]))
  return all
})

/** Stores the styles whenever they change. Returns what stops it. */
export const storeStyles = (): (() => void) =>
  effect(() => {
    if (!isLoaded.value) return
    const [now, fresh] = [styles.value, stylesAfter(new Map())]
    const isFresh = [...kept.keys()].every((id) => now.get(id) === fresh.get(id))
    const next = isFresh ? {} : Object.fromEntries(kept)
    if (JSON.stringify(next) !== JSON.stringify(stored.peek())) stored.value = written = next
  })

/** Null returns to the automatic colour. */
export function chooseColour(id: string, at: number | null): void {
  const others = Object.entries(chosen.peek()).filter(([other]) => other !== id)
  kept.delete(id)
  chosen.value = Object.fromEntries(at === null ? others : [...others, [id, at]])
}

export const palette = computed(() => ({
  isDark: isDark.value,
  colours: COLOURS.map((_, at) => colourOf(at)),
}))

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
