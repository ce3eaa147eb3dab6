/** Where a run goes at Comet and W&B, and what its script keeps from a tracker. Pure. */

/** What a script has passed to its drop-in. It takes precedence over the aggregator's settings. */
export interface TrackerChoices {
  cometWorkspace?: string
  wandbEntity?: string
  /** Comet's switches that are off, by their names below `comet.auto_log`, such as `git_metadata`. */
  cometOff?: string[]
  /** See backend/wandb/core-opt-outs.ts. */
  wandbOff?: string[]
  /** `system_metrics`, if MLflow must not get them. */
  mlflowOff?: string[]
}

const LISTS = ['cometOff', 'wandbOff', 'mlflowOff'] as const
export type OptOutLists = Pick<TrackerChoices, (typeof LISTS)[number]>

/** Only the lists that are not empty. */
const listsOf = (listOf: (name: keyof OptOutLists) => string[]): OptOutLists =>
  Object.fromEntries(LISTS.map((name) => [name, listOf(name)] as const).filter(([, list]) => list.length > 0))

/** Without the destinations. Invalid fields are dropped. */
export const optOutListsOf = (choices: OptOutLists): OptOutLists => listsOf((name) => textsIn(choices[name]))

/** Without the opt-outs. Invalid fields are dropped. */
export const destinationsOf = ({ cometWorkspace, wandbEntity }: TrackerChoices): TrackerChoices => ({
  ...(isName(cometWorkspace) && { cometWorkspace }),
  ...(isName(wandbEntity) && { wandbEntity }),
})

/** Of the field `choices` of a record. */
export function choicesIn(value: unknown): TrackerChoices {
  const choices = (value ?? {}) as TrackerChoices
  return { ...destinationsOf(choices), ...optOutListsOf(choices) }
}

const textsIn = (list: unknown): string[] =>
  Array.isArray(list) ? list.filter((one) => typeof one === 'string') : []

const isName = (value: unknown): value is string => typeof value === 'string' && value !== ''

/** A run has one destination, so the earlier choice stays. What either turns off is off. */
export function mergeChoices(earlier: TrackerChoices, later: TrackerChoices): TrackerChoices {
  const both = (name: keyof OptOutLists): string[] =>
    [...new Set([...(earlier[name] ?? []), ...(later[name] ?? [])])].sort()
  return { ...destinationsOf({ ...later, ...earlier }), ...listsOf(both) }
}

/** A session's note has its opt-outs beside `choices`, which the runs of some releases lack. */
export const choicesOfNote = (note: OptOutLists & { choices?: TrackerChoices }): TrackerChoices => ({
  ...note.choices,
  ...optOutListsOf(note),
})
