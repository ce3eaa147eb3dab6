/**
 * What became of a call, from its answer, for every backend that calls by HTTP. Pure.
 *
 * Invariants: only the server's own, complete answer confirms or refuses a call; a call that the server
 * may have carried out is never `later`; a call that is refused for what it says is never tried again; what
 * a person can set right, a key or a path, leaves the call pending.
 */
import {
  isAnswer, isUnsent, isWebPage, pauseOf, remedyOf, type Answer, type Failure,
} from '../http/core-answer.ts'
import { HTTP_MEND_MS, HTTP_RENEW_MS, HTTP_SAID_CHARS_MAX } from '../http/limits.ts'
import type { Finding, Outcome } from './port.ts'

export interface Rules {
  /** Somebody can set it right, and then the same call goes well; absent: what is wrong with a key. */
  mendable?: (answer: Answer) => boolean
  /** After a 429 that names no time (ms); absent: as after any failure. */
  throttledMs?: number
  /** The server confirms this call with a JSON object. */
  isJson?: boolean
  /** The server reports a fault of its own with a status that blames the request. */
  isTransient?: (answer: Answer) => boolean
}

const ofKey = ({ status }: Answer): boolean => [401, 402, 403, 407].includes(status)

const isIncomplete = ({ status, body, text, isCut }: Answer, isJson: boolean): boolean =>
  isCut === true || (body === null && (/^\s*\{"/.test(text) || (isJson && status !== 204)))

/** `message`: what it says in words, should it not have gone well. `now`: ms since the epoch. */
export function outcomeOf(
  got: Answer | Failure, message: string, now: number,
  { mendable = ofKey, throttledMs, isJson = false, isTransient }: Rules = {},
): Outcome {
  if (!isAnswer(got) && got.stuck !== undefined) return { is: 'later', message, stuck: got.stuck }
  if (!isAnswer(got)) return { is: isUnsent(got) ? 'later' : 'unsure', message }
  const { status } = got
  const isSuccess = status >= 200 && status < 300
  if ((isSuccess || status === 400) && isWebPage(got)) {
    const why = 'a web page came in place of a response: check the address, and any login proxy before it'
    return { is: 'later', message: `${message}; ${why}`, afterMs: HTTP_MEND_MS, stuck: 'again' }
  }
  if (isSuccess && isIncomplete(got, isJson)) {
    return { is: 'unsure', message: `${message}; the response is incomplete, or not the expected one` }
  }
  if (isSuccess) return { is: 'done' }
  if (isTransient?.(got) === true) return { is: 'unsure', message }
  const afterMs = pauseOf(got, now) ?? (status === 429 ? throttledMs : undefined)
  const asked = afterMs === undefined ? {} : { afterMs }
  if (status === 429 || status === 425) return { is: 'later', message, ...asked }
  const mendMs = got.isRenewable === true ? HTTP_RENEW_MS : HTTP_MEND_MS
  if (mendable(got) || [301, 307, 308].includes(status))
    return { is: 'later', message, afterMs: mendMs, stuck: 'again' }
  if (status >= 400 && status < 500 && status !== 408) return { is: 'refused', message }
  return { is: 'unsure', message, ...asked }
}

/** What became of call `what`, on one line. `variable`: the one that says where the server is. */
export function callText(got: Answer | Failure, what: string, variable: string): string {
  // The query of a login page may carry a token.
  const location = isAnswer(got) && got.status < 400
    && got.headers['location']?.replace(/[?#].*|[^/]*@/gs, '')
  if (location) {
    return `${what}: HTTP ${got.status} redirects to${said(location).slice(1)}; set ${variable} to the `
      + "server's own address"
  }
  if (isAnswer(got)) return `${what}: HTTP ${got.status}${said(got.text)}`
  const code = got.code === '' ? '' : ` (${got.code})`
  const remedy = remedyOf(got, variable)
  return `${what}: ${got.message}${code}${remedy === '' ? '' : `; ${remedy}`}`
}

/** A server's own words. */
export function said(text: string): string {
  const short = text.replace(/\s+/g, ' ').trim().slice(0, HTTP_SAID_CHARS_MAX)
  return short === '' ? '' : `: ${short}`
}

/** A problem and its fix, on one line. */
export function problemText({ what, remedy }: Pick<Finding, 'what' | 'remedy'>): string {
  const fix = remedy.replace(/^[A-Z](?=[a-z])/, (first) => first.toLowerCase()).replace(/\.$/, '')
  return fix === '' ? what : `${what}; ${fix}`
}
