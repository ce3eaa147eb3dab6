/**
 * The text of a file that a person wrote, whatever their editor saved it as. Pure.
 *
 * In: bytes. Out: text without its byte-order mark, from UTF-8 or UTF-16.
 * Invariants: bytes of another encoding are refused by name, never guessed: `Zürich` would become another
 * word. An error says where, and repeats nothing of the text, which may be a key.
 */

const MARKS: readonly (readonly [mark: readonly number[], encoding: string | null])[] = [
  [[0xff, 0xfe, 0, 0], null], [[0, 0, 0xfe, 0xff], null],
  [[0xef, 0xbb, 0xbf], 'utf-8'], [[0xff, 0xfe], 'utf-16le'], [[0xfe, 0xff], 'utf-16be'],
]

/** @throws Error whose message completes "<file>: …"; the remedy is to save it as UTF-8. */
export function decodeText(bytes: Uint8Array): string {
  const marked = MARKS.find(([mark]) => mark.every((byte, at) => bytes[at] === byte))
  const encoding = marked === undefined ? unmarked(bytes) : marked[1]
  if (encoding === null) throw new Error('it is saved as UTF-32')
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    const before = new TextDecoder(encoding).decode(bytes).split('\ufffd', 1)[0]!
    const line = before.split(/\r\n|[\r\n]/).length
    const why = encoding === 'utf-8' ? 'is not valid UTF-8; it may use another encoding, such as Windows-1252'
      : 'is truncated UTF-16'
    throw new Error(`line ${line} ${why}`)
  }
  if (text.includes('\0')) throw new Error('it is not a text file: it contains NUL bytes')
  return text
}

/** UTF-16 without its mark: what we read begins with a letter or sign of ASCII. */
function unmarked([first = 1, second = 1]: Uint8Array): string {
  if (first !== 0 && second === 0) return 'utf-16le'
  return first === 0 && second !== 0 ? 'utf-16be' : 'utf-8'
}
