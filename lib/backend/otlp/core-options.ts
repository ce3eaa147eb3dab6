/**
 * The exporter options of one signal, from the standard `OTEL_EXPORTER_OTLP_*` variables. Pure.
 * As in the SDKs, a signal's own variable replaces the general one, and an invalid value is ignored with a
 * warning.
 */
import type { Key, Keys } from '../../config/keys.ts'
import type { BackendSettings } from '../../config/settings.ts'
import type { Credentials } from '../../http/login.ts'
import type { TlsFiles } from '../../http/tls.ts'
import { pairsOf } from './core-attributes.ts'
import type { Wrong } from './core-places.ts'
import { OTLP_KEY_CHARS_MIN, OTLP_TIMEOUT_MS_MAX } from './limits.ts'

export type Signal = 'metrics' | 'logs'
export type Temporality = 'cumulative' | 'delta'

/** The settings that a run stores, so that `rankzero sync` in another shell sends the same requests. */
export const STORED_SETTINGS = [
  'otlpProtocol',
  'otlpMetricsProtocol',
  'otlpLogsProtocol',
  'otlpCompression',
  'otlpMetricsCompression',
  'otlpLogsCompression',
  'otlpTemporality',
] as const

export interface ExporterOptions {
  encoding: 'protobuf' | 'json'
  /** Set if gRPC was requested. HTTP is tried anyway, because many vendors serve both on one port. */
  grpc: Wrong | null
  gzip: boolean
  /** Null: the HTTP client's own timeouts. */
  timeout: { ms: number; variable: string } | null
  tls: TlsFiles
  headers: Key
  headersVariable: string
  temporality: Temporality
  ignored: Wrong[]
}

type Option = 'Protocol' | 'Compression' | 'Timeout' | 'Certificate' | 'ClientCertificate' | 'ClientKey'

/** Null: not set. */
interface Given {
  value: string | null
  variable: string
}

const PREFIX = 'OTEL_EXPORTER_OTLP'
const INFIX = { metrics: 'Metrics', logs: 'Logs' } as const

export function optionsOf(signal: Signal, settings: BackendSettings, keys: Keys): ExporterOptions {
  const variableOf = (option: string, isOwn: boolean): string =>
    `${PREFIX}_${isOwn ? `${signal}_` : ''}${option}`.toUpperCase()
  const given = (option: Option): Given => {
    const own = settings[`otlp${INFIX[signal]}${option}`]
    return { value: own ?? settings[`otlp${option}`], variable: variableOf(option, own !== null) }
  }
  const ignored: Wrong[] = []
  const choice = ({ value, variable }: Given, allowed: readonly string[]): string => {
    const word = value?.trim().toLowerCase() ?? ''
    if (allowed.includes(word)) return word
    const what = `ignoring ${variable}=${value} and using ${allowed[0]}`
    if (word !== '') ignored.push({ what, remedy: `set it to one of ${allowed.join(', ')}` })
    return allowed[0]!
  }
  const protocol = choice(given('Protocol'), ['http/protobuf', 'http/json', 'grpc'])
  const preference = choice(
    { value: settings.otlpTemporality, variable: `${PREFIX}_METRICS_TEMPORALITY_PREFERENCE` },
    ['cumulative', 'delta', 'lowmemory'],
  )
  const ownHeaders = keys[`otlp${INFIX[signal]}Headers`]
  const hasOwnHeaders = 'why' in ownHeaders || ownHeaders.value !== ''
  return {
    encoding: protocol === 'http/json' ? 'json' : 'protobuf',
    // With an address of rankzero's own, the request for gRPC is meant for other programs.
    grpc: protocol === 'grpc' && settings.otlpUrl === null ? noGrpc(given('Protocol').variable) : null,
    gzip: choice(given('Compression'), ['gzip', 'none']) === 'gzip',
    timeout: timeoutOf(given('Timeout'), ignored),
    tls: {
      ca: given('Certificate').value,
      cert: given('ClientCertificate').value,
      key: given('ClientKey').value,
    },
    headers: hasOwnHeaders ? ownHeaders : keys.otlpHeaders,
    headersVariable: variableOf('Headers', hasOwnHeaders),
    temporality: preference === 'cumulative' ? 'cumulative' : 'delta',
    ignored,
  }
}

const noGrpc = (variable: string): Wrong => ({
  what: `${variable} is grpc, which rankzero does not support`,
  remedy: "set RANKZERO_OTLP_URL to the collector's HTTP endpoint, usually http://HOST:4318",
})

/** By the specification, 0 means no limit. */
function timeoutOf({ value, variable }: Given, ignored: Wrong[]): ExporterOptions['timeout'] {
  if (value === null || value.trim() === '') return null
  if (/^\d+$/.test(value.trim()))
    return { ms: Math.min(Number(value) || Infinity, OTLP_TIMEOUT_MS_MAX), variable }
  ignored.push({ what: `ignoring ${variable}=${value}`, remedy: 'set it to a whole number of milliseconds' })
  return null
}

/** The request headers and what to redact, or why they are invalid, in words that repeat no secret. */
export function credentialsOf(options: ExporterOptions): Required<Credentials> | Wrong {
  const { headers: key, headersVariable: variable, encoding } = options
  if ('why' in key) return { what: key.why, remedy: `set ${variable}` }
  const pairs = pairsOf(key.value)?.map(([name, value]) => [name.toLowerCase(), value] as const)
  const isValid = ([name, value]: readonly [string, string]): boolean =>
    /^[\w!#$%&'*+.^`|~-]+$/.test(name) && /^[\t\x20-\x7e\x80-\xff]*$/.test(value)
  if (pairs === undefined || !pairs.every(isValid)) {
    const remedy = 'write NAME=VALUE,NAME=VALUE, percent-encoded'
    return { what: `${variable} is not a valid list of headers`, remedy }
  }
  // A server may repeat a token without its scheme.
  const secrets = pairs.flatMap(([name, value]) =>
    [value, value.replace(/^(bearer|basic|apikey) +/i, '')]
      .filter(({ length }) => length >= OTLP_KEY_CHARS_MIN)
      .map((secret) => [secret, `header ${name}`] as const),
  )
  const type = encoding === 'json' ? 'application/json' : 'application/x-protobuf'
  return { headers: { ...Object.fromEntries(pairs), 'content-type': type }, secrets }
}
