/**
 * What log() would not take: counted per metric and per cause, told once per cause. Nothing here writes
 * anywhere: the logger's timer and its end take the record and the lines away.
 */
import { placeholderWarning } from './plain.ts'

/** Each cause of a refusal: what is wrong with the value, and what to do. */
const CAUSES = {
  string: ['a string is not a number',
    'Log numbers or booleans; use run.text() or run.params() for strings.'],
  null: ['null is not a number', 'Omit the metric when it has no value.'],
  object: ['an object or a function is not a number', 'Log each of its numbers as a separate metric.'],
  tensor: ['the tensor is not a single real number', 'Log its mean, or pass it to run.histogram().'],
  duplicate: ['the call has two values with this name', 'Rename the flat key or the nested one.'],
  symbol: ['a symbol is not a number', 'Log numbers or booleans.'],
  threw: ['reading it threw an exception', 'Check for a getter that throws, or a disposed tensor.'],
  name: ['a name must have 1 to 1,024 characters', 'Shorten the name of the metric.'],
  names: ['there are too many distinct metric names',
    'Use a fixed set of names; do not put a step or an ID in a name.'],
  values: ['log() was not given an object of metrics', 'Call run.log({ loss: 0.5 }, { step }).'],
  step: ['a step must be an integer from 0 to 2^53-1', 'Pass an integer in that range as { step }.'],
  nested: ['too many nested log() calls', 'Do not log from a getter.'],
  ended: ['the run has already ended', 'Log before run.end(), or call init() to start a new run.'],
} as const satisfies Record<string, readonly [string, string]>

/** What is told but is no value: its effect on the session is in the text. */
const NOTES = {
  weight: ['a weight must be finite and not negative; using 1 instead',
    'Pass 0 or a positive number as { weight }.'],
  text: ['the text cannot be serialized and was not logged', 'Pass a string to run.text().'],
  params: ['the parameters cannot be serialized and were not logged',
    'Pass a plain object smaller than 1 MB to run.params().'],
  define: ['the metric definition is invalid and was ignored',
    'Pass a metric name with reduce (mean, sum, min, max, last or rank0), over (mesh dimensions), '
      + 'merge (last, mean, sum, min or max), best (min or max) or stepMetric (a metric name).'],
  stateDict: ['loading this state rewinds by time only', 'Free space in the directory of the journals.'],
  shouldStop: ['the status may not show the stop', 'Free space in the directory of the journals.'],
  loadStateDict: [
    'the history is unchanged',
    'Pass what run.stateDict() returned, from this version of rankzero or an earlier one.',
  ],
  resume: [
    'the call was ignored',
    'Call run.resume({ step }) with an integer from 0 to 2^53-1. metrics takes a glob or an array of globs.',
  ],
  asset: ['it was not logged',
    'Check that the source is readable and that its name, type and metadata are valid.'],
  artifact: ['it was not logged', 'Call run.artifact() with a name and a path, bytes or { uri }.'],
  histogram: ['it was not logged', 'Call run.histogram() with a name and numbers.'],
  confusion: ['it was not logged',
    'Call run.confusion() with a name and the actual and predicted class of each sample.'],
  other: ['it was not logged', 'Call run.other(key, value) with a JSON-serializable value.'],
  'run.summary': ['the value is not stored', 'Use a key of 1 to 1,024 characters, and a value below 1 MB.'],
  tags: ['the tags were not logged', 'Pass a list of at most 1,000 strings to run.tags().'],
  name: ['it was not logged', 'Pass a string to run.name().'],
  alert: ['it was not sent', 'Pass strings to run.alert(title, text, level).'],
  full: ['the journal is full, so it was not logged',
    'Run rankzero doctor to check that the agent is running.'],
} as const satisfies Record<string, readonly [string, string]>

export type Cause = keyof typeof CAUSES
export type Note = keyof typeof NOTES

/** Metrics counted by name in one report; the rest goes under ''. */
const METRICS_MAX = 1000
/** Characters of a metric's name in a message or a report. */
const NAME_SHOWN_MAX = 200
const VALUE_SHOWN_MAX = 40
/** Of a reason; and so many of them are told. */
const WHY_SHOWN_MAX = 1000
const TOLD_MAX = 100

export class Refusals {
  /** Since the start. */
  total = 0
  #values = new Map<string, number>()
  #causes = new Map<string, number>()
  #told = new Set<string>()
  #lines: string[] = []

  /** Counts `n` values of a metric ('' for a whole call). `value` is looked at for the one message only. */
  add(cause: Cause, metric: string, n: number, value: unknown): void {
    this.total += n
    const short = shorten(metric, NAME_SHOWN_MAX)
    const name = this.#values.has(short) || this.#values.size < METRICS_MAX ? short : ''
    this.#values.set(name, (this.#values.get(name) ?? 0) + n)
    this.#causes.set(cause, (this.#causes.get(cause) ?? 0) + n)
    if (this.#told.has(cause)) return
    this.#told.add(cause)
    const [what, remedy] = CAUSES[cause]
    const where = metric === '' ? 'log()' : `log() of '${short}'`
    this.#lines.push(`${where} with ${shown(value)}: ${what}. The value is dropped; `
      + `further such values are counted without a warning. ${remedy}`)
  }

  note(note: Note, value: unknown): void {
    if (this.#told.has(note)) return
    this.#told.add(note)
    const [what, remedy] = NOTES[note]
    this.#lines.push(`${note} ${shown(value)}: ${what}. ${remedy}`)
  }

  /** As `note`, with a reason, which is told each time that it is another. */
  fail(note: Note, why: string): void {
    if (this.#told.size >= TOLD_MAX) return this.note(note, why)
    if (this.#told.has(`${note} ${why}`)) return
    this.#told.add(`${note} ${why}`)
    this.#lines.push(`${note}: ${shorten(why, WHY_SHOWN_MAX)}; it was not logged. Training continues.`)
  }

  /** Warns once about a value that was stored, but not exactly as given. */
  warn(line: string): void {
    if (this.#told.has(line) || this.#told.size >= TOLD_MAX) return
    this.#told.add(line)
    this.#lines.push(line)
  }

  /** Warns once of each value that is recorded as a placeholder; see plain(). */
  placeholder(call: string, why: string): void {
    if (this.#told.has(why) || this.#told.size >= TOLD_MAX) return
    this.#told.add(why)
    this.#lines.push(placeholderWarning(call, why))
  }

  /** Arguments that a method does not have, or that it was not given: counted, told once for each. */
  misuse(
    call: string, takes: string, odd: readonly [name: string, value: unknown][], missing?: string,
  ): void {
    const n = odd.length + (missing === undefined ? 0 : 1)
    this.#causes.set('argument', (this.#causes.get('argument') ?? 0) + n)
    const tell = (name: string, line: string): void => {
      const key = `${call}(${name})`
      if (this.#told.has(key) || this.#told.size >= TOLD_MAX) return
      this.#told.add(key)
      this.#lines.push(`${call}${line} It takes ${takes}.`)
    }
    for (const [name, value] of odd) {
      tell(name, `(): ${shorten(name, NAME_SHOWN_MAX)} (${shown(value)}) is ignored.`)
    }
    if (missing !== undefined) tell(missing, `() was called without ${missing}, so it does nothing.`)
  }

  /** The messages not told yet. */
  takeLines(): string[] {
    return this.#lines.splice(0)
  }

  /** The report since the last `written`, or null when there is nothing to report. */
  report(): { values: Record<string, number>; causes: Record<string, number> } | null {
    if (this.#causes.size === 0) return null
    return { values: Object.fromEntries(this.#values), causes: Object.fromEntries(this.#causes) }
  }

  written(): void {
    this.#values.clear()
    this.#causes.clear()
  }
}

function shorten(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length)}…` : text
}

/** A value in a few characters; never runs code of the value. */
function shown(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(shorten(value, VALUE_SHOWN_MAX))
  if (typeof value === 'bigint') return shorten(`${value}n`, VALUE_SHOWN_MAX)
  if (typeof value === 'object') return value === null ? 'null' : 'an object'
  return typeof value === 'function' || typeof value === 'symbol' ? `a ${typeof value}` : String(value)
}
