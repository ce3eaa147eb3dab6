/** Warns that the charts of a run may mix several trainings. */
import type { JSX } from 'preact'
import { replacementText } from '../../record/replacements.ts'
import type { RunStatus } from '../../record/run-status.ts'

export function Replacements({ status }: { status: RunStatus }): JSX.Element {
  return (
    <>
      {status.replacements?.map((one) => (
        <p class="replacement" key={`${one.role} ${one.launch}`}>
          {replacementText(one, status.run)}
        </p>
      ))}
    </>
  )
}
