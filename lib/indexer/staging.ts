/**
 * Writing the files of a pass so that a kill at any point leaves either the old or the new version.
 *
 * Files are staged in a temporary directory, where no glob over `points/` sees them. The staged manifest is
 * written last and commits the pass: if the renames that follow are interrupted, the next writer completes
 * them. Until then, readers reject a replaced file by its checksum.
 */
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { crc32 } from '../base/crc32.ts'
import { DERIVED_DIRECTORIES, filesIn, isDerivedName, type DerivedFile } from '../derived/files.ts'
import { encodeManifest, MANIFEST_FILE, readManifest, type Manifest } from '../derived/manifest.ts'
import type { Ledger } from '../ledger/index.ts'
import { runTablePath } from '../ledger/run-paths.ts'
import { INDEX_DISK_RESERVE_BYTES } from './limits.ts'

const STAGING_PREFIX = 'tmp-'

/** A user's own file in `points/` is never deleted. */
const OWN_FILE = /^derived\/|\/\d{12,16}\.parquet$|^superseded\/empty\.parquet$/

const stagedName = (file: string): string => `${file.replace('/', '.')}.tmp`
const stagedPath = (staging: string, file: string): string => join(staging, stagedName(file))

export class Staging {
  readonly #dir: string
  readonly #staging: string
  /** Whoever may read the ledger may read its derived files, and nobody else. */
  readonly #mode: number
  readonly #flush: boolean
  readonly #staged = new Set<string>()

  /** `flush`: sync each file to disk. Otherwise a power failure may leave files that need rebuilding. */
  constructor(ledger: Ledger, flush: boolean) {
    this.#dir = dirname(ledger.path)
    this.#mode = statSync(ledger.path).mode & 0o666
    this.#flush = flush
    checkSpace(this.#dir, 0)
    this.#staging = join(this.#dir, 'derived', STAGING_PREFIX + randomBytes(6).toString('hex'))
    makeIfMissing(dirname(this.#staging))
    mkdirSync(this.#staging)
  }

  write(file: string, data: Uint8Array): DerivedFile {
    if (!isDerivedName(file)) throw new Error(`${file} is not a valid name for a derived file`)
    checkSpace(this.#dir, data.length)
    const path = stagedPath(this.#staging, file)
    writeFileSync(path, data, { mode: this.#mode, flush: this.#flush })
    setMode(path, this.#mode)
    this.#staged.add(file)
    return { file, bytes: data.length, crc: crc32(data) }
  }

  append({ file, bytes, crc }: DerivedFile, data: Uint8Array, { flush } = { flush: false }): DerivedFile {
    checkSpace(this.#dir, data.length)
    writeFileSync(stagedPath(this.#staging, file), data, { flag: 'a', flush })
    return { file, bytes: bytes + data.length, crc: crc32(data, crc) }
  }

  /** Where a file can be read before the commit. */
  pathOf(file: string): string {
    return this.#staged.has(file) ? stagedPath(this.#staging, file) : join(this.#dir, file)
  }

  commit(manifest: Manifest): void {
    this.write(MANIFEST_FILE, encodeManifest(manifest))
    publish(this.#dir, this.#staging, manifest)
  }

  discard(): void {
    rmSync(this.#staging, { recursive: true, force: true })
  }
}

/** Completes a commit that was interrupted, and removes what other interrupted passes staged. */
export function recoverStaged(ledger: Ledger): void {
  const dir = dirname(ledger.path)
  for (const staging of stagingsIn(dir)) {
    const manifest = readManifest(stagedPath(staging, MANIFEST_FILE), ledger)
    if (manifest !== null) publish(dir, staging, manifest)
    rmSync(staging, { recursive: true, force: true })
  }
}

/** Deletes all derived files. False if the run had none. */
export function removeDerived(runDir: string): boolean {
  const hadManifest = existsSync(join(runDir, MANIFEST_FILE))
  rmSync(join(runDir, 'derived'), { recursive: true, force: true })
  rmSync(runTablePath(runDir), { force: true })
  removeUnlisted(runDir, new Set())
  for (const directory of DERIVED_DIRECTORIES.map((name) => join(runDir, name))) {
    if (isDirectory(directory) && readdirSync(directory).length === 0) rmdirSync(directory)
  }
  return hadManifest
}

/** The Parquet files of an unreadable ledger may be the only usable copy of its points, so they stay. */
export function setSegmentsAside(runDir: string, suffix: string): void {
  for (const directory of ['points', 'superseded', 'rows'].map((name) => join(runDir, name))) {
    if (isDirectory(directory)) renameSync(directory, directory + suffix)
  }
}

function publish(dir: string, staging: string, manifest: Manifest): void {
  const listed = new Set(
    filesIn(manifest.sections)
      .map(({ file }) => file)
      .filter(isDerivedName),
  )
  // First, so that a glob never sees a point both in a new segment and in one that it replaces.
  removeUnlisted(dir, listed)
  const staged = new Set(readdirSync(staging))
  for (const file of [...listed, MANIFEST_FILE].filter((each) => staged.has(stagedName(each)))) {
    makeIfMissing(dirname(join(dir, file)))
    renameSync(stagedPath(staging, file), join(dir, file))
  }
}

function removeUnlisted(dir: string, listed: ReadonlySet<string>): void {
  for (const directory of DERIVED_DIRECTORIES) {
    for (const name of namesIn(join(dir, directory))) {
      const file = `${directory}/${name}`
      if (listed.has(file) || file === MANIFEST_FILE || name.startsWith(STAGING_PREFIX)) continue
      if (OWN_FILE.test(file)) rmSync(join(dir, file), { recursive: true, force: true })
    }
  }
}

/** Symbolic links are not followed, so nothing outside the run directory is ever deleted. */
const isDirectory = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true

const namesIn = (directory: string): string[] => (isDirectory(directory) ? readdirSync(directory) : [])

const stagingsIn = (runDir: string): string[] =>
  namesIn(join(runDir, 'derived'))
    .filter((name) => name.startsWith(STAGING_PREFIX))
    .map((name) => join(runDir, 'derived', name))

export function hasSpace(dir: string, bytes: number): boolean {
  const { bavail, bsize, blocks } = statfsSync(dir)
  // Some FUSE file systems report no size at all.
  return blocks === 0 || bavail * bsize - bytes >= INDEX_DISK_RESERVE_BYTES
}

function checkSpace(dir: string, bytes: number): void {
  if (hasSpace(dir, bytes)) return
  throw new Error(`less than ${INDEX_DISK_RESERVE_BYTES / 2 ** 20} MiB would remain free in ${dir}`)
}

/** Overrides the umask, which may differ between a run and a later `sync`. */
function setMode(path: string, mode: number): void {
  try {
    chmodSync(path, mode)
  } catch {
    // Object store mounts have no permissions.
  }
}

/** Not recursive: a run directory that was deleted or moved must not reappear. */
function makeIfMissing(directory: string): void {
  if (isDirectory(directory)) return
  mkdirSync(directory)
  setMode(directory, statSync(dirname(directory)).mode & 0o7777)
}
