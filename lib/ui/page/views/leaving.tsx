/** Asks before the text that was written in a temporary view is lost. */
import { arrangementOf } from '../../model/core-sections.ts'
import { extrasOf, type Layout } from '../../model/core-views.ts'
import { Dialog, opening } from '../dialog.tsx'
import { ownLayout, temporary } from '../preferences.ts'

function textsOf(layout: Layout | null): string[] {
  const sections = layout?.['sections']
  return arrangementOf(Array.isArray(sections) ? sections : []).flatMap(({ text }) => text || [])
}

export function hasUnsavedText(): boolean {
  const shown = temporary.peek()
  if (shown === null) return false
  const saved = new Set([extrasOf(shown.link ?? '').layout, ownLayout()].flatMap(textsOf))
  return textsOf(shown.layout).some((text) => !saved.has(text))
}

/** A click handler for what replaces the view on screen. */
export const leaving = (leave: () => unknown) => (): void => {
  if (!hasUnsavedText()) return void leave()
  opening(
    <Dialog title="Discard text" submit={() => Promise.resolve(void leave())} action="Discard" isDanger>
      <p>The text that you wrote in this view is not saved. To keep it, cancel and choose Save.</p>
    </Dialog>,
  )()
}
