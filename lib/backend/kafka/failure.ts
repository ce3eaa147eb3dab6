/** The cause of a failed Kafka call. The client library wraps it in several layers of general errors. */
import { messageOf, RankzeroError } from '../../base/errors.ts'

export class KafkaFailure extends Error {
  /** The Kafka error name, such as MESSAGE_TOO_LARGE, or else the code of the library or of Node. */
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }

  /** Whether credentials, certificates or permissions must change before a retry can succeed. */
  get isDenied(): boolean {
    return /AUTH|SASL|CERT|ERR_SSL|ERR_TLS|UNABLE_TO_VERIFY/.test(this.code)
  }

  /** Whether the broker lacks a request version that the library needs. */
  get isUnsupported(): boolean {
    return /^(PLT_KFK_UNSUPPORTED_API|UNSUPPORTED_VERSION)$/.test(this.code)
  }
}

interface Layer {
  errors?: unknown[]
  cause?: unknown
  apiId?: string
  code?: string
  reason?: string
  serverErrorMessage?: string | null
}

function rootOf(error: unknown): Layer {
  const { errors, cause } = error as Layer
  const inner = error instanceof RankzeroError ? undefined : (errors?.at(-1) ?? cause)
  return inner instanceof Error ? rootOf(inner) : (error as Layer)
}

const HINTS: readonly (readonly [codeOrText: RegExp, hint: string])[] = [
  [/PLT_KFK_UNSUPPORTED_API|^UNSUPPORTED_VERSION/, 'rankzero needs Kafka 3.0 or later'],
  [/UNSUPPORTED_SASL_MECHANISM|ILLEGAL_SASL_STATE/, 'check RANKZERO_KAFKA_MECHANISM'],
  [/ALERT_(BAD_)?CERTIFICATE|ALERT_UNKNOWN_CA/, 'check RANKZERO_KAFKA_CLIENT_CERT'],
  [/SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/, "set RANKZERO_CA_BUNDLE to the brokers' CA"],
  [/Connection closed|before secure TLS/, 'if this persists, check the TLS and SASL settings'],
]

/** `socketError`: the last error of a connection, which explains a bare "Connection closed". */
export function failureOf(error: unknown, socketError: unknown): KafkaFailure | RankzeroError {
  let root = rootOf(error)
  if (socketError !== null && messageOf(root).startsWith('Connection closed')) root = rootOf(socketError)
  if (root instanceof RankzeroError || root instanceof KafkaFailure) return root
  const code = root.apiId ?? root.code ?? ''
  // `reason` is the readable part of an OpenSSL error.
  const text = (root.serverErrorMessage || root.reason || messageOf(root))
    .replace(/\s+/g, ' ')
    .replace(/[. ]+$/, '')
  const hint = HINTS.find(([pattern]) => pattern.test(`${code} ${text}`))?.[1]
  return new KafkaFailure(code, hint === undefined ? text : `${text} (${hint})`)
}

/** One sentence for the user, with the fix if one is known. */
export const explain = (error: unknown): string =>
  error instanceof RankzeroError ? `${error.message}: ${error.remedy}` : messageOf(error)

export const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof KafkaFailure && codes.includes(error.code)
