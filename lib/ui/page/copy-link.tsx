import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { linkOf, pageOf } from '../model/core-link.ts'
import { Menu } from './menu.tsx'
import { view, visibleRuns } from './store.ts'

/** Copies a link that opens the current view in any browser. */
export function CopyLink(): JSX.Element {
  return (
    <Menu label="Copy link" trigger="Copy link">
      <Copied />
    </Menu>
  )
}

async function currentLink(): Promise<URL> {
  const response = await fetch('api/link')
  if (!response.ok) throw new Error((await response.text()).trim())
  const { token } = (await response.json()) as { token: string }
  const now = view.peek()
  const isOwnSelection = pageOf(now) === 'workspace' && now.runs.length === 0
  const shown = isOwnSelection ? visibleRuns.peek().map(({ id }) => id) : []
  const link = new URL(location.href)
  link.search = token === '' ? '' : `?token=${token}`
  link.hash = linkOf({ ...now, shown })
  return link
}

function Copied(): JSX.Element {
  const [link, setLink] = useState<URL | null>(null)
  const [outcome, setOutcome] = useState('Copying…')
  useEffect(() => {
    const copy = async (): Promise<void> => {
      const made = await currentLink()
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
        <small>It contains the access token: whoever has it can do all that you can do here.</small>
      )}
    </div>
  )
}
