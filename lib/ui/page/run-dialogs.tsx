/** The dialogs of the run menu. */
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import {
  foreignFilesText,
  STALE_EDIT,
  type Removal,
  type RemovalCheck,
  type RunChange,
} from '../model/core-manage.ts'
import type { RunLine } from '../types.ts'
import { Dialog, type DialogProps } from './dialog.tsx'
import { Icon } from './icon.tsx'
import { checkRemoval, editRun, removeRun } from './manage.ts'
import { errorText } from './request.ts'
import { client } from './store.ts'
import { size } from './words.ts'

function RunDialog({ run, ...props }: DialogProps & { run: RunLine }): JSX.Element {
  const subject = (
    <>
      {run.name !== '' && <bdi>{run.name}</bdi>}
      <code>{run.id}</code>
    </>
  )
  return <Dialog {...props} subject={subject} />
}

/**
 * Saves a text unless someone else has changed it. That text is then shown, and the next save replaces it.
 */
function useEdit(
  run: RunLine,
  field: 'name' | 'notes',
): { save: (text: string) => Promise<void>; other: JSX.Element | false } {
  const [seen, setSeen] = useState(run[field] ?? '')
  const save = (text: string): Promise<void> =>
    editRun(run.id, { [field]: text, replaces: seen }).catch(async (error: unknown) => {
      const status = await client.status(run.id, true).catch(() => null)
      if (status !== null && errorText(error).includes(STALE_EDIT)) setSeen(status[field] ?? '')
      throw error
    })
  const other = seen !== (run[field] ?? '') && (
    <p class="warning saved-meanwhile">
      Saved meanwhile: <bdi>{seen}</bdi>
    </p>
  )
  return { save, other }
}

export function RenameDialog({ run }: { run: RunLine }): JSX.Element {
  const box = useRef<HTMLInputElement>(null)
  const { save, other } = useEdit(run, 'name')
  return (
    <RunDialog title="Rename run" run={run} submit={() => save(box.current!.value)}>
      {other}
      <label>
        Name
        <input ref={box} defaultValue={run.name} spellcheck={false} />
      </label>
      <small>An empty name restores the logged one.</small>
    </RunDialog>
  )
}

export function NotesDialog({ run }: { run: RunLine }): JSX.Element {
  const box = useRef<HTMLTextAreaElement>(null)
  const { save, other } = useEdit(run, 'notes')
  return (
    <RunDialog title="Edit notes" run={run} submit={() => save(box.current!.value)}>
      {other}
      <label>
        Notes
        <textarea ref={box} rows={6} defaultValue={run.notes ?? ''} />
      </label>
    </RunDialog>
  )
}

/** The form fields that add tags and remove some of `tags`, and the change that they describe. */
export function useTagEditor(tags: readonly string[]): { fields: JSX.Element; change: () => RunChange } {
  const box = useRef<HTMLInputElement>(null)
  const [removeTags, setRemoved] = useState<string[]>([])
  const kept = tags.filter((tag) => !removeTags.includes(tag))
  const change = (): RunChange => {
    const addTags = box.current!.value.split(',').filter((tag) => tag.trim() !== '')
    return { addTags, removeTags }
  }
  const remove = (tag: string): void => {
    setRemoved([...removeTags, tag])
    box.current!.focus()
  }
  const fields = (
    <>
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
    </>
  )
  return { fields, change }
}

export function TagsDialog({ run }: { run: RunLine }): JSX.Element {
  const { fields, change } = useTagEditor(run.tags)
  return (
    <RunDialog title="Edit tags" run={run} submit={() => editRun(run.id, change())}>
      {fields}
    </RunDialog>
  )
}

/** Archiving needs no confirmation, so this appears only when it has failed. */
export function ArchiveFailure({ run, error }: { run: RunLine; error: unknown }): JSX.Element {
  const title = run.archived === true ? 'Cannot unarchive the run' : 'Cannot archive the run'
  const submit = (): Promise<void> => editRun(run.id, { archived: run.archived !== true })
  return <RunDialog title={title} run={run} submit={submit} action="Try again" problem={errorText(error)} />
}

export const foreignFilesNote = ({ foreignFiles }: Removal): string =>
  foreignFiles === undefined ? '' : `This also deletes ${foreignFilesText(foreignFiles, size)}.`

export const AssetsNote = (): JSX.Element => (
  <p>
    Media and other assets stay on disk until you run <code>rankzero artifacts gc --strays</code>.
  </p>
)

export function DeleteDialog({ run }: { run: RunLine }): JSX.Element {
  const [check, setCheck] = useState<RemovalCheck | null>(null)
  useEffect(() => {
    void checkRemoval(run.id).then(setCheck)
  }, [run.id])
  const removal = check === null || 'refused' in check ? null : check
  const problem = check !== null && 'refused' in check ? check.refused : ''
  const submit = removal === null ? null : (): Promise<void> => removeRun(run.id)
  return (
    <RunDialog title="Delete run" run={run} submit={submit} action="Delete" isDanger problem={problem}>
      {typeof removal?.linkTo === 'string' ? (
        <p>This deletes only a symbolic link. The run at {removal.linkTo} is kept.</p>
      ) : (
        <p>This permanently deletes the run's metrics and logs. Its artifact versions and forks are kept.</p>
      )}
      {removal?.foreignFiles && <p class="warning">{foreignFilesNote(removal)}</p>}
      {removal?.keepsAssets && <AssetsNote />}
      {removal?.undelivered === true && (
        <p class="warning">
          This run has undelivered data, which will be lost. To deliver it first, run{' '}
          <code>rankzero sync {run.id}</code>.
        </p>
      )}
    </RunDialog>
  )
}
