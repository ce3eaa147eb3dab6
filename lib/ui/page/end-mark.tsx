import type { JSX } from 'preact'
import { count } from './words.ts'

export const endLabel = (step: number): string => `@${count(step)}`

/** Marks the value of a run that ends at another step than most. Null: it does not. */
export const EndMark = ({ step }: { step: number | null }): JSX.Element | null =>
  step === null ? null : (
    <small class="end-mark" title={`This run ends at step ${count(step)}, and most runs at another step`}>
      {endLabel(step)}
    </small>
  )
