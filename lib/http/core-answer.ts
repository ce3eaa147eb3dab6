/**
 * What an answer, or none, says of a call, whatever its server is. Pure.
 *
 * Invariant: only what surely was not sent is `isUnsent`.
 */
export interface Answer {
  status: number
  /** By lower-case name. */
  headers: Readonly<Record<string, string | undefined>>
  /** Null: no JSON object. Only the fields with a server's own words are redacted. */
  body: Readonly<Record<string, unknown>> | null
  /** Redacted, for messages. */
  text: string
  /** It was longer than the request allowed, and its end is missing. */
  isCut?: true
  /** It refuses credentials that come from a file or command, which may soon have new ones. */
  isRenewable?: true
}

/** A connection that failed: its error code. */
export interface Failure {
  code: string
  message: string
  /** The CA that nobody here trusts. */
  issuer?: string
  /** Nothing was stored, and the user has to act; as in a backend's `Outcome`. */
  stuck?: true | 'again'
}

export const isAnswer = (got: Answer | Failure): got is Answer => 'status' in got

/** A login page or a web application, which responds with 200 and stores nothing. */
export const isWebPage = ({ text }: Answer): boolean => /^\s*<(!doctype html|html|head|body)/i.test(text)

/** Code of the error of a variable that names no proxy. */
export const PROXY_ADDRESS = 'ERR_PROXY_ADDRESS'

/** … and of a call that its gate did not let through (gate.ts). */
export const CLOSED = 'ERR_GATE_CLOSED'

/** Before anything was sent: proxies, names, refused connections, certificates. */
const UNSENT = new RegExp(
  `^(${PROXY_ADDRESS}|${CLOSED}|UND_ERR_CONNECT_TIMEOUT|ECONNREFUSED|ENOTFOUND|EAI_\\w+|EHOSTUNREACH`
  + '|ENETUNREACH|ENETDOWN|EADDRNOTAVAIL|ERR_TLS_\\w+|\\w*CERT\\w*|UNABLE_TO_\\w+|EPROTO)$')

/** A proxy that does not lead to the server. */
const UNTUNNELED = /^Proxy (?:response|Authentication Required) \((\d+)\)/

/** A proxy's refusal of a plain request must not count as the server's, which is final. */
export const isProxyRefusal = (status: number, headers: Answer['headers']): boolean =>
  status >= 400 && status < 500 && status !== 413
    && (headers['x-squid-error'] !== undefined || headers['server']?.startsWith('tinyproxy') === true
      || /\berror=/.test(headers['proxy-status'] ?? ''))

/**
 * The server's new root, if a redirect only moves it on its host. Credentials go to no other host, and do not
 * leave TLS.
 */
export function movedRoot(
  root: string, path: string, { status, headers: { location } }: Answer,
): string | null {
  if ((status !== 307 && status !== 308) || location === undefined) return null
  const from = new URL(root + path)
  const to = URL.parse(location, from.href)
  if (to?.hostname !== from.hostname || !['https:', from.protocol].includes(to.protocol)) return null
  const rest = (from.pathname + from.search).slice(new URL(root).pathname.replace(/\/$/, '').length)
  const target = to.origin + to.pathname + to.search
  return target.endsWith(rest) && target !== from.href ? target.slice(0, target.length - rest.length) : null
}

export const isUnsent = ({ code, message }: Failure): boolean => UNSENT.test(code) || UNTUNNELED.test(message)

/** Nobody here knows who signed the certificate. */
export const isUntrusted = (code: string): boolean => /^(SELF_SIGNED|DEPTH_ZERO|UNABLE_TO)_/.test(code)

/**
 * What to do about what is no fault of the server; '' where nobody knows. `variable`: the one that says where
 * the server is.
 */
export function remedyOf({ code, message, issuer }: Failure, variable: string): string {
  const proxy = UNTUNNELED.exec(message)?.[1]
  // Some proxies ask for credentials by 407, and refuse wrong ones by 401.
  if (proxy === '407' || proxy === '401') {
    return 'the proxy requires valid credentials: set HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT'
  }
  if (proxy !== undefined) return 'the proxy did not connect to the server: check HTTPS_PROXY and NO_PROXY'
  if (isUntrusted(code)) {
    const ca = issuer === undefined ? 'the CA' : `the CA '${issuer}'`
    return `${ca} that signed the certificate of the server or proxy is not trusted: set `
      + 'NODE_EXTRA_CA_CERTS=FILE where rankzero runs'
  }
  if (/CERTIFICATE_REQUIRED|ALERT_(UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_EXPIRED)/.test(code)) {
    return 'the server requires a valid client certificate'
  }
  if (/^(ENOTFOUND|EAI_|UND_ERR_CONNECT_TIMEOUT|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH)/.test(code)) {
    return `check ${variable}, DNS and firewalls, or set a proxy: HTTPS_PROXY=http://HOST:PORT`
  }
  return ''
}

/** How long (ms) the server asks to wait; a vendor's own header counts first. Null: it does not say. */
export function pauseOf({ headers }: Answer, now: number): number | null {
  for (const name of ['retry-after-custom', 'retry-after']) {
    const raw = headers[name]?.trim()
    if (raw === undefined || raw === '') continue
    // A time of day is of the server's own clock.
    const ms = /^\d+(\.\d+)?$/.test(raw) ? Number(raw) * 1000
      : Date.parse(raw) - (Date.parse(headers['date'] ?? '') || now)
    if (ms >= 0) return Math.ceil(ms)
  }
  return null
}

/**
 * How far (ms) the clock of whoever answered is ahead of ours, at least: the header has whole seconds, and
 * was written between `from` and `to`. Null: it does not tell, or an older answer was kept for us.
 */
export function skewOf(headers: Answer['headers'], from: number, to: number): number | null {
  const told = Date.parse(headers['date'] ?? '')
  if (Number.isNaN(told) || headers['age'] !== undefined) return null
  return told > to ? told - to : Math.min(0, told + 1000 - from)
}

export const skewText = (skewMs: number): string =>
  `the server's clock is ${Math.round(Math.abs(skewMs) / 1000)} s ${skewMs > 0 ? 'ahead of' : 'behind'} the `
    + 'local clock, which is used for all timestamps: synchronize both with ntp or chrony'

/** How long (ms) until the server's quota allows another request, by its `RateLimit-*` headers; else 0. */
export function quotaPauseOf({ headers }: Answer): number {
  const remaining = Number.parseFloat(headers['ratelimit-remaining'] ?? '')
  const seconds = Number.parseFloat(headers['ratelimit-reset'] ?? '')
  return remaining < 1 && seconds > 0 ? Math.ceil(seconds * 1000) : 0
}
