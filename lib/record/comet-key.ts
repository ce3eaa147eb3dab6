/** The key of a run's Comet experiment. Pure. */
import { sha256 } from '../rank/sha256.ts'

const hasCometForm = (key: string): boolean => /^[0-9A-Za-z]{32,50}$/.test(key)

/** A text that Comet accepts as an experiment key is used, and any other by the start of its digest. */
export const cometKey = (key: string): string => (hasCometForm(key) ? key : sha256(key).slice(0, 40))

/**
 * Experiment keys are global to a Comet server, but a run key is unique only within its project, and only
 * while its run lasts. Empty if the experiment key is `cometKey(key)`.
 */
export const ownCometKey = (run: string, key: string): { cometKey?: string } =>
  key === run || hasCometForm(key) ? {} : { cometKey: cometKey(run) }
