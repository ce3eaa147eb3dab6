/** lib/query/copy.ts in the simulator, where no run directory is a copy. */
export const mayBeTorn = (): boolean => false
export const whyIncomplete = (): null => null
export const warnIncomplete = (): void => {}
export const mustBeComplete = (): void => {}
export const prepareCopy = (): void => {}
export const gapIn = (): null => null
export const warnGaps = (): void => {}
