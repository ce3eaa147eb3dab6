/** The frame around all pages: navigation, the runs directory, and connection problems. */
import { computed } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect } from 'preact/hooks'
import { pageOf, type View } from '../model/core-link.ts'
import { ArchiveNotice } from './archive-notice.tsx'
import { ArtifactsPage } from './artifacts/pages.tsx'
import { CopyLink } from './copy-link.tsx'
import { Keys } from './keys.tsx'
import { Link } from './link.tsx'
import { List } from './list.tsx'
import { useAccess } from './manage.ts'
import { storageProblem } from './preferences.ts'
import { ProjectPicker } from './project-picker.tsx'
import { nameOf } from './run-name.tsx'
import { RunPage } from './run-page.tsx'
import { OpenPanel } from './side-panel.tsx'
import { LinkedStep } from './step/panel.tsx'
import { cachedView, client, dir, problem, runs, view } from './store.ts'
import { SweepPage } from './sweep/sweep-page.tsx'
import { followExtremes } from './table/extremes.ts'
import { Search } from './toolbar.tsx'
import { linkProblem } from './views/address.ts'
import { hasUnsavedText } from './views/leaving.tsx'
import { report } from './views/report.ts'
import { TemporaryBar, ViewMenu } from './views/view-menu.tsx'
import { Workspace } from './workspace/workspace.tsx'

const PAGES = { workspace: 'Workspace', runs: 'Runs', sweep: 'Sweep', artifacts: 'Artifacts' }

const page = computed(() => pageOf(view.value))
const runId = computed(() => view.value.runs[0] ?? '')
const artifact = computed(() => view.value.artifact ?? '')
const title = computed(() => {
  if (report.value.title !== '') return report.value.title
  if (page.value !== 'run') return (page.value === 'artifacts' && artifact.value) || PAGES[page.value]
  const run = runs.value.get(runId.value)
  return run === undefined ? runId.value : nameOf(run)
})

export function App(): JSX.Element {
  useEffect(
    () =>
      title.subscribe((text) => {
        document.title = `${text} · rankzero`
      }),
    [],
  )
  useEffect(followExtremes, [])
  useEffect(() => addEventListener('beforeunload', (event) => hasUnsavedText() && event.preventDefault()), [])
  return (
    <>
      <button type="button" class="skip" onClick={skipToContent}>
        Skip to content
      </button>
      <Header />
      <TemporaryBar />
      <ArchiveNotice />
      {[cachedView, problem, linkProblem, storageProblem].flatMap(({ value }) => value || []).map((text) => (
        <p class="problem" role="alert" key={text}>
          {text}
        </p>
      ))}
      {page.value === 'workspace' && <Workspace />}
      {page.value === 'runs' && <List />}
      {page.value === 'sweep' && <SweepPage />}
      {page.value === 'run' && <RunPage id={runId.value} key={runId.value} />}
      {page.value === 'artifacts' && <ArtifactsPage of={artifact.value} key={artifact.value} />}
      <OpenPanel otherwise={<LinkedStep />} />
    </>
  )
}

/** A button, because a link to a fragment would replace the view in the address. */
function skipToContent(): void {
  const places = ['.chart [tabindex="0"]', '.run-table tbody a', '.content button', 'main :is(a, input)']
  places.map((selector) => document.querySelector<HTMLElement>(selector)).find(Boolean)?.focus()
}

function Header(): JSX.Element {
  const access = useAccess()
  const tab = (name: keyof typeof PAGES, to: Partial<View>): JSX.Element => (
    <Link to={to} aria-current={page.value === name}>
      {PAGES[name]}
    </Link>
  )
  const listed = artifact.value === '' ? 'names' : artifact.value.includes(':') ? 'files' : 'versions'
  return (
    <header class="top">
      <Link class="brand" to={{}}>
        rankzero
      </Link>
      {page.value !== 'run' && page.value !== 'artifacts' && <h1 class="sr-only">{title.value}</h1>}
      <ProjectPicker />
      <nav class="tabs" aria-label="Pages">
        {tab('workspace', {})}
        {tab('runs', { section: 'runs' })}
        {tab('sweep', { section: 'sweep' })}
        {!client.isSaved && tab('artifacts', { artifact: '' })}
      </nav>
      <span class="place ellipsis" title={dir.value}>
        {dir.value}
      </span>
      {/* A saved report has only the first rows of each artifact table, so a search would miss the rest. */}
      {!client.isSaved && page.value === 'artifacts' && <Search what={listed} />}
      {!client.isSaved && (access === 'read-only' || access === 'needs-token') && (
        <span class="badge" title="This link cannot change runs or saved views">
          Read-only
        </span>
      )}
      {!client.isSaved && <ViewMenu />}
      {!client.isSaved && <CopyLink />}
      <Keys />
    </header>
  )
}
