/** Where a run goes at Comet and W&B, and what its script keeps from them. Pure. */

/** What a script has passed to its drop-in. It takes precedence over the aggregator's settings. */
export interface TrackerChoices {
  cometWorkspace?: string
  wandbEntity?: string
  /** Comet's switches that are off, by their names below `comet.auto_log`, such as `git_metadata`. */
  cometOff?: string[]
  /** See backend/wandb/core-opt-outs.ts. */
  wandbOff?: string[]
}

export type OptOutLists = Pick<TrackerChoices, 'cometOff' | 'wandbOff'>

/** Without the destinations. */
export const optOutListsOf = ({ cometOff, wandbOff }: OptOutLists): OptOutLists => ({
  ...(cometOff && { cometOff }),
  ...(wandbOff && { wandbOff }),
})

/** Of the field `choices` of an `open` record. Invalid fields are dropped. */
export function choicesIn(value: unknown): TrackerChoices {
  const { cometWorkspace, wandbEntity, ...lists } = (value ?? {}) as Record<string, unknown>
  const [cometOff, wandbOff] = [textsIn(lists['cometOff']), textsIn(lists['wandbOff'])]
  return {
    ...(isName(cometWorkspace) && { cometWorkspace }),
    ...(isName(wandbEntity) && { wandbEntity }),
    ...(cometOff.length > 0 && { cometOff }),
    ...(wandbOff.length > 0 && { wandbOff }),
  }
}

const textsIn = (list: unknown): string[] =>
  Array.isArray(list) ? list.filter((one) => typeof one === 'string') : []

const isName = (value: unknown): value is string => typeof value === 'string' && value !== ''

/** A run has one destination, so the earlier choice stays. What either turns off is off. */
export function mergeChoices(earlier: TrackerChoices, later: TrackerChoices): TrackerChoices {
  const both = (name: keyof OptOutLists): string[] =>
    [...new Set([...(earlier[name] ?? []), ...(later[name] ?? [])])].sort()
  return choicesIn({ ...later, ...earlier, cometOff: both('cometOff'), wandbOff: both('wandbOff') })
}

/** A session's note has its opt-outs beside `choices`, which the runs of some releases lack. */
export const choicesOfNote = (note: OptOutLists & { choices?: TrackerChoices }): TrackerChoices => ({
  ...note.choices,
  ...optOutListsOf(note),
})
