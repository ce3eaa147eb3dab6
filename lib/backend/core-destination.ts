/** The Comet workspace or W&B entity of a run, and its correction after a refusal. Pure. */
import type { BackendPlace } from './port.ts'

/** Starts the fault of a backend whose server would not create the run. A later `sync` recognizes it. */
const REFUSED = 'cannot create the run in'

const VARIABLES = { workspace: 'COMET_WORKSPACE', entity: 'WANDB_ENTITY' }

/** The field of a place that names the account or team. */
export type OwnerField = keyof typeof VARIABLES

/** '' for the default of the API key. `chosen`: what the script has named. */
export const ownerOf = (place: BackendPlace, field: OwnerField, chosen: string | undefined): string =>
  (place['corrected'] === undefined && chosen) || place[field] || ''

export function refusalText(field: OwnerField, owner: string, why: string): string {
  const where = owner === '' ? `the default ${field} of the API key` : `${field} '${owner}'`
  const fix = `get access to it, or set ${VARIABLES[field]} to another ${field} for rankzero sync`
  return `${REFUSED} ${where}: ${why}; ${fix}`
}

export const isRefusal = (fault: string | undefined): boolean => fault?.includes(REFUSED) === true

/**
 * The place of a run that the server has refused, if the settings now name `given`. What they named when the
 * run began is no correction: the script has overridden it, and it is often a personal account.
 */
export function withOwner(place: BackendPlace, field: OwnerField, given: string): BackendPlace {
  const isAsBefore = place['corrected'] === undefined && given === (place['initial'] ?? place[field])
  return given === '' || isAsBefore ? place : { ...place, [field]: given, corrected: 'yes' }
}
