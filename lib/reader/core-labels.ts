/** Labels that tell runs apart, for the dashboard and `rankzero runs`. Pure. */
import { groupBy } from '../state/group-by.ts'
import { flattened, type ListedRun } from './core-filter-fields.ts'

type Named = Pick<ListedRun, 'run' | 'id' | 'name' | 'project' | 'params'>

/** A unique name of up to this many characters fits everywhere, and is its own label. */
const NAME_CHARS_MAX = 22
/** Hyperparameters make the labels only if each has at most this many characters. */
export const LABEL_CHARS_MAX = 32

/** Matches `seed`, `data.seed`, `randomSeed` and `random_state`, but not `seed_fraction`. */
export const isSeed = (name: string): boolean =>
  /(^|[^a-z])(seed|random_?state)$/i.test(name) || /[a-z]Seed$/.test(name)

/** Settings such as `output_dir` and `run_name` differ between repeats but do not affect training. */
const isRunLabel = (name: string): boolean =>
  /(^|[^a-z])((out|output|log|logging|save|run|work|ckpt|checkpoint)_?dir|(run|exp)_?(name|id))$/i.test(name)

const idOf = ({ id, run }: Named): string => id ?? run
const joined = (...parts: string[]): string => parts.filter((part) => part !== '').join(' ')

/**
 * A different label for each run, by ID. A short, unique name stays. The other runs of a project are labeled
 * by all hyperparameters that differ, as in `lion lr=1e-2 seed=1`, if that is short and tells them apart.
 * Otherwise the label is the name or the end of the ID.
 *
 * @param chosen The hyperparameters to label all runs by, however long that gets.
 */
export function runLabels(runs: readonly Named[], chosen: readonly string[] = []): Map<string, string> {
  const labels = new Map(runs.map((run) => [run, run.name]))
  const label = (run: Named): string => labels.get(run) || idOf(run).slice(-6)
  const ambiguous = (): Named[][] => [...groupBy(runs, label).values()].filter(({ length }) => length > 1)
  const relabel = (some: readonly Named[], texts: readonly string[]): void =>
    some.forEach((run, at) => labels.set(run, texts[at] || run.name))
  if (chosen.length > 0) relabel(runs, settingsOf(runs, chosen, Infinity))
  else {
    const repeated = new Set(ambiguous().flat())
    const unclear = runs.filter((run) => !run.name || repeated.has(run) || run.name.length > NAME_CHARS_MAX)
    for (const family of groupBy(unclear, ({ project }) => project).values()) {
      const texts = settingsOf(family, differing(family), LABEL_CHARS_MAX)
      if (new Set(texts).size === family.length) relabel(family, texts)
    }
  }
  const projectOf = (run: Named, alike: Named[]): string =>
    alike.some(({ project }) => project !== run.project) && run.project !== '' ? `(${run.project})` : ''
  for (const suffixOf of [projectOf, (run: Named): string => `(${idOf(run).slice(-6)})`, idOf]) {
    for (const alike of ambiguous()) {
      for (const run of alike) labels.set(run, joined(label(run), suffixOf(run, alike)))
    }
  }
  return new Map(runs.map((run) => [idOf(run), label(run)]))
}

const valuesOf = (runs: readonly Pick<Named, 'params'>[], name: string): unknown[] =>
  runs.map(({ params }) => flattened(params).get(name))

/** Such as `lion`, which needs no name. */
const isWord = (value: unknown): boolean =>
  typeof value === 'string' && /^(?!(none|true|false|yes|no|on|off)$)[a-z]\S+$/i.test(value)

/** The hyperparameters that differ. One such as `exp_name` counts only if some runs share its value. */
export function varyingSettings(runs: readonly Pick<Named, 'params'>[]): string[] {
  return [...new Set(runs.flatMap(({ params }) => [...flattened(params).keys()]))].filter((name) => {
    const { size } = new Set([...new Set(valuesOf(runs, name))].map((one) => JSON.stringify(one)))
    return size > 1 && (size < runs.length || !isRunLabel(name))
  })
}

/** Words first, and seeds last. Of two that form the same groups, like `lr` and `min_lr`, one is kept. */
function differing(runs: readonly Named[]): string[] {
  const rank = (name: string): number => (isSeed(name) ? 2 : valuesOf(runs, name).every(isWord) ? 0 : 1)
  const seen = new Set<string>()
  const isNew = (name: string): boolean => {
    const values = valuesOf(runs, name)
    const places = new Map(values.map((value, at) => [value, at]))
    const groups = places.size < runs.length ? values.map((value) => places.get(value)).join() : name
    return seen.size < seen.add(groups).size
  }
  return varyingSettings(runs)
    .map((name) => ({ name, order: rank(name) }))
    .sort((a, b) => a.order - b.order || a.name.length - b.name.length)
    .map(({ name }) => name)
    .filter(isNew)
}

/** One text per run, with the names that a filter takes. None if one is longer than `charsMax`. */
function settingsOf(runs: readonly Named[], names: readonly string[], charsMax: number): string[] {
  let texts = runs.map(() => '')
  for (const name of names) {
    const values = valuesOf(runs, name)
    const [prefix, digits] = [values.every(isWord) ? '' : `${name}=`, digitsFor(values)]
    texts = texts.map((text, at) =>
      values[at] === undefined ? text : joined(text, prefix + valueText(values[at], digits)),
    )
    if (texts.some(({ length }) => length > charsMax)) return []
  }
  return texts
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
  return Math.abs(rounded) < 0.1 ? rounded.toExponential() : String(rounded)
}
