/** Keys, names and texts as Comet takes them. Pure. */
import { sha256 } from '../../rank/sha256.ts'
import { COMET_NAME_CHARS_MAX, COMET_TEXT_CHARS_MAX } from './limits.ts'

export { cometKey } from '../../record/comet-key.ts'

/** Comet's own name for what belongs to no project. */
export const projectOf = (project: string): string => project === 'default' ? 'general' : project

/** Of a handshake's `focusUrl`, which ends in `WORKSPACE/PROJECT/`, perhaps followed by the key. */
export const workspaceIn = (url: unknown, key: string): string | null =>
  /^https?:\/\/.+\/([\w.-]+)\/[^/]+\/$/.exec(String(url).replace(key, ''))?.[1] ?? null

/** Root of the server, of what COMET_URL_OVERRIDE or a key names. */
export const rootOf = (url: string): string => url.replace(/\/+$/, '').replace(/\/clientlib$/, '')

/** Some keys name their server: `<key>*<base64 of JSON>`. Null: this one does not. */
export function serverOfKey(apiKey: string): string | null {
  const encoded = apiKey.split('*')[1]
  if (encoded === undefined) return null
  try {
    const { baseUrl } = JSON.parse(atob(encoded)) as { baseUrl?: unknown }
    return typeof baseUrl === 'string' && /^https?:\/\//.test(baseUrl) ? rootOf(baseUrl) : null
  } catch {
    return null // An old key with a star in it.
  }
}

const LINE_ENDS = /[\n\r\v\f\u0085\u2028\u2029]+/g

/** Half a pair is no Unicode, and servers refuse it. */
const wellFormed = (text: string): string => text.replace(/\p{Surrogate}/gu, '\ufffd')

/**
 * Unlike the SDK's, the short form of two long names is never the same; nor are two that differ in their line
 * ends, which the vendor's uploader does not take: it would drop that metric and all that follow.
 */
export function nameOf(name: string): string {
  const whole = wellFormed(name)
  if (whole === '') return '(no name)'
  const text = whole.replace(LINE_ENDS, ' ')
  if (text === whole && text.length <= COMET_NAME_CHARS_MAX) return text
  return `${wellFormed(text.slice(0, COMET_NAME_CHARS_MAX - 9))}~${sha256(name).slice(0, 8)}`
}

export function textOf(text: string): string {
  const whole = wellFormed(text)
  return whole.length <= COMET_TEXT_CHARS_MAX ? whole
    : `${wellFormed(whole.slice(0, COMET_TEXT_CHARS_MAX))} [truncated]`
}
