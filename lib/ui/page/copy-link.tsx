import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { pageOf } from '../model/core-link.ts'
import { linkWithLayout } from '../model/core-views.ts'
import { Menu } from './menu.tsx'
import { shownLayout } from './preferences.ts'
import { request } from './request.ts'
import { view, visibleRuns } from './store.ts'

/** Copies a link that opens the current view in any browser. */
export function CopyLink(): JSX.Element {
  return (
    <Menu label="Copy link" trigger="Copy link">
      <Copied />
    </Menu>
  )
}

/** It names the visible runs, since "the newest ten" may be others by the time that it is opened. */
function currentHash(): string {
  const now = view.peek()
  const isOwnSelection = pageOf(now) === 'workspace' && now.runs.length === 0
  const shown = isOwnSelection ? visibleRuns.peek().map(({ id }) => id) : []
  return linkWithLayout(
    { ...now, shown },
    { ...shownLayout(), ...(shown.length > 0 && { selection: undefined }) },
  )
}

async function linkTo(hash: string): Promise<URL> {
  const { token } = await request<{ token: string }>('link')
  const link = new URL(location.href)
  link.search = token === '' ? '' : `?token=${token}`
  link.hash = hash
  return link
}

/** Copies the link to `hash`, by default that of the current view, and shows it. */
export function Copied({ hash }: { hash?: string }): JSX.Element {
  const [link, setLink] = useState<URL | null>(null)
  const [outcome, setOutcome] = useState('Copying…')
  useEffect(() => {
    const copy = async (): Promise<void> => {
      const made = await linkTo(hash ?? currentHash())
      setLink(made)
      try {
        await navigator.clipboard.writeText(made.href)
        setOutcome('Link copied')
      } catch {
        // Browsers offer the clipboard only on localhost and over HTTPS.
        setOutcome('Select the link and copy it')
      }
    }
    copy().catch((error: Error) => setOutcome(`Cannot make the link: ${error.message}`))
  }, [])
  return (
    <div class="copied">
      <b role="status">{outcome}</b>
      <input
        readOnly
        aria-label="Link"
        value={link?.href}
        onFocus={(event) => event.currentTarget.select()}
      />
      {link !== null && link.search !== '' && (
        <small>Anyone with this link can read all runs here, but cannot change them or your view.</small>
      )}
    </div>
  )
}
