/**
 * What an answer of the server, or none, means for the call that it belongs to. Pure.
 *
 * In: status, headers and body, or the error of a connection. Out: an Outcome of the port.
 * Invariants: a call that the server may have carried out is never `later`; a call that is refused for what
 * it says is never tried again; what is wrong with the key, not with the call, leaves the call pending.
 */
import { isAnswer, type Answer, type Failure } from '../../http/core-answer.ts'
import { COMET_THROTTLED_MS } from './limits.ts'
import * as common from '../core-outcome.ts'
import type { Outcome } from '../port.ts'

/** Where the server is. */
export const SERVER_VARIABLE = 'COMET_URL_OVERRIDE'

export const EXISTS = 90999
export const NO_SUCH_API_KEY = 90212
/** An experiment has as many images, text samples, histograms, models … of them as it may have, for good. */
const FULL = [7000001, 7000012, 7000013, 7000014, 7000015, 7000016, 7000017, 7000018]

const textOf = (got: Answer | Failure, what: string): string =>
  isAnswer(got) ? messageOf(got, what) : common.callText(got, what, SERVER_VARIABLE)

/** `what`: the call, for messages. */
export function outcomeOf(got: Answer | Failure, what: string, now: number, isJson = false): Outcome {
  if (isFull(got)) return { is: 'refused', message: messageOf(got as Answer, what) }
  return common.outcomeOf(got, textOf(got, what), now, {
    mendable: (answer) => answer.status === 402 || isDenied(answer), throttledMs: COMET_THROTTLED_MS, isJson,
  })
}

/** It is the API key that is refused, not what was asked: of a key in the body, some calls say so by 400. */
export const isDenied = (got: Answer): boolean =>
  got.status === 401 || got.status === 403 || codeOf(got) === NO_SUCH_API_KEY

/** Whatever the status: no later try goes better, and others are not to wait for it. */
export const isFull = (got: Answer | Failure): boolean => FULL.includes(codeOf(got))

/** The server wants less for a while, and shows the experiment as throttled from then on. */
export const isThrottled = (got: Answer | Failure): boolean =>
  isAnswer(got) && got.status === 429 && !isFull(got)

export const codeOf = (got: Answer | Failure): number =>
  isAnswer(got) && typeof got.body?.['sdk_error_code'] === 'number' ? got.body['sdk_error_code'] : 0

/** The server's own words, on one line. */
export function messageOf({ status, body, text }: Answer, what: string): string {
  const code = typeof body?.['sdk_error_code'] === 'number' ? `, code ${body['sdk_error_code']}` : ''
  const words = typeof body?.['msg'] === 'string' ? body['msg'] : text
  return `${what}: HTTP ${status}${code}${common.said(words)}`
}
