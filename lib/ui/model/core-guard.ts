/**
 * Who may see the page and what it asks for. Pure.
 *
 * Every user of a machine can connect to its loopback, and any website can have a browser send requests
 * there. So what tells of runs needs a token, which the link that we print carries, and then a cookie. The
 * page itself holds no data: it may be had without, and says what is missing.
 * Without a token (`--no-token`) a name that resolves to us would be enough for a website, so only known
 * names of this host are answered then. Every change needs the write token, and a same-origin request.
 */
import { WRITING_PATHS, type Access } from './core-manage.ts'

/** What a token allows. */
export type Permission = 'none' | 'read' | 'write'

export interface Asked {
  method: string
  /** Path of the URL, without its query. */
  path: string
  /** Header Host. */
  host: string
  /** Headers Sec-Fetch-Site and Sec-Fetch-Mode: who has the browser ask. */
  site: string
  mode: string
  /** Headers Origin, X-Forwarded-Host and Content-Type, which matter only for writing. */
  origin?: string
  forwardedHost?: string
  type?: string
  /** Of the token in the link or the cookie. */
  permission: Permission
}

export interface Rules {
  hasToken: boolean
  /** Names that a browser may call us by, where there is no token. */
  hosts: readonly string[]
  isReadOnly?: boolean
}

export interface Refusal {
  status: 403 | 405 | 415
  why: string
}

/** Null: it may be answered. */
export function whyNot(asked: Asked, { hasToken, hosts, isReadOnly }: Rules): Refusal | null {
  const { method, path, host, site, mode, permission } = asked
  const isWrite = WRITING_PATHS.includes(path)
  const methods = isWrite ? ['POST'] : ['GET', 'HEAD']
  if (!methods.includes(method)) return { status: 405, why: `method not allowed; use ${methods[0]}` }
  if (site === 'cross-site' && mode !== 'navigate') return { status: 403, why: 'cross-site request refused' }
  if (!hasToken && !hosts.includes(nameOf(host))) {
    const why = `host name ${nameOf(host)} is not allowed; add it with --allow-host`
    return { status: 403, why }
  }
  if (isWrite && isReadOnly === true) {
    return { status: 403, why: 'the dashboard was started with --read-only' }
  }
  if ((hasToken || isWrite) && permission === 'none' && path.startsWith('/api/')) {
    return { status: 403, why: 'missing or invalid token; open the link printed by rankzero ui' }
  }
  return isWrite ? whyNotWrite(asked) : null
}

/** What the page is told about its right to change anything. */
export function writeAccess(permission: Permission, { isReadOnly }: Rules): Access['write'] {
  if (isReadOnly === true || permission === 'read') return 'read-only'
  return permission === 'write' ? 'allowed' : 'needs-token'
}

function whyNotWrite(asked: Asked): Refusal | null {
  if (asked.permission !== 'write') {
    return { status: 403, why: 'this link is read-only; for changes, use the link with the write token' }
  }
  if (!isSameOrigin(asked)) return { status: 403, why: 'cross-site request refused' }
  // A form cannot send this type, and a script of another origin needs a preflight, which is refused.
  if (/^application\/json\s*(;|$)/i.test(asked.type ?? '')) return null
  return { status: 415, why: 'the content type must be application/json' }
}

/** Another port of this host is "same-site" and gets the cookie, so that is not enough. */
function isSameOrigin({ site, origin = '', host, forwardedHost = '' }: Asked): boolean {
  // Preferred, because a proxy may rewrite Host. Browsers omit it over plain HTTP, except to localhost.
  if (site !== '') return site === 'same-origin'
  // Browsers send Origin with every POST, so a request without it comes from a program.
  if (origin === '') return true
  const from = /^https?:\/\/(.+)$/.exec(origin.toLowerCase())?.[1]
  return from === host.toLowerCase() || from === forwardedHost.toLowerCase()
}

/** Without its port. */
const nameOf = (host: string): string => host.replace(/:\d+$/, '').toLowerCase()
