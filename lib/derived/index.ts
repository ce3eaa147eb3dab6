/**
 * Derived files: snapshots, Parquet segments and indexes that make reading a long run fast.
 *
 * The ledger is the source of truth. Any derived file may be missing, damaged, stale or replaced during a
 * read, so every function here returns null instead of unverified bytes, and the caller replays the ledger.
 * Nothing in this folder writes; lib/indexer does.
 */
export { readChecked, type ByteRange, type DerivedFile } from './files.ts'
export { openDerived, type Derived, type Section, type SectionKey } from './manifest.ts'
