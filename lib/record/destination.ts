/** Where a run goes at Comet and W&B, and what its script keeps from them. Pure. */

/** What a script has passed to its drop-in. It takes precedence over the aggregator's settings. */
export interface TrackerChoices {
  cometWorkspace?: string
  wandbEntity?: string
  /** Comet's switches that are off, by their names below `comet.auto_log`, such as `git_metadata`. */
  cometOff?: string[]
}

/** Of the field `choices` of an `open` record. Invalid fields are dropped. */
export function choicesIn(value: unknown): TrackerChoices {
  const { cometWorkspace, wandbEntity, cometOff } = (value ?? {}) as Record<string, unknown>
  const off = Array.isArray(cometOff) ? cometOff.filter((one) => typeof one === 'string') : []
  return {
    ...(isName(cometWorkspace) && { cometWorkspace }),
    ...(isName(wandbEntity) && { wandbEntity }),
    ...(off.length > 0 && { cometOff: off }),
  }
}

const isName = (value: unknown): value is string => typeof value === 'string' && value !== ''

/** A run has one destination, so the earlier choice stays. What either turns off is off. */
export function mergeChoices(earlier: TrackerChoices, later: TrackerChoices): TrackerChoices {
  const cometOff = [...new Set([...(earlier.cometOff ?? []), ...(later.cometOff ?? [])])].sort()
  return choicesIn({ ...later, ...earlier, cometOff })
}
