/** Reads what the Comet drop-in records for the Comet backend (docs/contributing/backends.md). Pure. */
import type { RowlessPoint, ValueLabel } from './value-labels.ts'

export type Fields = Record<string, unknown>

/** Empty for anything but an object. */
export const fieldsOf = (value: unknown): Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Fields) : {}

/** Drops invalid fields, because Comet refuses a whole batch for one of them. */
export function labelOf(body: unknown): ValueLabel {
  const { name, context, step, epoch, isLocal } = fieldsOf(body)
  return {
    ...(typeof name === 'string' && { name }),
    ...(typeof context === 'string' && context !== '' && { context }),
    ...(step !== undefined && { step: Number.isSafeInteger(step) ? Number(step) : null }),
    ...(typeof epoch === 'number' && { epoch }),
    ...(isLocal === true && { isLocal }),
  }
}

/** The points in the body of a `facts` record. Text has a field of its own, which is redacted. */
export function cometPointsOf({ cometPoints }: Fields): RowlessPoint[] {
  if (cometPoints === undefined) return []
  const { values, text } = fieldsOf(cometPoints)
  const label = labelOf(cometPoints)
  return Object.entries({ ...fieldsOf(values), ...fieldsOf(text) }).flatMap(([name, value]) =>
    typeof value === 'number' || typeof value === 'string' ? { name, value, label } : [],
  )
}

/** The name that Comet shows, which is also the local one. */
export const inContext = (name: string, context?: string | null): string =>
  context ? `${context}_${name}` : name

/** The inverse of `inContext`, unless the label has a name of its own. */
export function labelledName(local: string, { name, context }: ValueLabel): string {
  const prefix = inContext('', context)
  return name ?? (local.startsWith(prefix) ? local.slice(prefix.length) : local)
}
