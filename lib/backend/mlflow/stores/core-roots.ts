/** Where the files of a run go, by the URI of its artifact root, as in mlflow/store/artifact. Pure. */
import { HTTP_RATE_MIN } from '../../../http/limits.ts'
import { STORE_COPY_RATE_MIN, STORE_RESPONSE_MS, STORE_WAIT_MS_MAX } from './limits.ts'

export const ARTIFACT_SERVICE = '/api/2.0/mlflow-artifacts/'

/** A root that accepts PUT requests. */
export interface HttpRoot {
  /** The URL that `path` is below. */
  server: string
  /** Encoded, with a slash at its start and none at its end. */
  path: string
}

export const encodedPath = (path: string): string => path.split('/').map(encodeURIComponent).join('/')

/** `tracking`: the URL of the tracking server. Null for any other kind of root. */
export function httpRootOf(root: string, tracking: string): HttpRoot | null {
  const [, host, below] = /^mlflow-artifacts:(?:\/\/([^/]*))?\/(.*)$/.exec(root) ?? []
  if (below !== undefined) {
    const server = host ? tracking.replace(/\/\/[^/]*/, () => `//${host}`) : tracking
    return { server, path: `${ARTIFACT_SERVICE}artifacts/${encodedPath(below)}` }
  }
  if (!/^https?:/i.test(root) || !URL.canParse(root)) return null
  const { origin, pathname } = new URL(root)
  const path = pathname.replace(/\/+$/, '')
  const prefixLength = Math.max(0, path.indexOf(`${ARTIFACT_SERVICE}artifacts`))
  return { server: origin + path.slice(0, prefixLength), path: path.slice(prefixLength) }
}

export const isLocalRoot = (root: string): boolean => /^(\/|file:)/.test(root)

/** For messages. Some roots carry a password or a token. */
export const shownRoot = (root: string): string => root.replace(/\?.*/s, '').replace(/:[^:/@]*@/, '@')

/** How much longer (ms) than usual a server may take to respond after the last of `bytes`. */
export function patienceFor(bytes: number): number {
  const ms = Math.min(bytes / HTTP_RATE_MIN, STORE_RESPONSE_MS) + bytes / STORE_COPY_RATE_MIN
  return Math.ceil(Math.min(ms, STORE_WAIT_MS_MAX))
}
