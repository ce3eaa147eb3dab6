import { signal } from '@preact/signals'

/** The id of the run under the pointer in a run list. Charts draw its lines on top and dim the others. */
export const highlightedRun = signal<string | undefined>(undefined)

/** The run whose line is nearest to the pointer in a chart. The other charts emphasize it too. */
export const pointedRun = signal<string | undefined>(undefined)
