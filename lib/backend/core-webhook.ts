/** What the answer of a webhook's receiver means for the event. Pure. */
import { isAnswer, PROXY_ADDRESS, remedyOf, type Answer, type Failure } from '../http/core-answer.ts'
import { outcomeOf } from './core-outcome.ts'
import type { Outcome } from './port.ts'

/** The secret, the path, a redirect: somebody may set it right. */
const isMendable = ({ status }: Answer): boolean =>
  (status >= 300 && status < 400) || [401, 403, 404, 407].includes(status)

/** `now`: ms since the epoch. */
export const webhookOutcome = (got: Answer | Failure, now: number, isUnsigned = false): Outcome =>
  outcomeOf(got, isAnswer(got) ? answerText(got, isUnsigned) : failureOf(got), now, { mendable: isMendable })

function answerText({ status }: Answer, isUnsigned: boolean): string {
  const hint = isUnsigned && [400, 401, 403].includes(status)
    ? '; if it requires a signature, set RANKZERO_WEBHOOK_SECRET' : ''
  return `the receiver responded with HTTP ${status}${hint}`
}

/** Its own message may name the receiver, whose URL may be a secret; a variable of a proxy is none. */
function failureOf(got: Failure): string {
  if (got.code === PROXY_ADDRESS) return got.message
  const remedy = remedyOf(got, 'RANKZERO_WEBHOOK_URL')
  return `cannot reach the receiver: ${got.code || 'no response'}${remedy === '' ? '' : `; ${remedy}`}`
}
