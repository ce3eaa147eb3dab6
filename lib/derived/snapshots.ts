/**
 * Reads and builds the files `derived/state-<pos>.bin`: the State of a run after the entry at `pos`.
 *
 * Layout: a CRC-32 of the rest (u32), a line of JSON (the header), then the body from `encodeState`.
 * Each archive is in a file of its own, which all later snapshots share.
 * A file proves its own validity, so recovery does not depend on the manifest. It is used only if it is
 * intact, has the current format, and the ledger still has the same entry at its position.
 */
import { readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { crc32 } from '../base/crc32.ts'
import { unlessDamaged } from '../ledger/source.ts'
import type { Ledger } from '../ledger/index.ts'
import { STATE_FORMAT } from '../state/snapshot/format.ts'
import { State } from '../state/index.ts'
import { SNAPSHOT_FILE_BYTES_MAX, SNAPSHOT_METRICS_MAX } from '../state/limits.ts'
import type { TakeRows } from '../state/rows/row-stream.ts'
import { decodeState, type EncodedState, type Snapshot } from '../state/snapshot/snapshot.ts'
import type { StateOptions } from '../state/types.ts'
import { filesInBucket } from './bucket-files.ts'
import { isDerivedName, readChecked, readUnchecked, type DerivedFile } from './files.ts'

const CRC_BYTES = 4
const NAME = /^state-(\d+)\.bin$/

export interface SnapshotHeader {
  format: number
  ledger: string
  /** Position of the last entry that was applied. */
  pos: number
  /** Checksum of that entry. */
  entry: number | null
  archives: DerivedFile[]
}

export interface RestoreOptions {
  /** Receives the rows that close after the snapshot. */
  rows?: TakeRows | undefined
  /** How many metrics keep their newest row: by default those of `status.json`, or all that are `stored`. */
  shownMax?: number | 'stored'
  /** Rejects snapshots before they are decoded, for example those past a position. */
  accept?: (header: SnapshotHeader) => boolean
}

/** Relative to the run directory. */
export const snapshotName = (pos: number): string => `derived/state-${pos}.bin`

export const snapshotPath = (ledger: Ledger, pos: number): string =>
  join(dirname(ledger.path), snapshotName(pos))

/** The positions of the snapshot files, valid or not, newest first. */
export function snapshotPositions(ledger: Ledger): number[] {
  try {
    const stored = [...filesInBucket(dirname(ledger.path)).keys()].map((file) => basename(file))
    return [...new Set([...readdirSync(dirname(snapshotPath(ledger, 0))), ...stored])]
      .flatMap((name) => NAME.exec(name)?.[1] ?? [])
      .map(Number)
      .sort((a, b) => b - a)
  } catch {
    return []
  }
}

/**
 * The contents of the file at `snapshotPath(ledger, pos)`.
 *
 * @param body From `encodeState`.
 * @param archives The files that hold its archives.
 */
export function snapshotFile(
  ledger: Ledger,
  pos: number,
  body: Uint8Array,
  archives: DerivedFile[],
): Uint8Array {
  const header: SnapshotHeader = {
    format: STATE_FORMAT,
    ledger: ledger.id,
    pos,
    entry: checksumAt(ledger, pos),
    archives,
  }
  const file = Buffer.concat([Buffer.alloc(CRC_BYTES), Buffer.from(`${JSON.stringify(header)}\n`), body])
  file.writeUInt32LE(crc32(file, 0, CRC_BYTES))
  return file
}

/** The header of the snapshot at `pos`; null if that snapshot is missing or invalid. */
export const snapshotHeader = (ledger: Ledger, pos: number): SnapshotHeader | null =>
  readValid(ledger, pos)?.header ?? null

/**
 * The newest valid snapshot, or an empty State. Apply `ledger.entries(state.pos + 1)` to bring it up to date.
 */
export const restoreState = (ledger: Ledger, options: StateOptions, restore: RestoreOptions = {}): State =>
  restoreSnapshot(ledger, options, restore).state

/** As `restoreState`, with the `extra` of the snapshot, which is undefined for an empty State. */
export function restoreSnapshot<Extra = unknown>(
  ledger: Ledger,
  options: StateOptions,
  restore: RestoreOptions = {},
): Snapshot<Extra | undefined> {
  const { rows, shownMax = null, accept } = restore
  const newestMax = shownMax === 'stored' ? Infinity : (shownMax ?? SNAPSHOT_METRICS_MAX)
  for (const pos of snapshotPositions(ledger)) {
    const file = readValid(ledger, pos)
    if (file === null || accept?.(file.header) === false) continue
    const snapshot = decoded<Extra>(file, options, rows, newestMax)
    if (snapshot === null) continue
    if (shownMax === 'stored' || snapshot.state.inside().metrics.showOnly(shownMax)) return snapshot
  }
  const state = new State(options, rows)
  state.inside().metrics.showOnly(shownMax === 'stored' ? Infinity : shownMax)
  return { state, extra: undefined }
}

function readValid(ledger: Ledger, pos: number): ({ header: SnapshotHeader } & EncodedState) | null {
  // The indexer may have removed it. If the ledger cannot be read, the replay reports that.
  return unlessDamaged(
    () => {
      const file = readUnchecked(snapshotPath(ledger, pos), SNAPSHOT_FILE_BYTES_MAX)
      if (file.readUInt32LE(0) !== crc32(file, 0, CRC_BYTES)) return null
      const end = file.indexOf('\n', CRC_BYTES)
      const header = JSON.parse(file.toString('utf8', CRC_BYTES, end)) as SnapshotHeader
      const isValid =
        header.format === STATE_FORMAT &&
        header.ledger === ledger.id &&
        header.pos === pos &&
        new Set(header.archives.map((one) => one.file)).size === header.archives.length &&
        header.entry !== null &&
        header.entry === checksumAt(ledger, pos)
      if (!isValid) return null
      // Read now, not when they are unpacked: by then they may be gone, and it is too late to replay instead.
      const archives = header.archives.map((one) =>
        isDerivedName(one.file) ? readChecked(join(dirname(ledger.path), one.file), one) : null,
      )
      return archives.every((one) => one !== null) ? { header, body: file.subarray(end + 1), archives } : null
    },
    () => null,
  )
}

function decoded<Extra>(...args: Parameters<typeof decodeState>): Snapshot<Extra> | null {
  try {
    return decodeState(...args)
  } catch {
    return null
  }
}

/** Null: the ledger has no intact entry at this position. */
function checksumAt(ledger: Ledger, pos: number): number | null {
  const [entry] = ledger.entries(pos, 1)
  if (entry?.pos !== pos || (entry.type === 'note' && entry.kind === 'damaged')) return null
  if (entry.type === 'note') return crc32(Buffer.from(JSON.stringify(entry)))
  const { data, ...columns } = entry
  return crc32(data, crc32(Buffer.from(JSON.stringify(columns))))
}
