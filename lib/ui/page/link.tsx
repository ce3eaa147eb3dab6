import type { ComponentChildren, JSX } from 'preact'
import { linkOf, USUAL, type View } from '../model/core-link.ts'
import { withSettings } from '../model/core-views.ts'
import { go, view } from './store.ts'

interface Props {
  /** What differs from the home page. All settings are kept. */
  to: Partial<View>
  children: ComponentChildren
  class?: string
  title?: string
  tabIndex?: number
  'aria-label'?: string
  'aria-current'?: boolean
}

/** The view that a link leads to. */
export function targetOf(to: Partial<View>): View {
  return { ...withSettings(USUAL, view.value), ...to }
}

/** A link within the page. It also works in the cell of a notebook, which has no address of its own. */
export function Link({ to, ...props }: Props): JSX.Element {
  const target = targetOf(to)
  const follow = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return
    event.preventDefault()
    go(target)
  }
  return <a {...props} href={linkOf(target)} onClick={follow} />
}
