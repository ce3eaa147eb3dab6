/** The keyboard shortcuts of the whole page, and the dialog that lists them. */
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { pageOf } from '../model/core-link.ts'
import { Icon } from './icon.tsx'
import { client, go, view } from './store.ts'

const SMOOTHINGS = [0.6, 0.9, 0.97]
const KEYS: readonly (readonly [string, string])[] = [
  ['/', 'Search or filter'],
  ['j k', 'Next and previous run'],
  ['Space', 'Show, hide or select the run'],
  ['Enter', 'Open the run, or the step at the cursor of a chart'],
  ['c', 'Compare the runs selected in the table'],
  ['← →', 'Move the cursor of the focused chart'],
  ['l', 'Toggle log scale'],
  ['s', 'Change smoothing'],
  ['f', 'Reset zoom and follow new steps'],
  ['Esc', 'Go back'],
  ['?', 'Show these shortcuts'],
]

/** Whether the key belongs to a text field, a select, or an open dialog or menu. */
export const isTyping = ({ target }: Event): boolean =>
  (target instanceof Element && target.matches('input:not([type="checkbox"]), select, textarea')) ||
  document.querySelector('dialog[open], :popover-open') !== null

export const isShortcut = (event: KeyboardEvent): boolean =>
  !isTyping(event) && !event.ctrlKey && !event.metaKey && !event.altKey && !event.defaultPrevented

/** From a version to its name, from there to all artifacts, and from there to the home page. */
function above(artifact: string): string | null {
  if (artifact === '' || client.isSaved) return null
  return artifact.includes(':') ? artifact.split(':')[0]! : ''
}

function act(event: KeyboardEvent): void {
  const { key } = event
  const { chosen, runs, smooth, isLog, artifact } = view.peek()
  const page = pageOf(view.peek())
  const hasCharts = page === 'run' || page === 'workspace'
  if (key === '/') {
    event.preventDefault()
    const find = (selector: string): HTMLElement | null => document.querySelector(selector)
    ;(find('[data-search]') ?? find('input[type="search"]'))?.focus()
  } else if (key === 'Escape' && runs.length > 0)
    go({ runs: [], filter: '', rank: null, step: null, time: null, tab: 'charts' })
  else if (key === 'Escape' && artifact !== null) go({ artifact: above(artifact), filter: '' })
  else if (key === 'c' && page === 'runs' && chosen.length > 0) go({ runs: chosen, filter: '' })
  else if (key === 'l' && hasCharts) go({ isLog: !isLog })
  else if (key === 's' && hasCharts) go({ smooth: SMOOTHINGS.find((next) => next > smooth) ?? 0 })
  else if (key === 'f' && hasCharts) go({ from: null, to: null })
}

export function Keys(): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  useEffect(() => {
    const press = (event: KeyboardEvent): void => {
      const { key, target } = event
      if (key === 'Escape' && target instanceof HTMLInputElement && target.type === 'search') {
        // Leaves the box but keeps its text, which the browser would clear.
        event.preventDefault()
        target.blur()
      } else if (!isShortcut(event)) return
      else if (key === '?') setOpen(true)
      else act(event)
    }
    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  }, [])
  const label = 'Keyboard shortcuts'
  return (
    <>
      <button type="button" class="icon" aria-label={label} title={label} onClick={() => setOpen(true)}>
        <Icon name="help" />
      </button>
      {isOpen && <Help onClose={() => setOpen(false)} />}
    </>
  )
}

function Help({ onClose }: { onClose: () => void }): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  useEffect(() => dialog.current!.showModal(), [])
  return (
    <dialog class="keys" ref={dialog} aria-label="Keyboard shortcuts" onClose={onClose}>
      <h2>Keyboard shortcuts</h2>
      <dl>
        {KEYS.map(([keys, what]) => (
          <div key={keys}>
            <dt>
              {keys.split(' ').map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dt>
            <dd>{what}</dd>
          </div>
        ))}
      </dl>
      <div class="actions">
        <button type="button" onClick={() => dialog.current!.close()}>
          Close
        </button>
      </div>
    </dialog>
  )
}
