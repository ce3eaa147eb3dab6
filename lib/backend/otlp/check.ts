import type { BackendSettings } from '../../config/settings.ts'
import { isAnswer, isWebPage, remedyOf, type Failure } from '../../http/core-answer.ts'
import { proxyOf } from '../../http/way.ts'
import { OTLP_CHECK_MS } from './limits.ts'
import { said } from '../core-outcome.ts'
import type { BackendCheck, Finding } from '../port.ts'
import { Collector, SERVER_VARIABLE, type OtlpAccess, type OtlpAnswer } from './collector.ts'
import { optionsOf } from './core-options.ts'
import { placesOf, whyUnusable, type Wrong } from './core-places.ts'

/** A call that carries nothing: a collector takes it, and stores nothing. */
const EMPTY = { metrics: '{"resourceMetrics":[]}', logs: '{"resourceLogs":[]}' }

/** Asks both addresses whether they take what a run would send. */
export async function checkOtlp(
  settings: BackendSettings, { keys, connect }: OtlpAccess,
): Promise<BackendCheck> {
  const places = placesOf(settings)
  const shown = (address: string): string | null => whyUnusable(address) === null ? address : null
  const facts = { metrics: shown(places.metrics), logs: shown(places.logs), proxy: null as string | null }
  const findings: Finding[] = []
  const ignored = new Map<string, Wrong>()
  const late = AbortSignal.timeout(OTLP_CHECK_MS)
  for (const kind of ['metrics', 'logs'] as const) {
    // What is wrong with one is mostly wrong with both; and who names an address for metrics wants no logs.
    if (kind === 'logs' && (findings.length > 0 || places.logs === '')) break
    const options = optionsOf(kind, settings, keys)
    for (const one of options.ignored) ignored.set(one.what, one)
    const to = new Collector(kind, places[kind], options, connect)
    try {
      if (to.wrong !== null) {
        findings.push(finding('error', to.wrong.what, to.wrong.remedy))
        continue
      }
      const [got, proxy] = await proxyOf(places[kind], () => to.call(EMPTY[kind], late))
      facts.proxy = proxy ?? 'none'
      findings.push(...findingsOf(to, got))
      const { grpc } = options
      if (grpc !== null && to.mismatch(got) === null) {
        ignored.set(grpc.what, { ...grpc, what: `${grpc.what}; using OTLP/HTTP` })
      }
    } finally {
      to.client.close()
    }
  }
  for (const { what, remedy } of ignored.values()) findings.push(finding('warning', what, remedy))
  return { name: 'otlp', facts, findings }
}

const finding = (level: Finding['level'], what: string, remedy: string): Finding =>
  ({ level, what: `otlp: ${what}`, remedy })

function findingsOf(to: Collector, got: OtlpAnswer | Failure): Finding[] {
  const { kind, address, options } = to
  const mismatch = to.mismatch(got)
  if (mismatch !== null) return [finding('error', mismatch.what, mismatch.remedy)]
  if (!isAnswer(got)) {
    return [finding('error', `cannot reach ${address}: ${got.message}`, remedyOf(got, SERVER_VARIABLE)
      || `check ${SERVER_VARIABLE}, and HTTPS_PROXY if you use a proxy`)]
  }
  const { status, text } = got
  if (status >= 200 && status < 300 && !isWebPage(got)) return []
  if (status === 401 || status === 403) {
    return [finding('error', `${address} denied access: HTTP ${status}${said(text)}`,
      `set ${options.headersVariable}=NAME=KEY as documented by the vendor`)]
  }
  if (kind === 'logs' && [400, 404, 405].includes(status)) {
    return [finding('warning', `${address} does not accept logs: console output remains in the run directory`,
      'to export console output, add a logs pipeline to the collector')]
  }
  return [finding('error', `${address} does not respond like an OTLP collector: HTTP ${status}${said(text)}`,
    `set ${SERVER_VARIABLE} to the address that you use for OTEL_EXPORTER_OTLP_ENDPOINT`)]
}
