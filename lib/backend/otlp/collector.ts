import { wallMs } from '../../base/clock.ts'
import { rereadKey, type Keys } from '../../config/keys.ts'
import { isAnswer, isWebPage, type Answer, type Failure } from '../../http/core-answer.ts'
import type { Connect, HttpClient } from '../../http/index.ts'
import { HTTP_ANSWER_MS, HTTP_OLD_SECRETS_MAX } from '../../http/limits.ts'
import type { Credentials, Secret } from '../../http/login.ts'
import { callText, outcomeOf, said } from '../core-outcome.ts'
import type { Outcome } from '../port.ts'
import { credentialsOf, type ExporterOptions, type Signal } from './core-options.ts'
import { whyGrpc, whyUnusable, type Wrong } from './core-places.ts'
import { toProtobuf } from './core-protobuf.ts'
import { replyOf } from './core-response.ts'

export const SERVER_VARIABLE = 'RANKZERO_OTLP_URL'

/** What this process needs to be let in. */
export interface OtlpAccess {
  keys: Keys
  connect: Connect
}

/** `text` is the server's message, decoded and redacted. */
export interface OtlpAnswer extends Answer {
  rejected: number
}

/** One address that takes points, or log records (opentelemetry.io/docs/specs/otlp, OTLP/HTTP). */
export class Collector {
  /** Why nothing can be sent; null: nothing is wrong. */
  readonly wrong: Wrong | null
  readonly client: HttpClient
  readonly address: string
  readonly kind: Signal
  readonly options: ExporterOptions
  /** The latest warning of a server that accepted everything; ''. */
  warning = ''
  private readonly path: string
  /** The client redacts a response's text, but not the messages that are decoded from its bytes. */
  private secrets: readonly Secret[]

  constructor(kind: Signal, address: string, options: ExporterOptions, connect: Connect) {
    this.kind = kind
    this.address = address
    this.options = options
    const [unusable, given] = [whyUnusable(address), credentialsOf(options)]
    if (unusable !== null) this.wrong = options.grpc ?? unusable
    else this.wrong = 'what' in given ? given : null
    const { origin, pathname } = this.wrong === null ? new URL(address) : { origin: '', pathname: '' }
    this.path = pathname
    const first = 'what' in given ? { secrets: [] } : given
    this.secrets = first.secrets
    const renew = async (): Promise<Credentials | null> => {
      const fresh = credentialsOf({ ...options, headers: await rereadKey(options.headers) })
      if ('what' in fresh) return null
      this.secrets = [...fresh.secrets, ...this.secrets.slice(0, HTTP_OLD_SECRETS_MAX)]
      return fresh
    }
    this.client = connect({ server: origin, followsMoves: true, ...first, tls: options.tls, renew })
  }

  open(): Outcome {
    return this.wrong === null ? { is: 'done' } : stuckBy(this.wrong)
  }

  /** `body`: in OTLP/JSON. `count`: of what is in it. */
  async send(body: string, count: number, signal: AbortSignal | null): Promise<Outcome> {
    if (this.wrong !== null) return this.open()
    const got = await this.call(body, signal)
    const mismatch = this.mismatch(got)
    if (mismatch !== null) return stuckBy(mismatch)
    const message = callText(got, `otlp ${this.kind}`, SERVER_VARIABLE)
    if (!isAnswer(got)) return outcomeOf(got, message, wallMs())
    if (isFinal(got, this.kind)) return { is: 'refused', message }
    const outcome = outcomeOf(got, message, wallMs(), { mendable: isMendable })
    if (outcome.is !== 'done') return outcome
    const { rejected, text } = got
    if (rejected <= 0) {
      if (text !== '') this.warning = `the OTLP server warns${said(text)}`
      return outcome
    }
    // The response does not say which ones.
    const why = `otlp: ${rejected} of ${count} rejected${said(text)}`
    return { ...outcome, rejected: { part: Math.min(1, rejected / count), message: why } }
  }

  /** Why a request failed, if the server speaks another protocol. The data is fine and stays pending. */
  mismatch(got: OtlpAnswer | Failure): Wrong | null {
    const { grpc, encoding } = this.options
    if (!isAnswer(got)) return whyGrpc(this.address) ?? grpc
    // VictoriaMetrics refuses JSON with 400.
    const isEncoding = got.status === 415
      || (got.status === 400 && /json.* (isn't|is not) supported/i.test(got.text))
    if (!isEncoding) return null
    const other = encoding === 'json' ? 'protobuf' : 'json'
    return grpc ?? {
      what: `${this.address} does not accept http/${encoding}: HTTP ${got.status}${said(got.text)}`,
      remedy: `set OTEL_EXPORTER_OTLP_${this.kind.toUpperCase()}_PROTOCOL=http/${other}`,
    }
  }

  async call(json: string, signal: AbortSignal | null): Promise<OtlpAnswer | Failure> {
    const { encoding, gzip, timeout } = this.options
    const body = encoding === 'json' ? json : toProtobuf(this.kind, json)
    const patienceMs = Math.max(0, (timeout?.ms ?? 0) - HTTP_ANSWER_MS)
    // AbortSignal.any() would leave an entry per request in a long-lived `signal`.
    const end = new AbortController()
    const stop = (): void => end.abort()
    const timer = timeout === null ? undefined : setTimeout(stop, timeout.ms)
    if (signal?.aborted) stop()
    signal?.addEventListener('abort', stop)
    const got = await this.client.call(
      { method: 'POST', path: this.path, body, gzip, patienceMs, isBatch: true }, end.signal)
    clearTimeout(timer)
    signal?.removeEventListener('abort', stop)
    if (isAnswer(got)) {
      if (isWebPage(got)) return { ...got, rejected: 0 }
      const { rejected, text } = replyOf(got)
      const shown = this.secrets.reduce((all, [secret, name]) => all.replaceAll(secret, `(${name})`), text)
      return { ...got, rejected, text: shown }
    }
    if (timeout === null || !end.signal.aborted || signal?.aborted) return got
    return { code: '', message: `no response within ${timeout.ms} ms (${timeout.variable})` }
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
const isFinal = ({ status }: Answer, kind: Signal): boolean =>
  (status >= 500 && ![502, 503, 504].includes(status)) || (kind === 'logs' && [404, 405].includes(status))
