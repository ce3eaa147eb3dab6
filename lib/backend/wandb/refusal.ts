/** Names the entity in the errors of a run that W&B will not create, so that `sync` can correct it. */
import { refusalText } from '../core-destination.ts'
import type { Outcome } from '../port.ts'
import { CallError } from './live/server.ts'

/** Of the request that creates the run. Status 200 is that of a GraphQL error. */
export function creationError(error: unknown, entity: string): unknown {
  if (!(error instanceof CallError) || !error.isLasting || error.isMalformed) return error
  if (![200, 403, 404].includes(error.status)) return error
  const message = refusalText('entity', entity, error.message)
  return new CallError({ ...error.outcome, message }, error.status)
}

/** Of a `wandb sync` that has not reached the run. Its output is all that tells the cause. */
export const uploadOutcome = (outcome: Outcome, entity: string): Outcome =>
  'message' in outcome && /permission|entity|\b40[34]\b/i.test(outcome.message)
    ? { ...outcome, message: refusalText('entity', entity, outcome.message) }
    : outcome
