/** Warns that the charts of a run may mix several trainings or batches, or hide values. */
import type { JSX } from 'preact'
import { overwrittenText, replacementText } from '../../record/replacements.ts'
import { rowWarningText, unmatchedText } from '../../record/row-warnings.ts'
import type { RunStatus } from '../../record/run-status.ts'

export function Replacements({ status }: { status: RunStatus }): JSX.Element {
  const { run, overwritten, replacements = [], rowWarnings = [], books, unmatchedCounts = 0 } = status
  const texts = [
    overwritten ? overwrittenText(overwritten, run) : null,
    ...replacements.map((one) => replacementText(one, run)),
    ...rowWarnings.map((one) => rowWarningText(one, run)),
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
