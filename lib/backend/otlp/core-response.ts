/** Reads OTLP/HTTP responses, in protobuf or JSON. Pure. */
import type { WholeAnswer } from '../../http/index.ts'
import { objectOf } from '../core-json.ts'
import { Malformed, Message } from '../core-proto-read.ts'

export interface Reply {
  /** Points or log records that a successful request did not store. */
  rejected: number
  /** The server's error or warning, not redacted. */
  text: string
}

/**
 * A success is an `Export…ServiceResponse`, and an error a `google.rpc.Status`. Prometheus sends an empty
 * body or plain text instead, and some servers respond in JSON whatever the request's encoding.
 */
export function replyOf({ status, headers, body, text, bytes }: WholeAnswer): Reply {
  if (body !== null && status < 300) {
    const partial = objectOf(body['partialSuccess'] ?? body['partial_success'])
    const [, count] = Object.entries(partial).find(([name]) => name.startsWith('rejected')) ?? []
    const why = partial['errorMessage'] ?? partial['error_message']
    return { rejected: Number(count) || 0, text: typeof why === 'string' ? why : '' }
  }
  const plain = { rejected: 0, text: status < 300 ? '' : text }
  if (body !== null || (status >= 300 && !/protobuf/i.test(headers['content-type'] ?? ''))) return plain
  try {
    const response = new Message(bytes)
    if (status >= 300) return { rejected: 0, text: response.text(2) }
    const partial = response.message(1)
    return { rejected: partial.number(1), text: partial.text(2) }
  } catch (error) {
    if (error instanceof Malformed) return plain
    throw error
  }
}
