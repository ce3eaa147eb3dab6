/** A run's menu: compare it, and rename, tag, annotate, archive or delete it. */
import type { JSX } from 'preact'
import { useEffect } from 'preact/hooks'
import type { RunLine } from '../types.ts'
import { announceArchived } from './archive-notice.tsx'
import { BestStepDialog } from './best-step.tsx'
import { openDialog, opening } from './dialog.tsx'
import { editRun, loadAccess, useAccess } from './manage.ts'
import { Menu } from './menu.tsx'
import { ArchiveFailure, DeleteDialog, NotesDialog, RenameDialog, TagsDialog } from './run-dialogs.tsx'
import { baselineRun, client, toggleBaseline } from './store.ts'

/** Empty in a saved page. */
export function RunActions({ run, tabIndex }: { run: RunLine; tabIndex?: number }): JSX.Element | null {
  // Asked for in advance, so that the menu opens at its full size.
  useAccess()
  if (client.isSaved) return null
  return (
    // A click in the menu must not also open the run of the enclosing row.
    <span class="run-actions" onClick={(event) => event.stopPropagation()}>
      <Menu label={`Actions for ${run.name || run.id}`} tabIndex={tabIndex}>
        <button onClick={() => toggleBaseline(run.id)}>
          {baselineRun.value?.id === run.id ? 'Remove baseline' : 'Set as baseline'}
        </button>
        <button onClick={opening(<BestStepDialog run={run} />)}>Metrics at best step…</button>
        <Changes run={run} />
      </Menu>
    </span>
  )
}

function Changes({ run }: { run: RunLine }): JSX.Element | null {
  const access = useAccess()
  // The link with the token may have been opened in another tab since.
  useEffect(() => void loadAccess(), [])
  if (access === 'read-only') return null
  if (access === 'needs-token') {
    return (
      <p class="hint">
        To change runs, open the link with a token that <code>rankzero ui</code> printed.
      </p>
    )
  }
  const archive = (): void => {
    editRun(run.id, { archived: run.archived !== true }).then(
      () => announceArchived([run]),
      (error: unknown) => openDialog(<ArchiveFailure run={run} error={error} />),
    )
  }
  return (
    <>
      <hr />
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
