/** How the user has arranged the charts. It is part of the layout, and so of links and saved views. */
import { computed, signal } from '@preact/signals'
import { createContext } from 'preact'
import { arrangementOf, BLANK, type Arrangement, type ChartSection } from '../../model/core-sections.ts'
import { preference } from '../preferences.ts'

export const PINNED = 'pinned'

const stored = preference<readonly unknown[]>('sections', [])
export const arrangement = computed(() => arrangementOf(stored.value))
export const hiddenCharts = preference<string[]>('hiddenCharts', [])
/** 0: as many as fit. */
export const chartColumns = preference<number>('chartColumns', 0)
/** The ID of the section whose title and text are being edited. */
export const edited = signal('')
/** By section: what is typed so far. A filter or a search can take the form off the page meanwhile. */
export const drafts = signal<ReadonlyMap<string, Pick<ChartSection, 'title' | 'text'>>>(new Map())

export interface Placed {
  section: ChartSection
  /** All sections on the page but the pinned one. */
  shown: Arrangement
}

/** Null where charts cannot be arranged, as in the results of a search. */
export const Place = createContext<Placed | null>(null)

export function arrange(next: Arrangement): void {
  stored.value = next
}

export function addSection(): void {
  const id = Date.now().toString(36)
  arrange([{ ...BLANK, id, title: 'New section' }, ...arrangement.peek()])
  edited.value = id
}

/** An element that moves loses the focus. This gives it to the menu of a chart, or else of its section. */
export function refocus(id: string, name = ''): void {
  setTimeout(() => {
    const section = document.querySelector(`[data-section="${CSS.escape(id)}"]`)
    const menu = section?.querySelector(`[data-chart="${CSS.escape(name)}"] button[aria-expanded]`)
    const target =
      menu ?? section?.querySelector('.section-head > button') ?? document.querySelector('.layout-menu')
    if (target instanceof HTMLElement) target.focus()
  })
}
