/** Edits the title and the text of a section in place. */
import type { JSX } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { SECTION_TEXT_CHARS_MAX, VIEW_NAME_CHARS_MAX } from '../../limits.ts'
import { withSection } from '../../model/core-sections.ts'
import { arrange, arrangement, drafts, edited, refocus, type Placed } from './state.ts'

export function SectionForm({ section, shown }: Placed): JSX.Element {
  const first = useRef<HTMLInputElement>(null)
  const { title, text } = drafts.value.get(section.id) ?? section
  const write = (change: { title: string } | { text: string }): void => {
    drafts.value = new Map(drafts.peek()).set(section.id, { title, text, ...change })
  }
  useEffect(() => {
    // The form may return while the user is typing a filter.
    if (drafts.peek().has(section.id) || document.activeElement?.matches('input')) return
    first.current?.focus()
    first.current?.select()
  }, [])
  const isLong = text.length > SECTION_TEXT_CHARS_MAX
  const close = (): void => {
    edited.value = ''
    drafts.value = new Map([...drafts.peek()].filter(([id]) => id !== section.id))
    refocus(section.id)
  }
  const save = (event: Event): void => {
    event.preventDefault()
    arrange(withSection(arrangement.peek(), shown, section.id, { title, text: text.trim() }))
    close()
  }
  return (
    <form class="section-form" onSubmit={save}>
      <input
        ref={first}
        aria-label="Section title"
        required
        maxLength={VIEW_NAME_CHARS_MAX}
        value={title}
        onInput={(event) => write({ title: event.currentTarget.value })}
      />
      <textarea
        aria-label="Section text"
        placeholder="What do these charts show?"
        rows={4}
        value={text}
        onInput={(event) => write({ text: event.currentTarget.value })}
      />
      {isLong && (
        <p class="field-error" role="alert">
          The text is too long for a link. Use at most {SECTION_TEXT_CHARS_MAX} characters.
        </p>
      )}
      <div>
        <button type="submit" disabled={isLong}>
          Done
        </button>
        <button type="button" class="quiet" onClick={close}>
          Cancel
        </button>
      </div>
    </form>
  )
}
