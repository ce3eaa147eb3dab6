/** The dialogs of the run menu. */
import { render, type ComponentChildren, type JSX } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { RemovalCheck } from '../model/core-manage.ts'
import type { RunLine } from '../types.ts'
import { Icon } from './icon.tsx'
import { checkRemoval, editRun, removeRun } from './manage.ts'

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

const textOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

interface DialogProps {
  title: string
  run: RunLine
  /** Null: it cannot be submitted. If it fails, the dialog stays open and shows the error. */
  submit: (() => Promise<void>) | null
  action?: string
  isDanger?: boolean
  problem?: string
  children?: ComponentChildren
}

function Dialog(props: DialogProps): JSX.Element {
  const { title, run, submit, action = 'Save', isDanger = false, problem = '', children } = props
  const dialog = useRef<HTMLDialogElement>(null)
  const [isBusy, setBusy] = useState(false)
  const [error, setError] = useState('')
  useLayoutEffect(() => {
    dialog.current!.showModal()
    dialog.current!.querySelector('input')?.select()
  }, [])
  const close = (): void => dialog.current?.close()
  const onSubmit = (event: Event): void => {
    event.preventDefault()
    if (submit === null || isBusy) return
    setBusy(true)
    submit().then(close, (failure: unknown) => {
      setError(textOf(failure))
      setBusy(false)
    })
  }
  // The page's shortcuts do not apply inside a dialog.
  const keepKeys = (event: Event): void => event.stopPropagation()
  return (
    <dialog ref={dialog} class="run-dialog" aria-label={title} onKeyDown={keepKeys}>
      <form onSubmit={onSubmit} aria-busy={isBusy}>
        <h2>{title}</h2>
        <p class="subject">
          {run.name !== '' && <bdi>{run.name}</bdi>}
          <code>{run.id}</code>
        </p>
        {children}
        {(error || problem) !== '' && (
          <p class="field-error" role="alert">
            {error || problem}
          </p>
        )}
        <div class="actions">
          <button type="button" onClick={close}>
            Cancel
          </button>
          <button class={isDanger ? 'primary danger' : 'primary'} disabled={submit === null}>
            {action}
          </button>
        </div>
      </form>
    </dialog>
  )
}

export function RenameDialog({ run }: { run: RunLine }): JSX.Element {
  const box = useRef<HTMLInputElement>(null)
  return (
    <Dialog title="Rename run" run={run} submit={() => editRun(run.id, { name: box.current!.value })}>
      <label>
        Name
        <input ref={box} defaultValue={run.name} spellcheck={false} />
      </label>
      <small>An empty name restores the logged one.</small>
    </Dialog>
  )
}

export function NotesDialog({ run }: { run: RunLine }): JSX.Element {
  const box = useRef<HTMLTextAreaElement>(null)
  return (
    <Dialog title="Edit notes" run={run} submit={() => editRun(run.id, { notes: box.current!.value })}>
      <label>
        Notes
        <textarea ref={box} rows={6} defaultValue={run.notes ?? ''} />
      </label>
    </Dialog>
  )
}

export function TagsDialog({ run }: { run: RunLine }): JSX.Element {
  const box = useRef<HTMLInputElement>(null)
  const [removeTags, setRemoved] = useState<string[]>([])
  const kept = run.tags.filter((tag) => !removeTags.includes(tag))
  const submit = (): Promise<void> => {
    const addTags = box.current!.value.split(',').filter((tag) => tag.trim() !== '')
    return editRun(run.id, { addTags, removeTags })
  }
  const remove = (tag: string): void => {
    setRemoved([...removeTags, tag])
    box.current!.focus()
  }
  return (
    <Dialog title="Edit tags" run={run} submit={submit}>
      <label>
        Add tags
        <input ref={box} placeholder="Separate tags with commas" spellcheck={false} />
      </label>
      <ul class="tag-list" hidden={kept.length === 0}>
        {kept.map((tag) => (
          <li class="tag" key={tag}>
            <bdi class="ellipsis">{tag}</bdi>
            <button type="button" class="icon" aria-label={`Remove tag ${tag}`} onClick={() => remove(tag)}>
              <Icon name="close" />
            </button>
          </li>
        ))}
      </ul>
    </Dialog>
  )
}

/** Archiving needs no confirmation, so this appears only when it has failed. */
export function ArchiveFailure({ run, error }: { run: RunLine; error: unknown }): JSX.Element {
  const title = run.archived === true ? 'Cannot unarchive the run' : 'Cannot archive the run'
  const submit = (): Promise<void> => editRun(run.id, { archived: run.archived !== true })
  return <Dialog title={title} run={run} submit={submit} action="Try again" problem={textOf(error)} />
}

export function DeleteDialog({ run }: { run: RunLine }): JSX.Element {
  const [check, setCheck] = useState<RemovalCheck | null>(null)
  useEffect(() => {
    checkRemoval(run.id).then(setCheck, (error: unknown) => setCheck({ refused: textOf(error) }))
  }, [run.id])
  const removal = check === null || 'refused' in check ? null : check
  const problem = check !== null && 'refused' in check ? check.refused : ''
  const submit = removal === null ? null : (): Promise<void> => removeRun(run.id)
  return (
    <Dialog title="Delete run" run={run} submit={submit} action="Delete" isDanger problem={problem}>
      {typeof removal?.linkTo === 'string' ? (
        <p>This deletes only a symbolic link. The run at {removal.linkTo} is kept.</p>
      ) : (
        <p>This permanently deletes the run's metrics and logs. Its artifact versions and forks are kept.</p>
      )}
      {removal?.undelivered === true && (
        <p class="warning">
          This run has undelivered data, which will be lost. To deliver it first, run{' '}
          <code>rankzero sync {run.id}</code>.
        </p>
      )}
    </Dialog>
  )
}
