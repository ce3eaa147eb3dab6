/** The cookies that replace the token of a link. */
import type { IncomingHttpHeaders } from 'node:http'
import type { Permission } from '../model/core-guard.ts'

/**
 * Cookies ignore ports, so each server has its own names. The read token has a cookie of its own, so that
 * opening a shared link does not cost the owner the write token.
 */
const nameOf = (port: number, permission: Permission): string =>
  permission === 'write' ? `rankzero-${port}` : `rankzero-${port}-read`

/** The tokens in the cookies of a request. A name can occur once per path. */
export function cookieTokens({ cookie = '' }: IncomingHttpHeaders, port: number): string[] {
  const prefixes = [`${nameOf(port, 'write')}=`, `${nameOf(port, 'read')}=`]
  return cookie
    .split(/; */)
    .flatMap((one) => prefixes.flatMap((prefix) => (one.startsWith(prefix) ? one.slice(prefix.length) : [])))
}

/**
 * A Set-Cookie header. It has no path, so that the browser uses the prefix of any proxy.
 *
 * @param isThirdParty In a frame of another site, browsers keep only partitioned cookies.
 */
export function cookieFor(
  token: string,
  permission: Permission,
  port: number,
  isThirdParty: boolean,
): string {
  const scope = isThirdParty ? 'SameSite=None; Secure; Partitioned' : 'SameSite=Strict'
  return `${nameOf(port, permission)}=${token}; HttpOnly; ${scope}`
}
