import type { JSX } from 'preact'
import type { RunLine } from '../types.ts'

type Shown = Pick<RunLine, 'state' | 'status' | 'verdict'>

/** The run's status as a word. A run that has a problem, such as NaN values, also gets a warning sign. */
export function Badge({ run }: { run: Shown }): JSX.Element {
  const word = run.state === 'ended' ? (run.status ?? 'ended') : run.state
  const isFailure =
    run.state === 'ended' ? word !== 'finished' : ['interrupted', 'silent', 'unreadable'].includes(word)
  const hasWarning = !isFailure && run.verdict.is !== 'good'
  const kind = isFailure ? 'bad' : hasWarning ? 'odd' : run.state === 'ended' ? 'good' : 'live'
  return (
    <span class={`badge ${kind}`} title={run.verdict.text}>
      {hasWarning && '⚠ '}
      {word.charAt(0).toUpperCase() + word.slice(1)}
    </span>
  )
}
