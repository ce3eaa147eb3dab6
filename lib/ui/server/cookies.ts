/** The cookies that replace the token of a link. */
import { createHash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'

/**
 * Browsers send a cookie to every port of a host, and forwarded servers can have the same port, so each token
 * has a name of its own. Opening a shared link then does not cost the owner the write token either.
 */
const nameOf = (token: string): string =>
  `rankzero-${createHash('sha256').update(token).digest('hex').slice(0, 8)}`

/** The tokens in the cookies of a request, also those of other servers. */
export const cookieTokens = ({ cookie = '' }: IncomingHttpHeaders): string[] =>
  cookie.split(/; */).flatMap((one) => /^rankzero-[0-9a-f]+=(.*)$/.exec(one)?.[1] ?? [])

/**
 * A Set-Cookie header. It has no path, so that the browser uses the prefix of any proxy.
 *
 * @param isThirdParty In a frame of another site, browsers keep only partitioned cookies.
 */
export function cookieFor(token: string, isThirdParty: boolean): string {
  const scope = isThirdParty ? 'SameSite=None; Secure; Partitioned' : 'SameSite=Strict'
  return `${nameOf(token)}=${token}; HttpOnly; ${scope}`
}
