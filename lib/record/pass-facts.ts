/** Reads what a drop-in declares about the passes of its process (docs/contributing/backends.md). Pure. */
import { fieldsOf, labelOf, type Fields } from './comet-labels.ts'
import type { ValueLabel } from './value-labels.ts'

/** It holds for the next values of the process. An absent field leaves the earlier declaration in force. */
export interface PassDeclaration {
  epoch?: number | null
  /** All of its values at one step are kept. */
  keepsRepeats?: true
  /** Its values are sent with the times of their calls, and also if an earlier launch has sent their step. */
  isTimed?: true
  labelled?: { metrics: string[]; label: ValueLabel }
}

/**
 * @param facts The body of a `facts` record, whose field names are a stored format.
 * @returns Null if it declares nothing.
 */
export function declarationOf(facts: Fields): PassDeclaration | null {
  const { cometEpoch: epoch, cometLabel: label, keepsRepeats } = facts
  if (epoch === undefined && label === undefined && keepsRepeats === undefined) return null
  const { metrics } = fieldsOf(label)
  return {
    ...(epoch !== undefined && { epoch: Number.isSafeInteger(epoch) ? Number(epoch) : null }),
    ...(keepsRepeats !== undefined && { keepsRepeats: true }),
    ...(facts['isTimed'] === true && { isTimed: true }),
    ...(label !== undefined && {
      labelled: { metrics: Array.isArray(metrics) ? metrics.map(String) : [], label: labelOf(label) },
    }),
  }
}
