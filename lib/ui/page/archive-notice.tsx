/** Says that runs were archived, since they vanish from the lists, and offers to undo that. */
import { signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { RunLine } from '../types.ts'
import { editRun } from './manage.ts'
import { errorText } from './request.ts'
import { nameOf } from './run-name.tsx'
import { runs } from './store.ts'
import { count } from './words.ts'

const archived = signal<readonly RunLine[]>([])

export function announceArchived(some: readonly RunLine[]): void {
  archived.value = some
}

export function ArchiveNotice(): JSX.Element | null {
  const [error, setError] = useState('')
  const left = archived.value.filter(({ id }) => runs.value.get(id)?.archived === true)
  const [first] = left
  if (first === undefined) return null
  const undo = async (): Promise<void> => {
    setError('')
    for (const { id } of left) await editRun(id, { archived: false })
  }
  return (
    <section class="temporary notice" aria-label="Archived runs">
      <span class="spacer" role="status">
        Archived {left.length === 1 ? <bdi>{nameOf(first)}</bdi> : `${count(left.length)} runs`}. To list
        archived runs, filter by archived:true. <em>{error}</em>
      </span>
      <button type="button" onClick={() => void undo().catch((why: unknown) => setError(errorText(why)))}>
        Undo
      </button>
      <button type="button" onClick={() => announceArchived([])}>
        Dismiss
      </button>
    </section>
  )
}
