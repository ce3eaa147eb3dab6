/** What a drop-in records for its own tracker alone (docs/contributing/backends.md). Types only. */

/** How the tracker's SDK would have sent a value, an asset or a histogram. */
export interface ValueLabel {
  /** Absent: the local name, without the prefix of its context. */
  name?: string
  context?: string
  /** Absent: the local step. */
  step?: number | null
  epoch?: number
  /** The SDK would not have sent it. */
  isLocal?: true
}

/** One value of a series that has no rows. */
export interface RowlessPoint {
  name: string
  /** Text, or the name of a number that JSON lacks. */
  value: number | string
  label: ValueLabel
}

export interface LabelledParam {
  name: string
  context: string | null
  value: unknown
}

/** What the tracker gets of a labelled run, beside its series. */
export interface RunExtras {
  readonly hasNestedParams: boolean
  readonly graph: string | null
  /** By path. Null: the file has a secret that could not be masked. */
  readonly code: ReadonlyMap<string, string | null>
  /** The local parameters that `params()` replaces. */
  readonly replaced: ReadonlySet<string>
  /** The script's own come last, so that they take precedence. */
  params(): LabelledParam[]
}
