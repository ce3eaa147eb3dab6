/** Turns the bytes of a file that a person has saved into text: UTF-8, or UTF-16 with a byte order mark. */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'

const decode = (bytes: Uint8Array, fatal: boolean): string =>
  new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8', { fatal }).decode(bytes)

/** Invalid bytes become U+FFFD, so this suits previews and searches, but no value that is stored. */
export const previewText = (bytes: Uint8Array): string => decode(bytes, false)

/**
 * @throws Error whose message completes "<file>: …"; the remedy is to save it as UTF-8. It repeats nothing of
 *   the text, which may be a key.
 */
export function decodeText(bytes: Uint8Array): string {
  const text = previewText(bytes)
  if (text.includes('\0')) {
    throw new Error('it contains NUL bytes, so it is binary, UTF-32, or UTF-16 without a byte order mark')
  }
  try {
    // A valid file can also contain U+FFFD.
    return text.includes('\ufffd') ? decode(bytes, true) : text
  } catch {
    const [before = ''] = text.split('\ufffd', 1)
    const line = before.split(/\r\n|[\r\n]/).length
    const problem = getBOMEncoding(bytes)?.startsWith('utf-16')
      ? 'UTF-16; the file may be truncated or damaged'
      : 'UTF-8; it may use another encoding, such as Windows-1252'
    throw new Error(`line ${line} is not valid ${problem}`)
  }
}
