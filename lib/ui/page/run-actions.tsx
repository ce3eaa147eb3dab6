/** The menu that renames, tags, annotates, archives and deletes a run. */
import type { JSX } from 'preact'
import { useEffect } from 'preact/hooks'
import type { RunLine } from '../types.ts'
import { access, editRun, loadAccess } from './manage.ts'
import { Menu } from './menu.tsx'
import {
  ArchiveFailure,
  DeleteDialog,
  NotesDialog,
  openDialog,
  RenameDialog,
  TagsDialog,
} from './run-dialogs.tsx'
import { client } from './store.ts'

/** Empty in a saved page and under `--read-only`. */
export function RunActions({ run }: { run: RunLine }): JSX.Element | null {
  useEffect(() => {
    if (!client.isSaved && access.peek() === null) void loadAccess()
  }, [])
  if (client.isSaved || access.value === 'read-only') return null
  return (
    // A click in the menu must not also open the run of the enclosing row.
    <span class="run-actions" onClick={(event) => event.stopPropagation()}>
      <Menu label={`Actions for ${run.name || run.id}`}>
        <Items run={run} />
      </Menu>
    </span>
  )
}

function Items({ run }: { run: RunLine }): JSX.Element {
  // The link with the token may have been opened in another tab since.
  useEffect(() => void loadAccess(), [])
  if (access.value === 'needs-token') {
    return (
      <p class="hint">
        To change runs, open the link with a token that <code>rankzero ui</code> printed.
      </p>
    )
  }
  const archive = (): void => {
    editRun(run.id, { archived: run.archived !== true }).catch((error: unknown) =>
      openDialog(<ArchiveFailure run={run} error={error} />),
    )
  }
  // After the menu has closed, so that the dialog returns the focus to the menu's button.
  const opening = (dialog: JSX.Element) => (): void => void setTimeout(() => openDialog(dialog))
  return (
    <>
      <button onClick={opening(<RenameDialog run={run} />)}>Rename…</button>
      <button onClick={opening(<TagsDialog run={run} />)}>Edit tags…</button>
      <button onClick={opening(<NotesDialog run={run} />)}>Edit notes…</button>
      <hr />
      <button onClick={archive}>{run.archived === true ? 'Unarchive' : 'Archive'}</button>
      <button class="danger" onClick={opening(<DeleteDialog run={run} />)}>
        Delete…
      </button>
    </>
  )
}
