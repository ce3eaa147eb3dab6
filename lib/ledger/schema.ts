/**
 * Ledger, its tables, and which version a file is of.
 *
 * In: what a reader found in a file. Out: its version, or the error that says what the file is instead.
 */
import { RankzeroError } from '../base/errors.ts'

/** Version 1 had no checks; it is read, and written on, without. */
export const SCHEMA_VERSION = 2
const KNOWN_VERSIONS = [1, SCHEMA_VERSION]
export const SCHEMA = `
  CREATE TABLE batches(pos INTEGER PRIMARY KEY, at INTEGER NOT NULL, instance TEXT NOT NULL,
    first_seq INTEGER NOT NULL, last_seq INTEGER NOT NULL, crc INTEGER NOT NULL, data BLOB NOT NULL);
  CREATE TABLE notes(pos INTEGER PRIMARY KEY, at INTEGER NOT NULL, kind TEXT NOT NULL, crc INTEGER NOT NULL,
    body TEXT NOT NULL);
  CREATE TABLE meta(key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
  PRAGMA user_version = ${SCHEMA_VERSION};`

export const TABLES = ['batches', 'notes', 'meta'] as const
/** The root page of each table. */
export type Roots = Record<typeof TABLES[number], number>

export interface Found {
  /** user_version of the header. */
  inHeader: number
  /** Of anything, and of a ledger. */
  hasTables: boolean
  isLedger: boolean
  /** `version` in the table meta. */
  inRow: () => unknown
}

/** The header says it, and a row: a header with one damaged byte is no newer version. */
export function versionOf(path: string, { inHeader, hasTables, isLedger, inRow }: Found): number {
  if (KNOWN_VERSIONS.includes(inHeader)) return inHeader
  if (!isLedger) {
    if (hasTables) throw strange(path)
    throw new RankzeroError('LEDGER', `${path} is empty`,
      'it contains no acknowledged data; run rankzero sync',
      { detail: { path } })
  }
  const said = Number(inRow() ?? 0)
  if (KNOWN_VERSIONS.includes(said)) return said
  throw new RankzeroError('LEDGER',
    `${path} has ledger version ${inHeader}, but this rankzero supports version ${SCHEMA_VERSION}`,
    'install a newer rankzero', { detail: { path, version: inHeader } })
}

export const strange = (path: string): RankzeroError => new RankzeroError(
  'DAMAGED', `${path} does not have the ledger schema: it is another database, or damaged`,
  'back up the file and move it elsewhere', { detail: { path } })

/** @throws RankzeroError DAMAGED: these are no bytes of a ledger. */
export function idOf(path: string, meta: Readonly<Record<string, string>>): string {
  const id = meta['ledger'] ?? ''
  if (!/^[0-9a-f]{32}$/.test(id)) throw strange(path)
  return id
}
