import type { ComponentChildren, JSX, TargetedKeyboardEvent } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Icon } from './icon.tsx'

/** Distance (px) from the button and from the edges of the window. */
const GAP_PX = 4

interface Props {
  /** The accessible name and tooltip of the button. */
  label: string
  /** The content of the button; by default a "more" icon. */
  trigger?: ComponentChildren
  /** The choice that the button shows. */
  current?: string
  /** The class of the button. */
  class?: string
  tabIndex?: number | undefined
  /** Rendered only while open. A click on a button that is a direct child closes the menu. */
  children: ComponentChildren
}

/** A button with a popover. Escape or a click elsewhere closes it, and no scrolling container clips it. */
export function Menu({ label, trigger, current, class: kind, tabIndex, children }: Props): JSX.Element {
  const button = useRef<HTMLButtonElement>(null)
  const panel = useRef<HTMLDivElement>(null)
  const [isOpen, setOpen] = useState(false)
  useLayoutEffect(() => {
    button.current!.popoverTargetElement = panel.current
  }, [])
  useLayoutEffect(() => {
    if (!isOpen) return undefined
    const fit = (): void => place(panel.current!, button.current!.getBoundingClientRect())
    fit()
    itemsOf(panel.current!)[0]?.focus({ preventScroll: true })
    // Items that arrive from the server can make it wider.
    const items = new MutationObserver(fit)
    items.observe(panel.current!, { childList: true })
    return () => items.disconnect()
  }, [isOpen])
  const closeAfterChoice = ({ target }: MouseEvent): void => {
    if ((target as Element).closest('button, a')?.parentElement === panel.current)
      panel.current?.hidePopover()
  }
  return (
    <>
      <button
        ref={button}
        type="button"
        class={kind ?? (trigger === undefined ? 'icon' : '')}
        title={label}
        tabIndex={tabIndex}
        aria-label={current === undefined ? label : `${label}: ${current}`}
        aria-expanded={isOpen}
      >
        {trigger ?? <Icon name="more" />}
      </button>
      <div
        ref={panel}
        class="menu"
        popover="auto"
        role="group"
        aria-label={label}
        style={{ opacity: isOpen ? 1 : 0 }}
        onToggle={({ currentTarget }) => setOpen(currentTarget.matches(':popover-open'))}
        onClick={closeAfterChoice}
        onKeyDown={moveFocus}
      >
        {isOpen && children}
      </div>
    </>
  )
}

const itemsOf = (panel: HTMLElement): HTMLElement[] => [
  ...panel.querySelectorAll<HTMLElement>('button:enabled, input:enabled, select:enabled, a'),
]

function moveFocus(event: TargetedKeyboardEvent<HTMLElement>): void {
  // The page's shortcuts do not apply inside a menu.
  event.stopPropagation()
  const by = { ArrowDown: 1, ArrowUp: -1 }[event.key]
  if (by === undefined || event.target instanceof HTMLSelectElement) return
  event.preventDefault()
  const items = itemsOf(event.currentTarget)
  items.at((items.indexOf(event.target as HTMLElement) + by) % items.length)?.focus()
}

/** Below the button, or above it if only that has room. */
function place(panel: HTMLElement, anchor: DOMRect): void {
  const { style } = panel
  const [below, above] = [innerHeight - anchor.bottom, anchor.top]
  const isAbove = panel.scrollHeight + 2 * GAP_PX > below && above > below
  style.maxHeight = `${(isAbove ? above : below) - 2 * GAP_PX}px`
  style.top = isAbove ? '' : `${anchor.bottom + GAP_PX}px`
  style.bottom = isAbove ? `${innerHeight - anchor.top + GAP_PX}px` : ''
  const fitsRight = anchor.left + panel.offsetWidth + GAP_PX <= innerWidth
  style.left = `${Math.max(GAP_PX, fitsRight ? anchor.left : anchor.right - panel.offsetWidth)}px`
}
