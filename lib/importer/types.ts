/** Types that the formats share with the rest of the importer. */

export type Format = 'tensorboard' | 'wandb'

/** The digest of a file's first bytes. */
export type Prefix = [bytes: number, digest: string]

export interface SourceFile {
  /** A digest of its first records, so it stays the same when the file is moved, copied or extended. */
  id: string
  path: string
  /** Bytes, when the file was found. */
  size: number
  /** Milliseconds since the epoch. */
  startedAt: number
  /** The bytes in its intact records, and whether it has no others. Set once the file has been read. */
  readable?: { bytes: number; isWhole: boolean }
  /** Of an event file, up to its first damage. Set once the file has been read. */
  prefixes?: Prefix[]
  /** `add_scalars` writes each series to a subdirectory; this is the series' key. */
  series?: string
  /** It is in the subdirectory that `add_hparams` writes. */
  isHparams?: true
}

/** The files of one run, in reading order. */
export interface Source {
  format: Format
  /** The directory of the event files, or the first `.wandb` file. */
  path: string
  files: SourceFile[]
  name: string
  /** Empty if unknown, like the following fields. */
  project: string
  host: string
  /** The W&B run ID and entity. */
  key: string
  entity: string
  /** The project of the run: that of the source, or else the one given to the first import. */
  assignedProject?: string
}
