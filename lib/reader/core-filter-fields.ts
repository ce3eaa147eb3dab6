/**
 * The values of a run that can be filtered, sorted and shown in a table. Pure.
 *
 * A column is a run field such as `name`, or `param:<key>`, `metric:<name>` (the value assigned to the
 * summary, or else the declared best, or else the last), `last:<name>` or `summary:<key>`. Nested keys are
 * joined with dots. The dashboard adds `min:<name>` and `max:<name>`.
 */
import { nearest } from '../record/nearest.ts'
import { FILTER_QUOTED_CHARS_MAX } from './limits.ts'

/** What the run lists of the CLI and of the dashboard have in common. */
export interface ListedRun {
  /** The run ID. */
  run: string
  /** The name of the run directory, where it is known. */
  id?: string
  /** As `status` shows it, or `unreadable`. */
  state: string
  /** How it ended. */
  status: string | null
  project: string
  /** Empty if it has none. */
  name: string
  /** Null if it was given none. */
  key?: string | null
  user?: string | null
  group: string | null
  tags: string[]
  notes: string | null
  /** Lists hide the run unless archived runs are asked for. */
  archived?: boolean
  /** ms since the epoch; null if unknown. */
  startedAt: number | null
  /** Up to its end, to now, or to the last sign of it; without the time between its jobs. */
  durationMs: number | null
  ranks: number
  points?: number
  books?: { logged: number } | null
  verdict?: { is: 'good' | 'odd' | 'bad'; text: string }
  metrics: readonly { metric: string; value: number | string | null; best?: number | { value: number } }[]
  /** Values by name; where ranks disagree, that of most. */
  params: Record<string, unknown>
  /** Values that were assigned to `run.summary`. */
  summary?: Record<string, unknown>
  /** The lowest and highest finite value of the metrics for which the dashboard has read them. */
  extremes?: ReadonlyMap<string, { min: number; max: number }>
}

export type ColumnKind = 'field' | 'param' | 'metric' | 'last' | 'summary' | 'min' | 'max'

const FIELDS = new Map<string, (run: ListedRun) => unknown>([
  ['id', (run) => run.id ?? run.run],
  ['name', (run) => run.name || null],
  ['key', (run) => run.key ?? null],
  ['user', (run) => run.user ?? null],
  ['project', (run) => run.project],
  ['group', (run) => run.group],
  ['tags', (run) => run.tags],
  ['notes', (run) => run.notes],
  ['status', (run) => run.status ?? run.state],
  ['archived', (run) => run.archived === true],
  ['startedAt', (run) => run.startedAt],
  ['durationMs', (run) => run.durationMs],
  ['ranks', (run) => run.ranks],
  ['points', (run) => run.points ?? run.books?.logged ?? 0],
])
const ALIASES = new Map([
  ['tag', 'tags'],
  ['note', 'notes'],
  ['state', 'status'],
  ['started', 'startedAt'],
  ['duration', 'durationMs'],
])
const PREFIXES = new Map<string, ColumnKind>([
  ['run', 'field'],
  ['param', 'param'],
  ['params', 'param'],
  ['config', 'param'],
  ['metric', 'metric'],
  ['metrics', 'metric'],
  ['last', 'last'],
  ['summary', 'summary'],
])
/** A name without a prefix means the first of these that any run has. */
const PRECEDENCE: readonly ColumnKind[] = ['field', 'param', 'metric', 'summary']
/** These are also common names of hyperparameters, which come first. */
const LATE_FIELDS = new Set(['key', 'user'])

/** Splits a column into its kind and its name. */
export function partsOf(column: string): { kind: ColumnKind; name: string } {
  const prefix = /^(param|metric|last|summary|min|max):/.exec(column)
  if (prefix === null) return { kind: 'field', name: ALIASES.get(column) ?? column }
  return { kind: prefix[1] as ColumnKind, name: column.slice(prefix[0].length) }
}

const flattenedValues = new WeakMap<object, ReadonlyMap<string, unknown>>()

/** Hyperparameters or summary values by dotted key. Lists stay whole. */
export function flattened(values: Record<string, unknown> | undefined): ReadonlyMap<string, unknown> {
  if (values === undefined) return new Map()
  const known = flattenedValues.get(values)
  if (known !== undefined) return known
  const flat = new Map<string, unknown>()
  // Breadth first, so that a literal key `a.b` takes precedence over a nested one.
  const queue = Object.entries(values)
  for (const [key, value] of queue) {
    const isMapping = typeof value === 'object' && value !== null && !Array.isArray(value)
    const inner = isMapping ? Object.entries(value) : []
    for (const [name, one] of inner) queue.push([`${key}.${name}`, one])
    if (inner.length === 0 && !flat.has(key)) flat.set(key, value)
  }
  flattenedValues.set(values, flat)
  return flat
}

/** What the script assigned to the summary under a metric's name. It is NaN if that is not a number. */
export function assignedValue(run: Pick<ListedRun, 'summary'>, metric: string): number | undefined {
  const value = flattened(run.summary).get(metric)
  return value === undefined ? undefined : (numberOf(value) ?? NaN)
}

/** The value of a column, or undefined if the run has none. Metrics are numbers, including NaN. */
export function fieldOf(run: ListedRun, column: string): unknown {
  const { kind, name } = partsOf(column)
  if (kind === 'field') return FIELDS.get(name)?.(run)
  if (kind === 'param') return flattened(run.params).get(name)
  if (kind === 'summary') return flattened(run.summary).get(name)
  if (kind === 'min' || kind === 'max') return run.extremes?.get(name)?.[kind]
  const found = run.metrics.find(({ metric }) => metric === name)
  const assigned = kind === 'metric' ? assignedValue(run, name) : undefined
  if (assigned !== undefined) return assigned
  const best = typeof found?.best === 'object' ? found.best.value : found?.best
  const value = (kind === 'metric' ? best : undefined) ?? found?.value
  return value === null || value === undefined ? undefined : Number(value)
}

/** The names that any of the runs has for one kind of column. */
export function namesOf(runs: readonly ListedRun[], kind: ColumnKind): Set<string> {
  if (kind === 'field') return new Set([...FIELDS.keys(), ...ALIASES.keys()])
  const names = new Set<string>()
  for (const run of runs) {
    if (kind === 'metric' || kind === 'last') for (const { metric } of run.metrics) names.add(metric)
    else for (const key of flattened(kind === 'param' ? run.params : run.summary).keys()) names.add(key)
  }
  return names
}

function meaningsOf(name: string): { kind: ColumnKind; name: string; prefix: string }[] {
  const kinds = LATE_FIELDS.has(name) ? [...PRECEDENCE.slice(1), 'field' as const] : PRECEDENCE
  const plain = kinds.map((kind) => ({ kind, name, prefix: '' }))
  const [prefix = '', word = ''] = /^([a-z]+)[.:]/.exec(name) ?? []
  const kind = PREFIXES.get(word)
  return kind === undefined ? plain : [{ kind, name: name.slice(prefix.length), prefix }, ...plain]
}

/** The metrics that a name in a filter or sort order could refer to. */
export const metricsMeantBy = (typed: string): string[] =>
  meaningsOf(typed).flatMap(({ kind, name }) => (kind === 'metric' || kind === 'last' ? name : []))

/** The column that a name in a filter or sort order refers to, or null if no run has it. */
export function columnOf(typed: string, runs: readonly ListedRun[]): string | null {
  for (const { kind, name } of meaningsOf(typed)) {
    const column = kind === 'field' ? (ALIASES.get(name) ?? name) : `${kind}:${name}`
    // A name that is only in summaries is no metric.
    const has = (run: ListedRun): boolean =>
      fieldOf(run, column) !== undefined &&
      (kind !== 'metric' || run.metrics.some(({ metric }) => metric === name))
    if (kind === 'field' ? FIELDS.has(column) : runs.some((run) => has(run))) return column
  }
  return null
}

/** User text in quotes, cut to a length that suits a message. */
export const quoted = (text: string): string =>
  `'${text.length > FILTER_QUOTED_CHARS_MAX ? `${text.slice(0, FILTER_QUOTED_CHARS_MAX)}…` : text}'`

/** The message for a name that no run has, with the closest name if there is one. */
export function missingName(typed: string, runs: readonly ListedRun[]): string {
  const names = meaningsOf(typed).flatMap(({ kind, prefix }) =>
    [...namesOf(runs, kind)].map((name) => prefix + name),
  )
  const others = typed.length > FILTER_QUOTED_CHARS_MAX ? [] : names.filter((name) => name !== typed)
  const lower = typed.toLowerCase()
  const closest =
    nearest(typed, others) ??
    others.find((name) => name.toLowerCase().split(/[./]/).includes(lower)) ??
    others.find((name) => name.toLowerCase().startsWith(lower)) ??
    others.find((name) => name.length > 2 && lower.startsWith(name.toLowerCase()))
  const hint = closest === undefined ? '' : ` (did you mean ${quoted(closest)}?)`
  return `no run has a hyperparameter, metric or field named ${quoted(typed)}${hint}`
}

/** A value as plain text: strings and numbers as they are, everything else as JSON. */
export const textOf = (value: unknown): string =>
  typeof value === 'string' || typeof value === 'number' ? String(value) : (JSON.stringify(value) ?? '')

const DECIMAL = /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i

/** Reads numbers in text too, because YAML loaders keep `3e-4` as a string. Null: not a number. */
export function numberOf(value: unknown): number | null {
  if (typeof value === 'number') return value
  if (typeof value !== 'string') return null
  if (DECIMAL.test(value)) return Number(value)
  if (/^[-+]?inf(inity)?$/i.test(value)) return value.startsWith('-') ? -Infinity : Infinity
  return /^nan$/i.test(value) ? NaN : null
}

function sortKeyOf(run: ListedRun, column: string): number | string | null {
  if (column === 'name') return run.name || run.key || run.project || run.run
  if (column === 'verdict') return { bad: 2, odd: 1, good: 0 }[run.verdict?.is ?? 'good']
  const value = fieldOf(run, column)
  if (value === undefined || value === null || (Array.isArray(value) && value.length === 0)) return null
  const number = numberOf(value)
  return Number.isNaN(number) ? null : (number ?? textOf(value))
}

/**
 * Sorts by a column, or in descending order by `-column`. Numbers come before text. Missing values and NaN
 * come last in both directions.
 */
export function sortRuns<Run extends ListedRun>(runs: readonly Run[], sort: string): Run[] {
  const direction = sort.startsWith('-') ? -1 : 1
  const column = sort.replace(/^-/, '')
  let collator: Intl.Collator | undefined
  const compare = (a: number | string | null, b: number | string | null): number => {
    if (a === null || b === null) return Number(a === null) - Number(b === null)
    if (typeof a !== typeof b) return typeof a === 'number' ? -1 : 1
    if (typeof a === 'number') return direction * (Number(a > Number(b)) - Number(a < Number(b)))
    collator ??= new Intl.Collator('en', { numeric: true })
    return direction * collator.compare(a, String(b))
  }
  return runs
    .map((run) => ({ run, key: sortKeyOf(run, column) }))
    .toSorted((a, b) => compare(a.key, b.key))
    .map(({ run }) => run)
}

/** For a filter that matches nothing: `lr` may be a metric, where the hyperparameter is `optim.lr`. */
export function nestedHint(columns: readonly string[], runs: readonly ListedRun[]): string {
  const ends = columns.map(partsOf).flatMap(({ kind, name }) => (kind === 'field' ? [] : `.${name}`))
  const nested = [...namesOf(runs, 'param')].find((name) => ends.some((end) => name.endsWith(end)))
  return nested === undefined ? '' : ` (did you mean ${quoted(nested)}?)`
}
