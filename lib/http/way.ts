/**
 * What is between us and the server: proxies, as the environment names them, and whoever shows a certificate.
 *
 * Invariant: a connection whose certificate nobody here trusts carries nothing, and nothing that comes by it
 * is believed, but the name of who signed.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { TLSSocket } from 'node:tls'
import { HTTP_ISSUER_CHARS_MAX, HTTP_ISSUER_MS } from './limits.ts'
import { dispatcherFor } from './proxy.ts'

/**
 * undici hears of an end only once it has a connection, and a proxy may never open the way to one.
 * @throws when `signal` comes first.
 */
export function orEnd<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  const end = new Promise<never>((_, fail) => {
    if (signal.aborted) fail(new Error('request aborted'))
    signal.addEventListener('abort', () => { fail(new Error('request aborted')) })
  })
  return Promise.race([end, work])
}

const CONNECTED = 'undici:client:connected'
const CONNECTING = 'undici:client:beforeConnect'

/** The CA on top of what `server`, or a proxy before it, shows; null: it says nothing until `end`. */
export async function issuerOf(
  server: string, env: NodeJS.ProcessEnv, end: AbortSignal | null,
): Promise<string | null> {
  const undici = await import('undici')
  const anybody = { rejectUnauthorized: false, timeout: HTTP_ISSUER_MS }
  const agent = dispatcherFor(undici, server, env, { connect: anybody }, anybody)
  const found = new AbortController()
  let name: string | null = null
  const look = (message: unknown): void => {
    const { socket } = message as { socket: TLSSocket }
    if (!socket.encrypted || socket.authorized) return
    name = topOf(socket)
    // Before anything is written to it.
    socket.destroy()
    found.abort()
  }
  subscribe(CONNECTED, look)
  try {
    const late = AbortSignal.timeout(HTTP_ISSUER_MS)
    const signal = AbortSignal.any([found.signal, late, ...end === null ? [] : [end]])
    const asked = undici.request(new URL(server).origin, { method: 'HEAD', dispatcher: agent, signal })
    const { body } = await orEnd(signal, asked)
    await body.dump()
  } catch {
    // The name may be there all the same.
  } finally {
    unsubscribe(CONNECTED, look)
    void agent.destroy().catch(() => {})
  }
  return name
}

function topOf(socket: TLSSocket): string | null {
  let one = socket.getPeerCertificate(true)
  // A root is its own issuer.
  while (one.issuerCertificate && one.issuerCertificate.fingerprint256 !== one.fingerprint256) {
    one = one.issuerCertificate
  }
  const { CN, O } = one.issuer ?? {}
  const name = [CN ?? O ?? ''].flat().join(', ').replace(/[^\p{L}\p{N}\p{P}\p{S} ]+/gu, ' ').trim()
  return name === '' ? null : name.slice(0, HTTP_ISSUER_CHARS_MAX)
}

/** The proxy that `work` is led through, as `host:port`; null: it calls `server` itself, or nobody. */
export async function proxyOf<T>(server: string, work: () => Promise<T>): Promise<[T, string | null]> {
  let proxy: string | null = null
  const look = (message: unknown): void => {
    const { host } = (message as { connectParams: { host: string } }).connectParams
    if (host !== new URL(server).host) proxy = host
  }
  subscribe(CONNECTING, look)
  try {
    return [await work(), proxy]
  } finally {
    unsubscribe(CONNECTING, look)
  }
}
