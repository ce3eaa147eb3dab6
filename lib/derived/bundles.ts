/**
 * A bundle is one file with the bytes of many older ones, so that a long run has few files and a short
 * manifest. It also holds their manifest entries, each of which locates its bytes with `base`.
 */
import type { ByteRange, DerivedFile } from './files.ts'
import type { Derived } from './manifest.ts'

export interface Bundle extends DerivedFile {
  /** Where the entries are, as JSON. */
  parts: ByteRange
}

export const isBundle = (file: DerivedFile): file is Bundle => 'parts' in file

/** The files that a bundle has replaced; any other file stands for itself. Null: the bundle is unusable. */
export function partsOf<File extends DerivedFile>(derived: Derived, file: File | Bundle): File[] | null {
  if (!isBundle(file)) return [file]
  const json = derived.readRange(file, file.parts)
  return json && (JSON.parse(new TextDecoder().decode(json)) as File[])
}
