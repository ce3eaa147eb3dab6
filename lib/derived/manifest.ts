/**
 * The manifest lists a run's derived files and ties them to one position of one ledger.
 *
 * It is used only if its own checksum holds and the ledger still has the same entry at that position. That
 * rejects files of another run, of a ledger that lost its end, and of a copy that continued differently.
 */
import { statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { crc32 } from '../base/crc32.ts'
import { readPlain } from '../base/files.ts'
import { unlessDamaged } from '../ledger/source.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import { isDerivedName, readChecked, readCheckedRanges, type ByteRange, type DerivedFile } from './files.ts'
import { DERIVED_MANIFEST_BYTES_MAX } from './limits.ts'

export const MANIFEST_FILE = 'derived/manifest.json'
export const MANIFEST_FORMAT = 1

/** Names one kind of derived data. `T` is the JSON that its writer keeps in the manifest. */
export interface SectionKey<T> {
  readonly name: string
  /** A section of any other version is ignored by readers and rebuilt by the indexer. */
  readonly version: number
  /** Never set: it only carries the type. */
  readonly type?: T
}

export interface Section<T> {
  version: number | string
  /** The last ledger entry that the section covers. */
  pos: number
  data: T
}

export interface Manifest {
  format: number
  /** The ID of the ledger. */
  ledger: string
  pos: number
  /** `anchorOf` the entry at `pos`. */
  anchor: number
  /** The factor by which the next pass is longer than that of a small run. By default 1. */
  passScale?: number
  sections: Record<string, Section<unknown>>
}

/** One consistent version of a run's derived files. */
export class Derived {
  readonly manifest: Manifest
  readonly #pathOf: (file: string) => string

  constructor(manifest: Manifest, pathOf: (file: string) => string) {
    this.manifest = manifest
    this.#pathOf = pathOf
  }

  section<T>({ name, version }: SectionKey<T>): Section<T> | null {
    const section = this.manifest.sections[name]
    return section?.version === version ? (section as Section<T>) : null
  }

  /** Null: the file is missing, damaged or was replaced since. */
  read(file: DerivedFile): Uint8Array | null {
    return isDerivedName(file.file) ? readChecked(this.#pathOf(file.file), file) : null
  }

  /** Like `read`, for a part of the file. */
  readRange(file: Pick<DerivedFile, 'file' | 'base'>, range: ByteRange): Uint8Array | null {
    return this.readRanges(file, [range])?.[0] ?? null
  }

  /** Like `readRange`, but opens the file once for all. */
  readRanges(
    { file, base = 0 }: Pick<DerivedFile, 'file' | 'base'>,
    ranges: readonly ByteRange[],
  ): Uint8Array[] | null {
    const placed = ranges.map(({ offset, bytes, crc }) => ({ offset: base + offset, bytes, crc }))
    return isDerivedName(file) ? readCheckedRanges(this.#pathOf(file), placed) : null
  }
}

const opened = new WeakMap<Ledger, { stamp: string; derived: Derived }>()
const pinned = new WeakMap<Ledger, Derived | null>()

/**
 * The current derived files of a ledger, or null if there are no valid ones. Returns the same object until
 * the manifest changes, at the cost of one `stat`. On a live run it may be ahead of what the caller has read.
 */
export function openDerived(ledger: Ledger): Derived | null {
  if (pinned.has(ledger)) return pinned.get(ledger) ?? null
  return unlessDamaged(
    () => {
      const dir = dirname(ledger.path)
      const path = join(dir, MANIFEST_FILE)
      const stat = statSync(path, { bigint: true, throwIfNoEntry: false })
      if (stat === undefined) return null
      const stamp = `${stat.ino} ${stat.size} ${stat.mtimeNs} ${stat.ctimeNs}`
      const known = opened.get(ledger)
      if (known?.stamp === stamp) return known.derived
      const manifest = readManifest(path, ledger)
      if (manifest === null) return null
      const derived = new Derived(manifest, (file) => join(dir, file))
      opened.set(ledger, { stamp, derived })
      return derived
    },
    () => null,
  )
}

/** Makes `openDerived(ledger)` return `derived`, so that the indexer can read its uncommitted files. */
export function pinDerived(ledger: Ledger, derived: Derived | null): void {
  pinned.set(ledger, derived)
}

export function unpinDerived(ledger: Ledger): void {
  pinned.delete(ledger)
  opened.delete(ledger)
}

/** Null unless the file is intact and belongs to this ledger. */
export function readManifest(path: string, ledger: Ledger): Manifest | null {
  return unlessDamaged(
    () => {
      const manifest = decodeManifest(readPlain(path, DERIVED_MANIFEST_BYTES_MAX))
      if (manifest?.format !== MANIFEST_FORMAT || manifest.ledger !== ledger.id) return null
      const [entry] = ledger.entries(manifest.pos, 1)
      return entry?.pos === manifest.pos && anchorOf(entry) === manifest.anchor ? manifest : null
    },
    () => null,
  )
}

/** A checksum of everything in an entry. */
export function anchorOf(entry: Entry): number {
  if (entry.type === 'note') return crc32(Buffer.from(JSON.stringify([entry.at, entry.kind, entry.body])))
  return crc32(entry.data, crc32(Buffer.from(JSON.stringify([entry.at, entry.instance, entry.firstSeq]))))
}

/** The file is JSON whose first field, of fixed width, is the checksum of the bytes that follow it. */
const headerOf = (body: Uint8Array): string => `{"crc":"${crc32(body).toString(16).padStart(8, '0')}",`
const HEADER_BYTES = headerOf(new Uint8Array()).length

export function encodeManifest(manifest: Manifest): Uint8Array {
  const body = Buffer.from(`${JSON.stringify(manifest).slice(1)}\n`)
  return Buffer.concat([Buffer.from(headerOf(body)), body])
}

export function decodeManifest(bytes: Buffer): Manifest | null {
  const body = bytes.subarray(HEADER_BYTES)
  if (bytes.toString('latin1', 0, HEADER_BYTES) !== headerOf(body)) return null
  return JSON.parse(`{${body.toString()}`) as Manifest
}
