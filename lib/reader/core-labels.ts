/** Labels that tell runs apart, for the dashboard and `rankzero runs`. Pure. */
import { groupBy } from '../state/group-by.ts'
import { flattened, type ListedRun } from './core-filter-fields.ts'

type Named = Pick<ListedRun, 'run' | 'id' | 'name' | 'project' | 'params'>

/** A unique name of up to this many characters fits everywhere, and is its own label. */
const NAME_CHARS_MAX = 22
/** Longer values are paths or prompts, which would fill the label. */
const VALUE_CHARS_MAX = 16
/** Up to this many differing hyperparameters are all shown. Of more, only those that tell runs apart. */
const PARAMS_ALL_MAX = 3
const PARAMS_MAX = 4
/** The dot of `0.5` and the sign in `1e-3` separate nothing. */
const WORD = /(?:\d\.\d|\de-\d|[^-_/\s,:|.])+/g

/** Matches `seed`, `data.seed`, `randomSeed` and `random_state`, but not `seed_fraction`. */
export const isSeed = (name: string): boolean =>
  /(^|[^a-z])(seed|random_?state)$/i.test(name) || /[a-z]Seed$/.test(name)

/** Settings such as `output_dir` and `run_name` differ between repeats but do not affect training. */
export const isRunLabel = (name: string): boolean =>
  /(^|[^a-z])((out|output|log|logging|save|run|work|ckpt|checkpoint)_?dir|(run|exp)_?(name|id))$/i.test(name)

const wordsOf = (name: string): string[] => name.match(WORD) ?? []
const leafOf = (name: string): string => name.slice(name.lastIndexOf('.') + 1)
const idOf = ({ id, run }: Named): string => id ?? run
const joined = (...parts: string[]): string => parts.filter((part) => part !== '').join(' ')

/**
 * A different label for each run, by ID. A short, unique name stays. Other runs whose names start with the
 * same word are labeled by the words and hyperparameters that differ, as in `lion lr=1e-2 seed=1`. Where that
 * is not enough, the project is added, and then the end of the ID.
 */
export function runLabels(runs: readonly Named[]): Map<string, string> {
  const labels = new Map(runs.map((run) => [run, run.name || run.project || idOf(run)]))
  const label = (run: Named): string => labels.get(run) ?? ''
  const ambiguous = (): Named[][] => [...groupBy(runs, label).values()].filter(({ length }) => length > 1)
  const repeated = new Set(ambiguous().flat())
  const unclear = runs.filter((run) => repeated.has(run) || run.name.length > NAME_CHARS_MAX)
  const headOf = ({ name, project }: Named): string => wordsOf(name)[0] ?? project
  const families = groupBy(unclear, (run) => JSON.stringify([run.project, headOf(run)]))
  for (const family of families.values()) {
    if (family.length === 1) continue
    const settings = settingsOf(family)
    const differing = ownWords(family)
    for (const alike of groupBy(family, (run) => settings.get(run)).values()) {
      const needed = ownWords(alike)
      for (const run of alike) {
        const setting = settings.get(run) ?? ''
        // A word with a digit, such as `bs64`, usually repeats a hyperparameter.
        const isNew = (word: string): boolean => !/\d/.test(word) && !setting.split(/[ =]/).includes(word)
        const words = differing(run).filter((word) => isNew(word) || needed(run).includes(word))
        const text = joined(...words, setting)
        if (text !== '') labels.set(run, joined(families.size > 1 ? headOf(run) : '', text))
      }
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

/** Returns the words of a run's name that not all of these runs have. */
function ownWords(runs: readonly Named[]): (run: Named) => string[] {
  const uses = new Map<string, number>()
  for (const word of runs.flatMap(({ name }) => [...new Set(wordsOf(name))])) {
    uses.set(word, (uses.get(word) ?? 0) + 1)
  }
  return ({ name }) => wordsOf(name).filter((word) => uses.get(word) !== runs.length)
}

interface Column {
  name: string
  /** One per run; '' if it lacks the hyperparameter. */
  texts: string[]
  /** Words such as `lion`, which need no name. */
  isWords: boolean
  levels: number
}

function settingsOf(runs: readonly Named[]): Map<Named, string> {
  const params = runs.map((run) => flattened(run.params))
  const names = new Set<string>()
  for (const own of params) for (const name of own.keys()) names.add(name)
  const rank = ({ name, isWords }: Column): number => (isSeed(name) ? 2 : isWords ? 0 : 1)
  const columns = [...names]
    .filter((name) => !isRunLabel(name))
    .flatMap(
      (name) =>
        columnOf(
          name,
          params.map((own) => own.get(name)),
        ) ?? [],
    )
    .sort((a, b) => rank(a) - rank(b) || a.levels - b.levels || leafOf(a.name).length - leafOf(b.name).length)
  const shown = columns.length > PARAMS_ALL_MAX ? telling(columns) : columns
  const prefixes = shown.map(({ name, isWords }) => {
    const isUnique = shown.filter((other) => leafOf(other.name) === leafOf(name)).length === 1
    return isWords ? '' : `${isUnique ? leafOf(name) : name}=`
  })
  const textOf = (at: number): string =>
    joined(...shown.map(({ texts }, column) => (texts[at] ? `${prefixes[column]}${texts[at]}` : '')))
  return new Map(runs.map((run, at) => [run, textOf(at)]))
}

/** Drops columns that follow from earlier ones, such as `min_lr` from `lr`. */
function telling(columns: readonly Column[]): Column[] {
  const kept: Column[] = []
  let keys: string[] = []
  for (const column of columns) {
    const next = column.texts.map((text, at) => `${keys[at] ?? ''}\n${text}`)
    if (kept.length === PARAMS_MAX || new Set(next).size === new Set(keys).size) continue
    kept.push(column)
    keys = next
  }
  return kept
}

/** Null if the values are equal or too long. Numbers get as few digits as keep them apart. */
function columnOf(name: string, values: readonly unknown[]): Column | null {
  if (values.every((value) => value === values[0])) return null
  const textsOf = (digits: number): string[] => values.map((value) => valueText(value, digits))
  const levels = new Set(textsOf(17)).size
  const texts = textsOf([3, 6].find((digits) => new Set(textsOf(digits)).size === levels) ?? 17)
  const isLong = texts.some((text, at) => typeof values[at] !== 'number' && text.length > VALUE_CHARS_MAX)
  if (levels === 1 || isLong) return null
  const isWord = (value: unknown): boolean =>
    typeof value === 'string' && /^(?!(none|true|false|yes|no|on|off)$)[a-z]\S+$/i.test(value)
  return { name, texts, levels, isWords: values.every(isWord) }
}

function valueText(value: unknown, digits: number): string {
  if (typeof value !== 'number') return typeof value === 'string' ? value : (JSON.stringify(value) ?? '')
  if (Number.isInteger(value)) return String(value)
  const rounded = Number(value.toPrecision(digits))
  return Math.abs(rounded) < 0.1 ? rounded.toExponential() : String(rounded)
}
