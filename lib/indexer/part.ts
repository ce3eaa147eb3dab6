/** The interface between the indexer and the writers of each kind of derived data. */
import type { DerivedFile, SectionKey } from '../derived/index.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import type { State } from '../state/index.ts'
import type { TakeRows } from '../state/rows/row-stream.ts'
import type { Batch } from '../state/types.ts'
import type { PlainRows } from './plain-rows.ts'

/** One pass extends the derived files by a bounded number of ledger entries. */
export interface Pass {
  /**
   * Within a pass, `openDerived(ledger)` has the new sections of the parts that have finished, and the
   * previous sections of the others. The ledger may have entries beyond the pass.
   */
  readonly ledger: Ledger
  /** With values and a row stream. Its position is `from - 1` in `begin`, and the last entry in `finish`. */
  readonly state: State
  /** The position of the first entry. */
  readonly from: number
  /** The size of a full pass of a small run (see pass-size.ts). Tests use small ones. */
  readonly size: PassSize
  /** Old files are merged once they are this many. Null: the pass has no time for that. */
  readonly bundleFiles: number | null
  readonly plain: PlainRows
  /** Stored with the snapshot. In `begin` it holds what the previous pass left, or nothing. */
  readonly extra: Record<string, unknown>
  /**
   * Stages a file, such as `points/000000000001.parquet`. It gets that name when the pass commits, replacing
   * any earlier file of that name.
   */
  write(file: string, data: Uint8Array): DerivedFile
  /** Extends a staged file. */
  append(file: DerivedFile, data: Uint8Array, options?: { flush: boolean }): DerivedFile
  /**
   * A file of this pass or an earlier one, in an ArrayBuffer of its own.
   *
   * @throws DamagedDerivedFile
   */
  read(file: DerivedFile): Uint8Array
}

export interface PassSize {
  entries: number
  /** Of batches. */
  bytes: number
}

export interface PartWriter<T> {
  /** Called before the state applies the entry. `batch` is null for a note and for a damaged batch. */
  before?(entry: Entry, batch: Batch | null): void
  /** Called after the state has applied the entry. */
  after?(entry: Entry, batch: Batch | null): void
  /** Receives the state's row stream. */
  rows?: TakeRows
  /**
   * Writes files and returns the part's whole section. Every `DerivedFile` anywhere in it is kept and
   * verified; all other files are deleted.
   */
  finish(): T | Promise<T>
}

export interface Part<T> {
  readonly key: SectionKey<T>
  /** `previous` is null exactly if `pass.from` is 1. It must not be modified. */
  begin(pass: Pass, previous: T | null): PartWriter<T>
}

/** Thrown by a part that cannot read a file of an earlier pass. The indexer then rebuilds everything. */
export class DamagedDerivedFile extends Error {
  constructor(file: string) {
    super(`${file} is missing or damaged`)
  }
}
