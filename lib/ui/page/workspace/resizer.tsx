/** The handle on the sidebar's edge. Dragging or the arrow keys resize it, and a double click resets it. */
import { computed, signal } from '@preact/signals'
import type { JSX, TargetedPointerEvent } from 'preact'
import { preference } from '../preferences.ts'
import { widestOf } from '../ruler.ts'
import { labelWithin } from '../run-name.tsx'
import { filteredRuns } from '../store.ts'

const [LEAST_PX, DEFAULT_PX, MOST_PX, KEY_STEP_PX] = [220, 280, 720, 20]

/** What a row has beside its label, the widest fitted sidebar, and how many are measured. */
const [CONTROLS_PX, FITTED_PX_MAX, LABELS_MEASURED] = [120, 400, 100]

const fitted = computed(() => {
  const measured = filteredRuns.value.slice(0, LABELS_MEASURED)
  const labels = measured.map(({ id }) => labelWithin(id, FITTED_PX_MAX - CONTROLS_PX))
  const widest = Math.ceil(widestOf(labels, '500 13px system-ui'))
  return Math.max(DEFAULT_PX, Math.min(FITTED_PX_MAX, widest + CONTROLS_PX))
})
/** 0: as wide as the labels need. */
const stored = preference<number>('sidebarWidth', 0)
/** The width during a drag, which is stored only at its end. */
const dragged = signal<number | null>(null)
const bounded = (width: number): number => Math.round(Math.min(MOST_PX, Math.max(LEAST_PX, width)))

export const sidebarWidth = computed(() => bounded(dragged.value ?? (stored.value || fitted.value)))

/** The width in pixels that a row has for its label. */
export const labelRoom = computed(() => sidebarWidth.value - CONTROLS_PX)

function store(width: number): void {
  stored.value = bounded(width)
  dragged.value = null
}

function start(event: TargetedPointerEvent<HTMLElement>): void {
  event.preventDefault()
  event.currentTarget.setPointerCapture(event.pointerId)
}

function move({ currentTarget, pointerId, clientX }: TargetedPointerEvent<HTMLElement>): void {
  if (currentTarget.hasPointerCapture(pointerId)) dragged.value = clientX
}

function press({ key }: KeyboardEvent): void {
  const by = { ArrowLeft: -KEY_STEP_PX, ArrowRight: KEY_STEP_PX }[key]
  if (by !== undefined) store(sidebarWidth.peek() + by)
}

export const Resizer = (): JSX.Element => (
  <div
    class="resizer"
    role="separator"
    tabIndex={0}
    aria-label="Sidebar width"
    aria-orientation="vertical"
    aria-valuemin={LEAST_PX}
    aria-valuemax={MOST_PX}
    aria-valuenow={sidebarWidth.value}
    onPointerDown={start}
    onPointerMove={move}
    onLostPointerCapture={() => store(sidebarWidth.peek())}
    onDblClick={() => (stored.value = 0)}
    onKeyDown={press}
  />
)
