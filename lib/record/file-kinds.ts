/** What a file is, by its first bytes, whatever it is called. Pure. Python has the same list (media.py). */

export interface FileKind {
  /** With the dot. */
  extension: string
  /** Media type. */
  type: string
}

/** So many bytes tell. */
export const FIRST_BYTES = 64

/** Of Latin-1, where each byte is a character. */
const KINDS: readonly (readonly [begin: RegExp, extension: string, type: string])[] = [
  [/^\x89PNG/, '.png', 'image/png'],
  [/^\xff\xd8\xff/, '.jpg', 'image/jpeg'],
  [/^GIF8/, '.gif', 'image/gif'],
  [/^RIFF.{4}WEBP/s, '.webp', 'image/webp'],
  [/^BM/, '.bmp', 'image/bmp'],
  [/^(II\*\0|MM\0\*)/, '.tiff', 'image/tiff'],
  [/^.{4}ftypavi/s, '.avif', 'image/avif'],
  [/^\s*<(\?xml|!doctype svg|svg)/i, '.svg', 'image/svg+xml'],
  [/^RIFF.{4}WAVE/s, '.wav', 'audio/wav'],
  [/^(ID3|\xff[\xf2\xf3\xfa\xfb])/, '.mp3', 'audio/mpeg'],
  [/^OggS/, '.ogg', 'audio/ogg'],
  [/^fLaC/, '.flac', 'audio/flac'],
  [/^\x1aE\xdf\xa3/, '.webm', 'video/webm'],
  [/^.{4}ftyp(?!M4A)/s, '.mp4', 'video/mp4'],
  [/^.{4}ftyp/s, '.m4a', 'audio/mp4'],
]

export type Family = 'image' | 'audio' | 'video'

const isOf = (family: Family | '', type: string): boolean =>
  type.startsWith(family) || (family === 'video' && type === 'image/gif')

/** `first`: its first bytes as Latin-1. Null: none of these. */
export function kindOf(first: string, family: Family | '' = ''): FileKind | null {
  const found = KINDS.find(([begin, , type]) => isOf(family, type) && begin.test(first))
  return found === undefined ? null : { extension: found[1], type: found[2] }
}

export const extensionsOf = (family: Family): string[] =>
  KINDS.flatMap(([, extension, type]) => (isOf(family, type) ? [extension.slice(1)] : []))
