/**
 * Recognizes a call that has other names each time, such as `loss` with the classes of a batch. Pure.
 *
 * Calls that share a measured name are matched as one kind. Telling their sets of names apart would only cost
 * time, and once the kinds ran out, each rank would count other calls.
 */
import { VARYING_CALLS_MAX, VARYING_SETS } from '../limits.ts'

export interface VaryingCall<Kind> {
  /** Those that all its sets of names have. */
  names: string[]
  /** Of these, the last values of the ones that measure something. A label such as `epoch` repeats. */
  measures: Map<string, number>
  sets: number
  /** Of all its further sets. Null until it has had enough of them. */
  kind: Kind | null
}

/** Takes a new set of names with its values. Returns its call if that has varied often enough. */
export function varyingCallOf<Kind>(
  calls: VaryingCall<Kind>[],
  values: Map<string, number>,
): VaryingCall<Kind> | undefined {
  for (const call of calls) {
    const isMeasure = ([name, last]: [string, number]): boolean =>
      values.has(name) && (call.kind !== null || values.get(name) !== last)
    const measures = [...call.measures].filter(isMeasure)
    if (measures.length === 0) continue
    call.names = call.names.filter((name) => values.has(name))
    call.measures = new Map(measures.map(([name]) => [name, values.get(name) ?? NaN]))
    return ++call.sets >= VARYING_SETS ? call : undefined
  }
  const candidates = calls.filter(({ kind }) => kind === null)
  const [weakest] = candidates.sort((a, b) => a.sets - b.sets)
  if (weakest && candidates.length >= VARYING_CALLS_MAX) calls.splice(calls.indexOf(weakest), 1)
  calls.push({ names: [...values.keys()], measures: values, sets: 1, kind: null })
  return undefined
}

/** The name by which a kind with these names belongs to a varying call. */
export function varyingMeasureOf(
  calls: readonly VaryingCall<unknown>[],
  names: ReadonlySet<string>,
): string | undefined {
  for (const { kind, measures } of calls) {
    const measure = kind === null ? undefined : measures.keys().find((name) => names.has(name))
    if (measure !== undefined) return measure
  }
  return undefined
}
