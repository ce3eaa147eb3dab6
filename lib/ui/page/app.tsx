/** The frame around all pages: where one is, what is filtered, and what is wrong with the connection. */
import type { JSX } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { View } from '../core-link.ts'
import { ArtifactsPage } from './artifacts/pages.tsx'
import { isTyping, Keys } from './keys.tsx'
import { Link } from './link.tsx'
import { List } from './list.tsx'
import { RunPage } from './run-page.tsx'
import { client, dir, go, problem, runs, view } from './store.ts'

export function App(): JSX.Element {
  const { runs: ids, tab, artifact, section } = view.value
  const isRun = ids.length > 0
  useEffect(() => {
    const run = runs.value.get(ids[0] ?? '')
    const title = isRun ? run?.name || run?.project || ids[0] : artifact === '' ? 'artifacts' : artifact
    document.title = title === null ? 'rankzero' : `${title} · rankzero`
  })
  // A saved page has only the first rows of each table of artifacts, so a filter would miss the others.
  const hasFilter = !client.isSaved || (artifact === null && tab !== 'artifacts')
  return (
    <>
      <header>
        <Link class="brand" to={{}}>rankzero</Link>
        {!client.isSaved && (
          <nav class="tabs">
            <Link to={{}} aria-current={artifact === null && section === 'workspace'}>Workspace</Link>
            <Link to={{ section: 'runs' }} aria-current={section === 'runs'}>Runs</Link>
            <Link to={{ section: 'sweep' }} aria-current={section === 'sweep'}>Sweep</Link>
            <Link to={{ artifact: '' }} aria-current={artifact !== null}>Artifacts</Link>
          </nav>
        )}
        <span class="place" title={dir.value}>{dir.value}</span>
        {hasFilter && <Filter key={`${isRun} ${tab}`} what={filtered(view.value)} />}
      </header>
      {problem.value !== '' && <p class="problem" role="alert">{problem.value}</p>}
      {isRun && <RunPage ids={ids} key={ids.join('+')} />}
      {!isRun && (artifact === null ? <List /> : <ArtifactsPage of={artifact} key={artifact} />)}
      <Keys />
    </>
  )
}

function filtered({ runs: ids, tab, artifact }: View): string {
  if (ids.length > 0) return tab === 'console' ? 'lines' : tab === 'artifacts' ? 'versions' : 'metrics'
  if (artifact === null) return 'runs'
  return artifact === '' ? 'names' : artifact.includes(':') ? 'files' : 'versions'
}

function Filter({ what }: { what: string }): JSX.Element {
  const box = useRef<HTMLInputElement>(null)
  useEffect(() => {
    const press = (event: KeyboardEvent): void => {
      if (event.key === '/' && !isTyping(event)) {
        event.preventDefault()
        box.current?.focus()
      } else if (event.key === 'Escape' && isTyping(event)) box.current?.blur()
    }
    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  }, [])
  return (
    <input
      ref={box} type="search" placeholder={`filter ${what}  /`} aria-label={`filter ${what}`}
      value={view.value.filter} onInput={(event) => go({ filter: event.currentTarget.value })}
    />
  )
}
