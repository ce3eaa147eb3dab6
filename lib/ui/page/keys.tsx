/** What the keyboard does; `?` shows it. */
import { signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect } from 'preact/hooks'
import { client, go, view } from './store.ts'

export const SMOOTHINGS = [0, 0.6, 0.9, 0.97]
const KEYS: readonly (readonly [string, string])[] = [
  ['/', 'filter runs, metrics or lines'],
  ['j k', 'next and previous run'],
  ['space', 'select a run'],
  ['enter', 'open the run'],
  ['c', 'compare the selected runs'],
  ['← →', 'move the chart cursor'],
  ['l', 'toggle log scale'],
  ['s', 'change smoothing'],
  ['f', 'reset zoom and follow new steps'],
  ['esc', 'go back'],
  ['?', 'show these shortcuts'],
]
const isOpen = signal(false)

export const isTyping = ({ target }: Event): boolean =>
  (target instanceof HTMLInputElement && target.type !== 'checkbox') || target instanceof HTMLSelectElement

export const smoother = (smooth: number): number =>
  SMOOTHINGS[(SMOOTHINGS.indexOf(smooth) + 1) % SMOOTHINGS.length]!

/** From a version to its name, from there to all artifacts, and from there to the list of runs. */
function above(artifact: string): string | null {
  if (artifact === '' || client.isSaved) return null
  return artifact.includes(':') ? artifact.split(':')[0]! : ''
}

export function Keys(): JSX.Element | null {
  useEffect(() => {
    const press = (event: KeyboardEvent): void => {
      if (isTyping(event) || event.ctrlKey || event.metaKey || event.altKey) return
      const { chosen, runs, smooth, isLog, artifact } = view.peek()
      const isRun = runs.length > 0
      if (event.key === '?') isOpen.value = !isOpen.value
      else if (event.key === 'Escape' && isOpen.value) isOpen.value = false
      else if (event.key === 'Escape' && isRun)
        go({ runs: [], filter: '', rank: null, step: null, tab: 'charts' })
      else if (event.key === 'Escape' && artifact !== null) go({ artifact: above(artifact), filter: '' })
      else if (event.key === 'c' && !isRun && chosen.length > 0) go({ runs: chosen, filter: '' })
      else if (event.key === 'l' && isRun) go({ isLog: !isLog })
      else if (event.key === 's' && isRun) go({ smooth: smoother(smooth) })
      else if (event.key === 'f' && isRun) go({ from: null, to: null })
    }
    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  }, [])
  if (!isOpen.value) return null
  return (
    <div class="keys" role="dialog" aria-label="keyboard shortcuts">
      <dl>
        {KEYS.map(([key, what]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{what}</dd>
          </div>
        ))}
      </dl>
    </div>
  )
}
