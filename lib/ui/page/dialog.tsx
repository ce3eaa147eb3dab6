/** A modal dialog with a form. */
import { render, type ComponentChildren, type JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { errorText } from './request.ts'

/** A dialog has its own root, because the list row that opened it can scroll away or be filtered out. */
export function openDialog(content: JSX.Element): void {
  const root = document.body.appendChild(document.createElement('div'))
  const discard = (): void => {
    render(null, root)
    root.remove()
  }
  root.addEventListener('close', discard, { capture: true })
  render(content, root)
}

/** A click handler. It waits until a menu has closed, so that the focus returns to the menu's button. */
export const opening = (dialog: JSX.Element) => (): void => void setTimeout(() => openDialog(dialog))

export interface DialogProps {
  title: string
  subject?: ComponentChildren
  /**
   * Null: it cannot be submitted yet. Absent: it only informs. If it fails, the dialog stays open and shows
   * the error. `isStopped`: the user has asked to cancel meanwhile.
   */
  submit?: ((isStopped: () => boolean) => Promise<void>) | null
  action?: string
  isDanger?: boolean
  isWide?: boolean
  problem?: string
  children?: ComponentChildren
}

const hasTypedText = (within: Element | null): boolean =>
  [...(within?.querySelectorAll('textarea') ?? [])].some(({ value, defaultValue }) => value !== defaultValue)

export function Dialog(props: DialogProps): JSX.Element {
  const { title, subject, submit, action = 'Save', isDanger = false, isWide, problem = '', children } = props
  const dialog = useRef<HTMLDialogElement>(null)
  const [isBusy, setBusy] = useState(false)
  const [error, setError] = useState('')
  useLayoutEffect(() => {
    dialog.current!.showModal()
    dialog.current!.querySelector('input')?.select()
  }, [])
  const isStopped = useRef(false)
  const close = (): void => dialog.current?.close()
  // Closing during a request would hide its outcome, and lose what was typed. A second click closes anyway.
  const cancel = (): void => {
    if (!isBusy || isStopped.current) close()
    isStopped.current = true
  }
  const onSubmit = (event: Event): void => {
    event.preventDefault()
    if (!submit || isBusy) return
    setBusy(true)
    isStopped.current = false
    submit(() => isStopped.current).then(close, (failure: unknown) => {
      setError(errorText(failure))
      setBusy(false)
    })
  }
  const keepKeys = (event: KeyboardEvent): void => {
    // The page's shortcuts do not apply inside a dialog.
    event.stopPropagation()
    if (event.key !== 'Escape') return
    const hasText = hasTypedText(dialog.current)
    if (isBusy || hasText) event.preventDefault()
    if (isBusy) isStopped.current = true
    else if (hasText) setError(`The text is not saved. Choose ${action}, or Cancel to discard it.`)
  }
  return (
    <dialog
      ref={dialog}
      class={isWide ? 'run-dialog wide' : 'run-dialog'}
      aria-label={title}
      onKeyDown={keepKeys}
    >
      {/* The fields show what is being saved. Disabling them would take the focus from the dialog. */}
      <form
        onSubmit={onSubmit}
        onBeforeInput={(event) => isBusy && event.preventDefault()}
        aria-busy={isBusy}
      >
        <h2>{title}</h2>
        {subject !== undefined && <p class="subject">{subject}</p>}
        {children}
        {(error || problem) !== '' && (
          <p class="field-error" role="alert">
            {error || problem}
          </p>
        )}
        <div class="actions">
          <button type="button" onClick={cancel}>
            {submit === undefined ? 'Close' : 'Cancel'}
          </button>
          {submit !== undefined && (
            <button class={isDanger ? 'primary danger' : 'primary'} disabled={submit === null}>
              {action}
            </button>
          )}
        </div>
      </form>
    </dialog>
  )
}
