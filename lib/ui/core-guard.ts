/**
 * Who may see the page and what it asks for. Pure.
 *
 * Every user of a machine can connect to its loopback, and any website can have a browser send requests
 * there. So what tells of runs needs a token, which the link that we print carries, and then a cookie. The
 * page itself holds no data: it may be had without, and says what is missing.
 * Without a token (`--no-token`) a name that resolves to us would be enough for a website, so only known
 * names of this host are answered then.
 */

export interface Asked {
  method: string
  /** Path of the URL, without its query. */
  path: string
  /** Header Host. */
  host: string
  /** Headers Sec-Fetch-Site and Sec-Fetch-Mode: who has the browser ask. */
  site: string
  mode: string
  /** Whether link or cookie have the token. */
  isKnown: boolean
}

export interface Rules {
  hasToken: boolean
  /** Names that a browser may call us by, where there is no token. */
  hosts: readonly string[]
}

export interface Refusal {
  status: 403 | 405
  why: string
}

/** Null: it may be answered. */
export function whyNot(asked: Asked, { hasToken, hosts }: Rules): Refusal | null {
  const { method, path, host, site, mode, isKnown } = asked
  if (method !== 'GET' && method !== 'HEAD') return { status: 405, why: 'the dashboard is read-only' }
  if (site === 'cross-site' && mode !== 'navigate') return { status: 403, why: 'cross-site request refused' }
  if (!hasToken && !hosts.includes(nameOf(host))) {
    const why = `host name ${nameOf(host)} is not allowed; add it with --allow-host`
    return { status: 403, why }
  }
  if (hasToken && !isKnown && path.startsWith('/api/')) {
    return { status: 403, why: 'missing or invalid token; open the link printed by rankzero ui' }
  }
  return null
}

/** Without its port. */
const nameOf = (host: string): string => host.replace(/:\d+$/, '').toLowerCase()
