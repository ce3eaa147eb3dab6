/** The menu of saved views, and the bar that says when the view on screen is not the viewer's own. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { reportOf } from '../../model/core-report.ts'
import { extrasOf, linkToSaved, STALE_VIEW } from '../../model/core-views.ts'
import { Copied } from '../copy-link.tsx'
import { Dialog, opening } from '../dialog.tsx'
import { Icon } from '../icon.tsx'
import { Menu } from '../menu.tsx'
import { temporary } from '../preferences.ts'
import { errorText } from '../request.ts'
import { client, hasFixedRuns, isLoaded, runs } from '../store.ts'
import { count, dateTime } from '../words.ts'
import { keepView, openLink, returnToOwnView, showDefaultView } from './address.ts'
import { leaving } from './leaving.tsx'
import { listAllRuns, report } from './report.ts'
import {
  deleteView,
  loadSavedViews,
  savedViews,
  savesLocally,
  saveView,
  type ListedView,
} from './saved-views.ts'

export function ViewMenu(): JSX.Element {
  const shown = temporary.value
  const current = shown === null ? 'My view' : shown.name || 'Temporary view'
  const trigger = (
    <>
      <Icon name="bookmark" />
      <bdi class="ellipsis">{current}</bdi>
      <Icon name="down" />
    </>
  )
  return (
    <Menu label="Saved views" class="picker" {...{ current, trigger }}>
      <Items />
    </Menu>
  )
}

function Items(): JSX.Element {
  const [problem, setProblem] = useState('')
  useEffect(() => void loadSavedViews().catch((error: unknown) => setProblem(errorText(error))), [])
  const shown = temporary.value
  return (
    <>
      <button type="button" aria-current={shown === null} onClick={leaving(() => shown && returnToOwnView())}>
        My view
      </button>
      <button type="button" onClick={leaving(showDefaultView)}>
        Default view
      </button>
      <hr />
      <button type="button" onClick={opening(<SaveDialog />)}>
        Save view…
      </button>
      {savedViews.value.length > 0 && <hr />}
      {savedViews.value.map((one) => (
        <Item key={`${one.isLocal} ${one.name}`} saved={one} />
      ))}
      {problem !== '' && <p class="field-error">{problem}</p>}
    </>
  )
}

function Item({ saved }: { saved: ListedView }): JSX.Element {
  const { name, isLocal } = saved
  const close = (event: Event): void =>
    (event.currentTarget as Element).closest<HTMLElement>('.menu')?.hidePopover()
  const action = (label: string, icon: 'link' | 'trash', dialog: JSX.Element): JSX.Element => (
    <button
      type="button"
      class="icon"
      aria-label={`${label} ${name}`}
      title={label}
      onClick={opening(dialog)}
    >
      <Icon name={icon} />
    </button>
  )
  return (
    <div class="saved-view" onClick={close}>
      <button
        type="button"
        class="item"
        title={name}
        aria-current={temporary.value?.name === name}
        onClick={leaving(() => openLink(saved))}
      >
        <bdi class="ellipsis">{name}</bdi>
        {isLocal && <small>this browser</small>}
      </button>
      {action('Share view', 'link', <ShareDialog saved={saved} />)}
      {(isLocal || !savesLocally()) && action('Delete view', 'trash', <DeleteDialog saved={saved} />)}
    </div>
  )
}

function SaveDialog(): JSX.Element {
  const [text, setText] = useState(temporary.peek()?.name ?? '')
  // The list only decides whether to warn of a replacement. Saving reports its own errors.
  useEffect(() => void loadSavedViews().catch(() => null), [])
  const name = text.trim()
  const replaced = savedViews.value.find((one) => one.name === name && one.isLocal === savesLocally())
  const exists = replaced !== undefined
  const [choice, setChoice] = useState<boolean | null>(null)
  const follows = choice ?? (exists && reportOf(extrasOf(replaced.link).layout?.['report']).query === '')
  const [isWarned, setWarned] = useState(false)
  const submit = async (): Promise<void> => {
    const opened = temporary.peek()
    const isOpened = exists && opened?.name === name && !isWarned
    const saved = await saveView(name, follows, (isOpened ? opened.link : replaced?.link) ?? null).catch(
      async (error: unknown) => {
        if (errorText(error) === STALE_VIEW) await loadSavedViews().then(() => setWarned(true))
        throw error
      },
    )
    if (temporary.peek() !== null) openLink(saved, 'replaceState')
  }
  return (
    <Dialog title="Save view" submit={name === '' ? null : submit} action={exists ? 'Replace' : 'Save'}>
      <label>
        Name
        <input value={text} spellcheck={false} onInput={(event) => setText(event.currentTarget.value)} />
      </label>
      <label class="follows">
        <input type="checkbox" checked={follows} onChange={() => setChoice(!follows)} />
        Follow the filter, so that new runs appear
      </label>
      <small>
        Saves this page with its {follows ? 'filter' : 'current runs'}, colors, charts, text and columns.{' '}
        {savesLocally()
          ? 'You cannot write to this dashboard, so the view is kept in this browser.'
          : 'Everyone who opens this dashboard can choose it.'}
      </small>
      {exists && <p class="warning">This replaces the saved view of the same name.</p>}
    </Dialog>
  )
}

const ShareDialog = ({ saved: { name, link, isLocal } }: { saved: ListedView }): JSX.Element => (
  <Dialog title="Share view" subject={<bdi>{name}</bdi>}>
    <Copied hash={isLocal ? link : linkToSaved(name)} />
  </Dialog>
)

const DeleteDialog = ({ saved }: { saved: ListedView }): JSX.Element => (
  <Dialog
    title="Delete view"
    subject={<bdi>{saved.name}</bdi>}
    submit={() => deleteView(saved)}
    action="Delete"
    isDanger
  >
    <p>This deletes the view {saved.isLocal ? 'from this browser' : 'for everyone'}. No run is changed.</p>
  </Dialog>
)

function ReportTitle(): JSX.Element {
  const { title, savedAt, runs: saved } = report.value
  const missing = isLoaded.value ? saved.filter(([id]) => !runs.value.has(id)).length : 0
  const facts = [
    `Saved ${dateTime(savedAt)}`,
    hasFixedRuns.value && `${count(saved.length)} ${saved.length === 1 ? 'run' : 'runs'}`,
    hasFixedRuns.value && missing > 0 && `${count(missing)} missing`,
    !hasFixedRuns.value && !client.isSaved && 'lists new runs too',
  ]
  return (
    <span class="spacer report-title">
      <bdi>{title || 'Report'}</bdi> {facts.filter(Boolean).join(' · ')}
    </span>
  )
}

export function TemporaryBar(): JSX.Element | null {
  const shown = temporary.value
  const isReport = report.value.savedAt > 0
  if (client.isSaved && isReport) {
    return (
      <section class="temporary" aria-label="Report">
        <ReportTitle />
      </section>
    )
  }
  if (shown === null) return null
  return (
    <section class="temporary" aria-label="Temporary view">
      {isReport ? (
        <ReportTitle />
      ) : (
        <span class="spacer">
          <b>{shown.name === '' ? 'Temporary view.' : <bdi>{shown.name}.</bdi>}</b> Changes here affect
          neither your own view nor anyone else's.
        </span>
      )}
      {hasFixedRuns.value && (
        <button type="button" onClick={listAllRuns}>
          List all runs
        </button>
      )}
      <button type="button" onClick={opening(<SaveDialog />)}>
        Save…
      </button>
      <button type="button" title="Replace your own settings and layout with these" onClick={keepView}>
        Make it my view
      </button>
      <button type="button" onClick={leaving(returnToOwnView)}>
        Back to my view
      </button>
    </section>
  )
}
