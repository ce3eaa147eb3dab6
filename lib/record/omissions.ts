/** What a backend has rejected or was not sent, and the lines about it at exit and in `sync`. Pure. */
import { plural } from '../base/core-count.ts'
import { printable } from '../base/printable.ts'
import { OMISSION_NAME_CHARS_MAX, OMISSION_NAMES_MAX } from './limits.ts'

/** Data that is in the run directory and will never reach a backend. */
export interface Omission {
  /**
   * `rejected` by the backend; `downsampled` to fit its limits; `late` for a step that it already has;
   * `shortened` to the value, without the statistics over ranks.
   */
  cause: 'rejected' | 'downsampled' | 'late' | 'shortened'
  /** What `count` counts, in the singular: `point`, `row`, `asset`, `console line` and so on. */
  unit: string
  count: number
  /** The first affected metrics or files. */
  names: string[]
  /** Further names are affected. */
  more?: true
  /** The backend did not say which: `names` are those of the batches. */
  among?: true
  /** Of a rejection: the last answer of the server. */
  reason?: string
}

interface Reported {
  name: string
  warning?: string
  omissions?: readonly Omission[]
  /** Statuses of earlier versions have only these. */
  rejected?: number
  fault?: string
  versions?: { refusal?: string }
}

/** The first distinct names: one more than is shown, which tells that there are more. */
export function firstNames(all: Iterable<string | undefined>): string[] {
  const names = new Set<string>()
  for (const name of all) {
    if (name !== undefined) names.add(name.slice(0, OMISSION_NAME_CHARS_MAX))
    if (names.size > OMISSION_NAMES_MAX) break
  }
  return [...names]
}

export function omissionsOf({ omissions, rejected = 0, fault, versions }: Reported): readonly Omission[] {
  if (omissions !== undefined) return omissions
  const rejection = (unit: string, n: number, reason = ''): Omission[] => [
    { cause: 'rejected', unit, count: n, names: [], reason },
  ]
  return [
    ...(rejected > 0 ? rejection('point', rejected, fault) : []),
    ...(versions?.refusal === undefined ? [] : rejection('version', 0, versions.refusal)),
  ]
}

export function omissionText({ cause, unit, count: n, names, more, among, reason = '' }: Omission): string {
  // The reason names the version, or what else was rejected.
  if (n === 0 || unit === 'version') return reason
  const list = `${among ? 'among ' : ''}${names.join(', ')}${more ? ' and others' : ''}`
  const what = `${plural(n, unit)}${names.length === 0 ? '' : ` (${list})`}`
  switch (cause) {
    case 'rejected':
      return `rejected ${what}: ${reason}`
    case 'downsampled':
      return `downsampling skipped ${what}; the run directory has all values`
    case 'late':
      return `dropped ${what} that arrived after the backend had received that step`
    default:
      return `to stay within its rate limit, dropped the statistics over ranks of ${what}`
  }
}

/** One line per omission and warning. Nothing of this is pending, so no other line would mention it. */
export function backendReport(backends: readonly Reported[] = []): string[] {
  return backends.flatMap((backend) =>
    [...omissionsOf(backend).map(omissionText), backend.warning ?? '']
      .filter((text) => text !== '')
      .map((text) => printable(`backend ${backend.name}: ${text}`)),
  )
}
