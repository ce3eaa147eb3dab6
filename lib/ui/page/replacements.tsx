/** Warns that the charts of a run may mix several trainings or batches, or hide values. */
import type { JSX } from 'preact'
import { rowWarningsOf, rowWarningText, unmatchedText } from '../../record/row-warnings.ts'
import type { RunStatus } from '../../record/run-status.ts'

export function Replacements({ status }: { status: RunStatus }): JSX.Element {
  const { run, books, unmatchedCounts = 0 } = status
  const texts = [
    ...rowWarningsOf(status).map((one) => rowWarningText(one, run)),
    unmatchedText(books?.unmatched ?? 0, unmatchedCounts, run),
  ].filter((text) => text !== null)
  return (
    <>
      {texts.map((text) => (
        <p class="replacement" key={text}>
          {text}
        </p>
      ))}
    </>
  )
}
