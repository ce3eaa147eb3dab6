/** The panel at the right edge. There is one at a time, and the page beside it stays usable. */
import { signal } from '@preact/signals'
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { Icon } from './icon.tsx'
import { errorText } from './request.ts'
import { follow, go, view } from './store.ts'

const opened = signal<{ content: JSX.Element; page: string; opener: Element | null } | null>(null)

function pageKey(): string {
  const { section, runs, tab, artifact } = view.value
  return JSON.stringify([section, runs, tab, artifact])
}

/** The panel belongs to the current page and tab, so Back from one of its links shows it again. */
export function openPanel(content: JSX.Element): void {
  const isInside = document.activeElement?.closest('.side-panel')
  const opener = isInside ? (opened.peek()?.opener ?? null) : document.activeElement
  opened.value = { content, page: pageKey(), opener }
}

function closePanel(): void {
  const opener = opened.peek()?.opener
  if (view.peek().point !== null) go({ point: null })
  opened.value = null
  if (opener instanceof HTMLElement) opener.focus()
}

export const OpenPanel = ({ otherwise }: { otherwise: JSX.Element }): JSX.Element =>
  opened.value?.page === pageKey() ? opened.value.content : otherwise

interface Props {
  title: string
  subject: ComponentChildren
  /** Further buttons, beside the title. */
  actions?: ComponentChildren
  children: ComponentChildren
}

export function SidePanel({ title, subject, actions, children }: Props): JSX.Element {
  const panel = useRef<HTMLElement>(null)
  useEffect(() => {
    panel.current?.focus()
    const press = (event: KeyboardEvent): void => {
      if (event.key !== 'Escape' || document.querySelector('dialog[open], :popover-open') !== null) return
      event.stopPropagation()
      closePanel()
    }
    addEventListener('keydown', press, true)
    return () => removeEventListener('keydown', press, true)
  }, [])
  return (
    <aside class="side-panel" ref={panel} tabIndex={-1} aria-label={title}>
      <header>
        <div>
          <h2 class="ellipsis">{title}</h2>
          <p>{subject}</p>
        </div>
        {actions}
        <button type="button" class="icon" title="Close" aria-label="Close the panel" onClick={closePanel}>
          <Icon name="close" />
        </button>
      </header>
      {children}
    </aside>
  )
}

/**
 * The result of `load`, which runs again when `key` changes. It should stop once `isStale` is true.
 *
 * @param followed While one of these runs is live, the result is renewed in place.
 */
export function useLoaded<Value>(
  key: unknown,
  load: (isStale: () => boolean) => Promise<Value>,
  followed: readonly string[] = [],
): { value?: Value; note: JSX.Element | null } {
  const text = JSON.stringify(key)
  const [loaded, setLoaded] = useState<{ text: string; value?: Value; error?: string } | null>(null)
  useEffect(() => {
    let isStale = false
    const stop = follow(followed, () =>
      load(() => isStale)
        .then(
          (value) => ({ value }),
          (error: unknown) => ({ error: errorText(error) }),
        )
        .then((result) => isStale || setLoaded({ text, ...result })),
    )
    return () => {
      isStale = true
      stop()
    }
  }, [text])
  if (loaded?.text !== text)
    return {
      note: (
        <p class="dim" aria-busy="true">
          Loading…
        </p>
      ),
    }
  if (loaded.value !== undefined) return { value: loaded.value, note: null }
  return {
    note: (
      <p class="field-error" role="alert">
        Cannot load this: {loaded.error}
      </p>
    ),
  }
}
