/** Tags, groups, archives or deletes the runs that are selected in the table. */
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { RemovalCheck, RunChange } from '../model/core-manage.ts'
import type { RunLine } from '../types.ts'
import { announceArchived } from './archive-notice.tsx'
import { Dialog, opening } from './dialog.tsx'
import { checkRemoval, editRun, removeRun, useAccess } from './manage.ts'
import { errorText } from './request.ts'
import { AssetsNote, foreignFilesNote, useTagEditor } from './run-dialogs.tsx'
import { nameOf } from './run-name.tsx'
import { go, view } from './store.ts'
import { count } from './words.ts'

type Runs = { runs: readonly RunLine[] }

const runCount = (runs: number): string => `${count(runs)} ${runs === 1 ? 'run' : 'runs'}`

export function BulkActions({ runs }: Runs): JSX.Element | null {
  if (useAccess() !== 'allowed') return null
  const areArchived = runs.every(({ archived }) => archived === true)
  return (
    <>
      <button type="button" onClick={opening(<TagDialog runs={runs} />)}>
        Tag…
      </button>
      <button type="button" onClick={opening(<GroupDialog runs={runs} />)}>
        Group…
      </button>
      <button type="button" onClick={opening(<ArchiveDialog runs={runs} archived={!areArchived} />)}>
        {areArchived ? 'Unarchive…' : 'Archive…'}
      </button>
      <button type="button" class="danger" onClick={opening(<DeleteDialog runs={runs} />)}>
        Delete…
      </button>
    </>
  )
}

interface Props extends Runs {
  /** Such as `Tag`. */
  verb: string
  /** Reads the form once, and returns what changes one run. Null: not ready yet. */
  prepare: (() => (run: RunLine) => Promise<void>) | null
  /** A remark beside a run, before anything is changed. */
  noteOf?: (run: RunLine) => string
  isDanger?: boolean
  children?: ComponentChildren
}

/** A failure does not stop the other runs. The dialog then lists the failed ones, and can retry them. */
function BulkDialog({ runs, verb, prepare, noteOf, isDanger = false, children }: Props): JSX.Element {
  const [failures, setFailures] = useState<ReadonlyMap<string, string> | null>(null)
  const [progress, setProgress] = useState('')
  const remaining = runs.filter(({ id }) => failures?.has(id) ?? true)
  const submit = async (isStopped: () => boolean): Promise<void> => {
    const change = prepare!()
    const failed = new Map<string, string>()
    for (const [at, run] of remaining.entries()) {
      setProgress(`${count(at + 1)} of ${count(remaining.length)}…`)
      if (isStopped()) failed.set(run.id, '')
      else await change(run).catch((error: unknown) => failed.set(run.id, errorText(error)))
    }
    setProgress('')
    if (failed.size === 0) return
    setFailures(failed)
    const done = runCount(runs.length - failed.size)
    if (isStopped()) throw new Error(`${verb} was stopped after ${done}. The runs above are unchanged.`)
    throw new Error(`${verb} failed for ${runCount(failed.size)}, listed above, and succeeded for ${done}.`)
  }
  return (
    <Dialog
      title={`${verb} ${runCount(runs.length)}`}
      submit={prepare && submit}
      action={progress || (failures === null ? verb : 'Try again')}
      isDanger={isDanger}
    >
      {children}
      <ul class="bulk-runs" aria-label="Runs">
        {remaining.map((run) => (
          <li key={run.id}>
            <bdi>{nameOf(run)}</bdi> <small>{run.id.slice(-6)}</small>
            <p class="field-error">{failures?.get(run.id) ?? noteOf?.(run)}</p>
          </li>
        ))}
      </ul>
    </Dialog>
  )
}

const editing = (change: RunChange) => (run: RunLine) => editRun(run.id, change)

function TagDialog({ runs }: Runs): JSX.Element {
  const { fields, change } = useTagEditor([...new Set(runs.flatMap(({ tags }) => tags))])
  return (
    <BulkDialog runs={runs} verb="Tag" prepare={() => editing(change())}>
      {fields}
    </BulkDialog>
  )
}

function GroupDialog({ runs }: Runs): JSX.Element {
  const box = useRef<HTMLInputElement>(null)
  const shared = runs.every(({ group }) => group === runs[0]!.group) ? runs[0]!.group : null
  return (
    <BulkDialog runs={runs} verb="Group" prepare={() => editing({ group: box.current!.value })}>
      <label>
        Group name
        <input ref={box} defaultValue={shared ?? ''} spellcheck={false} />
      </label>
      <small>An empty name restores each run's logged group.</small>
    </BulkDialog>
  )
}

const deselect = (id: string): void => go({ chosen: view.peek().chosen.filter((other) => other !== id) })

function ArchiveDialog({ runs, archived }: Runs & { archived: boolean }): JSX.Element {
  const done: RunLine[] = []
  const change = async (run: RunLine): Promise<void> => {
    await editRun(run.id, { archived })
    deselect(run.id)
    if (run.archived !== archived) done.push(run)
    if (archived) announceArchived([...done])
  }
  return (
    <BulkDialog runs={runs} verb={archived ? 'Archive' : 'Unarchive'} prepare={() => change}>
      {archived && <p>Archived runs keep their data. To list them, filter by archived:true.</p>}
    </BulkDialog>
  )
}

function DeleteDialog({ runs }: Runs): JSX.Element {
  const [checks, setChecks] = useState<ReadonlyMap<string, RemovalCheck> | null>(null)
  useEffect(() => {
    const all = runs.map(async ({ id }) => [id, await checkRemoval(id)] as const)
    void Promise.all(all).then((found) => setChecks(new Map(found)))
  }, [runs])
  const noteOf = ({ id }: RunLine, check = checks?.get(id)): string => {
    if (check === undefined) return ''
    if ('refused' in check) return check.refused
    if (check.linkTo !== null) return `Only a symbolic link is deleted. The run at ${check.linkTo} is kept.`
    const lost = `Its undelivered data will be lost, unless you run rankzero sync ${id}.`
    return `${foreignFilesNote(check)} ${check.undelivered ? lost : ''}`.trim()
  }
  const change = async (run: RunLine): Promise<void> => {
    if ('refused' in checks!.get(run.id)!) {
      const check = await checkRemoval(run.id)
      setChecks((known) => new Map(known).set(run.id, check))
      // A warning that the user has not seen takes another try.
      if (noteOf(run, check) !== '') throw new Error(noteOf(run, check))
    }
    await removeRun(run.id)
    deselect(run.id)
  }
  return (
    <BulkDialog runs={runs} verb="Delete" prepare={checks && (() => change)} noteOf={noteOf} isDanger>
      <p>This permanently deletes their metrics and logs. Their artifact versions and forks are kept.</p>
      {checks?.values().some((one) => 'keepsAssets' in one) && <AssetsNote />}
    </BulkDialog>
  )
}
