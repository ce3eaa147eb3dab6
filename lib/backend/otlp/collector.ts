import { wallMs } from '../../base/clock.ts'
import type { Key } from '../../config/keys.ts'
import { isAnswer, type Answer } from '../../http/core-answer.ts'
import type { Connect, HttpClient } from '../../http/index.ts'
import { OTLP_KEY_CHARS_MIN } from './limits.ts'
import { callText, outcomeOf } from '../core-outcome.ts'
import type { Outcome } from '../port.ts'
import { pairsOf } from './core-attributes.ts'
import { whyGrpc, whyUnusable, type Places, type Wrong } from './core-places.ts'

export const SERVER_VARIABLE = 'RANKZERO_OTLP_URL'
const HEADERS_VARIABLE = 'OTEL_EXPORTER_OTLP_HEADERS'

/** What this process needs to be let in. */
export interface OtlpAccess {
  headers: Key
  connect: Connect
}

/** One address that takes points, or log records (opentelemetry.io/docs/specs/otlp, OTLP/HTTP). */
export class Collector {
  /** Why nothing can be sent; null: nothing is wrong. */
  readonly wrong: Wrong | null
  readonly client: HttpClient
  private readonly address: string
  private readonly path: string
  private readonly kind: keyof Places

  constructor(kind: keyof Places, address: string, { headers, connect }: OtlpAccess) {
    const asked = headersOf(headers)
    this.kind = kind
    this.address = address
    this.wrong = whyUnusable(address) ?? ('what' in asked ? asked : null)
    const { origin, pathname } = this.wrong === null ? new URL(address) : { origin: '', pathname: '' }
    this.path = pathname
    const own = 'what' in asked ? {} : asked.own
    const secrets = Object.entries(own).filter(([, value]) => value.length >= OTLP_KEY_CHARS_MIN)
    this.client = connect({
      server: origin, headers: { ...own, 'content-type': 'application/json' },
      secrets: secrets.map(([name, value]) => [value, `header ${name}`] as const),
    })
  }

  open(): Outcome {
    return this.wrong === null ? { is: 'done' } : stuckBy(this.wrong)
  }

  /** `count`: of what is in the body. */
  async send(body: string, count: number, signal: AbortSignal | null): Promise<Outcome> {
    if (this.wrong !== null) return this.open()
    const got = await this.call(body, signal)
    const grpc = isAnswer(got) ? null : whyGrpc(this.address)
    if (grpc !== null) return stuckBy(grpc)
    const message = callText(got, `otlp ${this.kind}`, SERVER_VARIABLE)
    if (isAnswer(got) && isFinal(got, this.kind)) return { is: 'refused', message }
    const outcome = outcomeOf(got, message, wallMs(), { mendable: isMendable })
    return outcome.is === 'done' && isAnswer(got) ? { ...outcome, ...rejectedOf(got, count) } : outcome
  }

  call(body: string, signal: AbortSignal | null): ReturnType<HttpClient['call']> {
    return this.client.call({ method: 'POST', path: this.path, body, gzip: true, isBatch: true }, signal)
  }
}

const stuckBy = ({ what, remedy }: Wrong): Outcome =>
  ({ is: 'later', stuck: true, message: `otlp: ${what}: ${remedy}, then run rankzero sync` })

const isMendable = ({ status }: Answer): boolean =>
  (status >= 300 && status < 400) || [401, 402, 403, 404, 405, 407].includes(status)

/**
 * By the specification, of all 5xx only these are to be sent again. Who has no address for logs takes metrics
 * only, as Prometheus does, and a collector without a pipeline for them.
 */
const isFinal = ({ status }: Answer, kind: keyof Places): boolean =>
  (status >= 500 && ![502, 503, 504].includes(status)) || (kind === 'logs' && [404, 405].includes(status))

/** What it took the call without. Nobody says which of them. */
function rejectedOf({ body }: Answer, count: number): { rejected?: { part: number; message: string } } {
  const partial = body?.['partialSuccess'] as Record<string, unknown> | undefined
  const rejected = Number(partial?.['rejectedDataPoints'] ?? partial?.['rejectedLogRecords'] ?? 0)
  if (!(rejected > 0)) return {}
  const why = String(partial?.['errorMessage'] ?? '')
  const message = `otlp: ${rejected} of ${count} rejected${why === '' ? '' : `: ${why}`}`
  return { rejected: { part: Math.min(1, rejected / count), message } }
}

/** No message repeats what may be a key. */
function headersOf(key: Key): { own: Record<string, string> } | Wrong {
  if ('why' in key) return { what: key.why, remedy: `set ${HEADERS_VARIABLE}` }
  const pairs = pairsOf(key.value)
  const isName = (name: string): boolean => /^[\w!#$%&'*+.^`|~-]+$/.test(name)
  const isValue = (value: string): boolean => /^[\t\x20-\x7e\x80-\xff]*$/.test(value)
  if (pairs?.every(([name, value]) => isName(name) && isValue(value)) === true) {
    return { own: Object.fromEntries(pairs.map(([name, value]) => [name.toLowerCase(), value])) }
  }
  return {
    what: `${HEADERS_VARIABLE} is not a valid list of headers`,
      remedy: 'write NAME=VALUE,NAME=VALUE, percent-encoded',
  }
}
