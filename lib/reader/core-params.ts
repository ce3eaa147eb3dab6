/** Which hyperparameters differ between runs, and which change together. Pure. */
import { flattened, type ListedRun } from './core-filter-fields.ts'

type Configured = Pick<ListedRun, 'params'>

/** A hyperparameter by its dotted name, or undefined if the run lacks it. */
export const paramOf = ({ params }: Configured, name: string): unknown => flattened(params).get(name)

const EXPONENT = /^-?\d(\.\d+)?e[-+]\d{1,2}$/i

/**
 * The number that a text stands for, as YAML's `3e-4` and values from the environment do; else the value.
 * Text such as `3.10` or `007` may be a version or an ID, and stays text.
 */
export function normalized(value: unknown): unknown {
  const isNumber = typeof value === 'string' && (String(Number(value)) === value || EXPONENT.test(value))
  return isNumber && Number.isFinite(Number(value)) ? Number(value) : value
}

/** Equal for equal values of a hyperparameter. */
export const identityOf = (value: unknown): string => JSON.stringify(normalized(value)) ?? ''

/** Matches `seed`, `data.seed`, `randomSeed` and `random_state`, but not `seed_fraction`. */
export const isSeed = (name: string): boolean =>
  /(^|[^a-z])(seed|random_?state)$/i.test(name) || /[a-z]Seed$/.test(name)

const isOutputName = (name: string): boolean =>
  /(^|[^a-z])((out|output|log|logging|save|run|work|ckpt|checkpoint)_?dir|run_?(name|id))$/i.test(name)

const RUN_WORD =
  '(out|outputs?|logs?|logging|save|run|work|ckpt|checkpoints?|results?|exp|experiment|job|trial|wandb|tb)'
const RUN_LABEL = new RegExp(
  `(^|[^a-z])${RUN_WORD}_?(dir|path|folder|file|name|id)$|` +
    '(^|\\.)(out|output|timestamp|start_?time|date|host(name)?|(master_?)?port|pid|uuid)$|^(name|id)$',
  'i',
)

/**
 * Whether a hyperparameter only names its run or says where it ran, by its name or by having the seed in a
 * path or label. `model_name` and `data_dir` change the result, and do not count.
 */
export function isRunLabel(runs: readonly Configured[], name: string, seeds: readonly string[]): boolean {
  const hasSeed = (run: Configured): boolean => {
    const value = paramOf(run, name)
    const named =
      typeof value === 'string' ? value.matchAll(/(?:\/|seed\W?|seed_|[-_ ]s)(\d+)(?![\d.a-z])/gi) : []
    return [...named].some(([, digits]) =>
      seeds.some((seed) => Number(paramOf(run, seed)) === Number(digits)),
    )
  }
  return RUN_LABEL.test(name) || runs.every(hasSeed)
}

/** The hyperparameters that differ between runs, or that only some runs have, in order of appearance. */
export function differingNames(runs: readonly Configured[]): string[] {
  const [first] = runs
  if (first === undefined) return []
  return [...new Set(runs.flatMap(({ params }) => [...flattened(params).keys()]))].filter((name) => {
    const identity = identityOf(paramOf(first, name))
    return runs.some((run) => identityOf(paramOf(run, name)) !== identity)
  })
}

/**
 * Merges hyperparameters that split the runs into the same groups, such as a model's name and sizes.
 *
 * @param names By default those that differ, without `output_dir`, `run_name` and the like.
 * @returns For the one that represents each set, the others. Text is preferred, and then a short name.
 */
export function mergedParams(
  runs: readonly Configured[],
  names = differingNames(runs).filter((name) => !isOutputName(name)),
): Map<string, string[]> {
  const partitionOf = (name: string): string => {
    const values = runs.map((run) => identityOf(paramOf(run, name)))
    const places = new Map(values.map((value, at) => [value, at]))
    // In a random search, unrelated hyperparameters all put each run into a group of its own.
    const isAlone = places.size > Math.ceil(runs.length / 2) || isSeed(name)
    return isAlone ? `name:${name}` : values.map((value) => places.get(value)).join()
  }
  const isText = (name: string): number => Number(runs.some((run) => typeof paramOf(run, name) === 'string'))
  return new Map(
    [...Map.groupBy(names, partitionOf).values()].map((alike) => {
      const [first = '', ...others] = alike.sort((a, b) => isText(b) - isText(a) || a.length - b.length)
      return [first, others]
    }),
  )
}
