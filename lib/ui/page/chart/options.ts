/** What the user chose for single charts. It is kept by metric name. */
import type { Signal } from '@preact/signals'
import type { Limits } from '../../model/core-scale.ts'
import { preference } from '../preferences.ts'
import { view } from '../store.ts'

export interface ChartOptions extends Limits {
  /** Overrides the toolbar's log scale. */
  isLog?: boolean | undefined
}

export const optionsFor = (metric: string): Signal<ChartOptions> =>
  preference<ChartOptions>(`chart:${metric}`, {})

export const isLogFor = (metric: string): boolean => optionsFor(metric).value.isLog ?? view.value.isLog

export function changeOptions(metric: string, change: ChartOptions): void {
  const options = optionsFor(metric)
  options.value = { ...options.peek(), ...change }
}

export const pinned = preference<string[]>('pinned', [])

export function togglePin(metric: string): void {
  const others = pinned.peek().filter((name) => name !== metric)
  pinned.value = others.length < pinned.peek().length ? others : [...others, metric]
}
