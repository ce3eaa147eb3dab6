/** Labels that tell runs apart, for the dashboard and `rankzero runs`. Pure. */
import type { ListedRun } from './core-filter-fields.ts'
import { mergedParams, paramOf } from './core-params.ts'

type Named = Pick<ListedRun, 'run' | 'id' | 'name' | 'key' | 'project' | 'params'>

/** Longer labels, and longer values of a hyperparameter, are shortened. */
const [LABEL_CHARS_MAX, VALUE_CHARS_MAX] = [28, 12]
/** What the sidebar can show. */
const SIDEBAR_CHARS = 42
/** Replacing fewer characters with an ellipsis would save no room. */
const OMITTED_CHARS_MIN = 5
/** The minus of an exponent, as in `1e-3`, is part of its word. */
const SEPARATOR = /((?:[\s_/,]|(?<!\de)-)+)/

const idOf = ({ id, run }: Named): string => id ?? run
/** '' if it has neither a name nor a key. */
export const titleOf = ({ name, key }: Pick<Named, 'name' | 'key'>): string => name || key || ''
const joined = (...parts: string[]): string => parts.filter((part) => part !== '').join(' ')

/**
 * A different label for each run, by ID: its name or key, shortened if it is long. Other runs are labeled by
 * the hyperparameters that differ, if that is short, or else by the end of the ID.
 *
 * @param chosen The hyperparameters to label all runs by instead.
 * @param isWhole Whether long names stay whole. Show these labels wherever they fit.
 */
export function runLabels(
  runs: readonly Named[],
  chosen: readonly string[] = [],
  isWhole = false,
): Map<string, string> {
  const labels = new Map(runs.map((run) => [run, titleOf(run)]))
  const label = (run: Named): string => labels.get(run) || idOf(run).slice(-6)
  const ambiguous = (): Named[][] => [...Map.groupBy(runs, label).values()].filter(({ length }) => length > 1)
  const relabel = (some: readonly Named[], texts: readonly string[]): void =>
    some.forEach((run, at) => labels.set(run, texts[at] || titleOf(run)))
  for (const own of Map.groupBy(runs, ({ project }) => project).values()) {
    const long = own.filter((run) => !isWhole && titleOf(run).length > LABEL_CHARS_MAX)
    relabel(long, shortened(long.map(titleOf)))
    const unnamed = own.filter((run) => titleOf(run) === '')
    const texts = settingsOf(unnamed, [...mergedParams(unnamed).keys()], true)
    if (texts.every(({ length }) => length <= SIDEBAR_CHARS)) relabel(unnamed, texts)
  }
  if (chosen.length > 0) relabel(runs, paramLabels(runs, chosen))
  const projectOf = (run: Named, alike: Named[]): string =>
    alike.some(({ project }) => project !== run.project) && run.project !== '' ? `(${run.project})` : ''
  for (const suffixOf of [projectOf, (run: Named): string => `(${idOf(run).slice(-6)})`, idOf]) {
    for (const alike of ambiguous()) {
      for (const run of alike) labels.set(run, joined(label(run), suffixOf(run, alike)))
    }
  }
  return new Map(runs.map((run) => [idOf(run), label(run)]))
}

/** Among texts with the same first word, `…` replaces the words that all share. No two become equal. */
function shortened(texts: readonly string[]): string[] {
  const split = [...new Set(texts)].map((text) => text.split(SEPARATOR))
  const byFirst = Map.groupBy(split, ([first]) => first)
  // Those that differ in the first word are compared too, if they would not fit.
  const families = Map.groupBy(split, (parts) =>
    byFirst.get(parts[0])?.length === 1 && parts.join('').length > SIDEBAR_CHARS ? '' : parts[0],
  )
  const short = new Map<string, string>()
  for (const [first = '', family] of families) {
    const shared = new Set(family[0]?.filter((word) => family.every((parts) => parts.includes(word))))
    if (families.size > 1) shared.delete(first)
    for (const parts of family.length > 1 ? family : []) short.set(parts.join(''), without(parts, shared))
  }
  const results = texts.map((text) => short.get(text) ?? text)
  return new Set(results).size === split.length ? results : [...texts]
}

/** `parts` alternates between words and separators. A text that has only shared words stays whole. */
function without(parts: readonly string[], shared: ReadonlySet<string>): string {
  const kept = parts.flatMap((part, at) => (at % 2 === 1 || shared.has(part) ? [] : [at]))
  const [first = 0] = kept
  // A number alone is no name, so it keeps its neighbor, as in `…seed_1`.
  if (kept.length === 1 && Number.isFinite(Number(parts[first]))) kept.push(first === 0 ? 2 : first - 2)
  let [text, pending] = ['', '']
  const gap = (): string => (pending.length < OMITTED_CHARS_MIN ? pending : '…')
  for (const [at, part] of parts.entries()) {
    if (kept.includes(at)) [text, pending] = [text + gap() + part, '']
    else pending += part
  }
  return text === '' ? pending : text + gap()
}

/** The values of one hyperparameter, without the words that they share if any is long. */
export const shortValues = (texts: readonly string[]): readonly string[] =>
  texts.some(({ length }) => length > VALUE_CHARS_MAX) ? shortened(texts) : texts

/** One label per run, such as `lr=0.1, seed=2`. If any is long, all have only the values. */
export function paramLabels(runs: readonly Pick<Named, 'params'>[], names: readonly string[]): string[] {
  const texts = settingsOf(runs, names, true)
  return texts.some(({ length }) => length > LABEL_CHARS_MAX) ? settingsOf(runs, names, false) : texts
}

/** '' for a run that has none of the hyperparameters. */
function settingsOf(
  runs: readonly Pick<Named, 'params'>[],
  names: readonly string[],
  hasNames: boolean,
): string[] {
  const columns = names.map((name) => {
    const values = runs.map((run) => paramOf(run, name))
    const digits = digitsFor(values)
    const texts = values.map((value) => valueText(value, digits))
    return hasNames ? texts.map((text) => text && `${name}=${text}`) : shortValues(texts)
  })
  return runs.map((_, at) => {
    const cells = columns.map((texts) => texts[at])
    return cells.some(Boolean) ? cells.flatMap((cell) => cell || (hasNames ? [] : '–')).join(', ') : ''
  })
}

/** The significant digits that keep the numbers among these values apart. */
export function digitsFor(values: readonly unknown[]): number {
  const numbers = [...new Set(values)].filter((one) => typeof one === 'number')
  const isEnough = (digits: number): boolean =>
    new Set(numbers.map((one) => valueText(one, digits))).size === numbers.length
  return [3, 6].find(isEnough) ?? 17
}

/** Values that people typed, such as 0.9999, stay as they are. */
export const roundedTo = (value: number, digits: number): number =>
  Number.isInteger(value) || Number(value.toPrecision(6)) === value
    ? value
    : Number(value.toPrecision(digits))

function valueText(value: unknown, digits: number): string {
  if (typeof value !== 'number') return typeof value === 'string' ? value : (JSON.stringify(value) ?? '')
  if (Number.isInteger(value)) return String(value)
  const rounded = roundedTo(value, digits)
  return Math.abs(rounded) < 1e-3 ? rounded.toExponential() : String(rounded)
}
