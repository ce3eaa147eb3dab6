import type { JSX } from 'preact'
import { count } from './words.ts'

export const endLabel = (step: number): string => `@${count(step)}`

/** Marks the value of a run that ends early. Null: it does not. */
export const EndMark = ({
  step,
  of = 'This run',
}: {
  step: number | null
  of?: string
}): JSX.Element | null =>
  step === null ? null : (
    <small class="end-mark" title={`${of} ends early, at step ${count(step)}`}>
      {endLabel(step)}
    </small>
  )
