/** Where metrics and logs go, from our own setting or OpenTelemetry's. Pure. */
import type { BackendSettings } from '../../config/settings.ts'

/** Addresses; '': there is none. */
export interface Places { metrics: string; logs: string }

export type PlaceSettings = Pick<
  BackendSettings, 'otlpUrl' | 'otlpEndpoint' | 'otlpMetricsEndpoint' | 'otlpLogsEndpoint'>

/** Ours counts alone. Of OpenTelemetry's, that of one kind is taken as it is, before the one of all. */
export function placesOf(settings: PlaceSettings): Places {
  const { otlpUrl, otlpEndpoint, otlpMetricsEndpoint, otlpLogsEndpoint } = settings
  if (otlpUrl !== null) return { metrics: below(otlpUrl, 'metrics'), logs: below(otlpUrl, 'logs') }
  const all = otlpEndpoint ?? ''
  return {
    metrics: otlpMetricsEndpoint ?? below(all, 'metrics'), logs: otlpLogsEndpoint ?? below(all, 'logs'),
  }
}

/** People also copy the whole address of one kind. */
function below(url: string, kind: keyof Places): string {
  const root = url.trim().replace(/\/+$/, '').replace(/\/v1\/(metrics|logs|traces)$/, '')
  return root === '' ? '' : `${root}/v1/${kind}`
}

/** Something that only a person can set right. */
export interface Wrong { what: string; remedy: string }

const SET = 'set RANKZERO_OTLP_URL=http://HOST:4318'

/** Why it cannot be called, in words that do not repeat a password; null: it can. */
export function whyUnusable(address: string): Wrong | null {
  if (address === '') return { what: 'no OpenTelemetry collector is configured', remedy: SET }
  const what = 'the address of the OpenTelemetry collector'
  if (!/^https?:\/\//i.test(address) || !URL.canParse(address)) {
    return { what: `${what} does not begin with http:// or https://`, remedy: SET }
  }
  const { username, password, search } = new URL(address)
  if (username === '' && password === '' && search === '') return null
  return {
    what: `${what} must not contain a user name, password or query string`,
    remedy: 'put credentials in OTEL_EXPORTER_OTLP_HEADERS',
  }
}

/** What speaks gRPC does not answer us. Null: it is another port. */
export function whyGrpc(address: string): Wrong | null {
  const url = new URL(address)
  if (url.port !== '4317') return null
  const { host } = url
  url.port = '4318'
  return {
    what: `${host} is an OTLP/gRPC endpoint, but rankzero uses OTLP/HTTP (usually port 4318)`,
    remedy: `set RANKZERO_OTLP_URL=${url.origin}`,
  }
}
