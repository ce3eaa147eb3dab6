/** What the user chose for single charts. It is part of the view, and kept by the chart's name. */
import { computed, type Signal } from '@preact/signals'
import { PATTERNS_MAX } from '../../limits.ts'
import { withOptions, type ChartOptions } from '../../model/core-chart-options.ts'
import { preference } from '../preferences.ts'
import { go, view } from '../store.ts'

/** Earlier releases stored the log scale and y range with the layout. They apply until they are changed. */
const storedOptions = (name: string): Signal<ChartOptions> => preference<ChartOptions>(`chart:${name}`, {})

export const optionsFor = (name: string): ChartOptions =>
  view.value.charts.find((one) => one.name === name) ?? storedOptions(name).value

export function changeOptions(name: string, change: ChartOptions): void {
  go({ charts: withOptions(view.peek().charts, name, { ...optionsFor(name), ...change }) })
  if (Object.keys(storedOptions(name).peek()).length > 0) storedOptions(name).value = {}
}

export const toggled = (names: readonly string[], name: string): string[] =>
  names.includes(name) ? names.filter((one) => one !== name) : [...names, name]

export const pinned = preference<string[]>('pinned', [])

export function togglePin(metric: string): void {
  pinned.value = toggled(pinned.peek(), metric)
}

const listed = computed(() => view.value.patterns)
/** The searches of the pinned combined charts. A link may list any number. */
export const patterns = computed(() => [...new Set(listed.value)].slice(0, PATTERNS_MAX))

export const togglePattern = (search: string): void => go({ patterns: toggled(patterns.peek(), search) })
