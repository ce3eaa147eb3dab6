/**
 * Writing the files of a pass so that a kill at any point leaves either the old or the new version.
 *
 * Files are staged in a temporary directory, where no glob over `points/` sees them. The staged manifest is
 * written last and commits the pass: if the renames that follow are interrupted, the next writer completes
 * them. Until then, readers reject a replaced file by its checksum.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { crc32 } from '../base/crc32.ts'
import { DERIVED_DIRECTORIES, filesIn, isDerivedName, type DerivedFile } from '../derived/files.ts'
import { encodeManifest, MANIFEST_FILE, readManifest, type Manifest } from '../derived/manifest.ts'
import type { Ledger } from '../ledger/index.ts'

const STAGING_PREFIX = 'tmp-'

const stagedPath = (staging: string, file: string): string => join(staging, `${file.replace('/', '.')}.tmp`)

export class Staging {
  readonly #dir: string
  readonly #staging: string
  readonly #staged = new Set<string>()

  constructor(runDir: string) {
    this.#dir = runDir
    this.#staging = join(runDir, 'derived', STAGING_PREFIX + randomBytes(6).toString('hex'))
    makeIfMissing(dirname(this.#staging))
    mkdirSync(this.#staging)
  }

  write(file: string, data: Uint8Array): DerivedFile {
    if (!isDerivedName(file)) throw new Error(`${file} is not a valid name for a derived file`)
    writeFileSync(stagedPath(this.#staging, file), data)
    this.#staged.add(file)
    return { file, bytes: data.length, crc: crc32(data) }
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
  for (const name of namesIn(join(dir, 'derived')).filter((each) => each.startsWith(STAGING_PREFIX))) {
    const staging = join(dir, 'derived', name)
    const manifest = readManifest(stagedPath(staging, MANIFEST_FILE), ledger)
    if (manifest !== null) publish(dir, staging, manifest)
    rmSync(staging, { recursive: true, force: true })
  }
}

function publish(dir: string, staging: string, manifest: Manifest): void {
  const listed = new Set(filesIn(manifest.sections).map(({ file }) => file).filter(isDerivedName))
  // First, so that a glob never sees a point both in a new segment and in one that it replaces.
  removeUnlisted(dir, listed)
  for (const file of [...listed, MANIFEST_FILE]) {
    if (!existsSync(stagedPath(staging, file))) continue
    makeIfMissing(dirname(join(dir, file)))
    renameSync(stagedPath(staging, file), join(dir, file))
  }
}

function removeUnlisted(dir: string, listed: ReadonlySet<string>): void {
  for (const directory of DERIVED_DIRECTORIES) {
    for (const name of namesIn(join(dir, directory))) {
      const file = `${directory}/${name}`
      if (listed.has(file) || file === MANIFEST_FILE || name.startsWith(STAGING_PREFIX)) continue
      rmSync(join(dir, file), { force: true })
    }
  }
}

const namesIn = (directory: string): string[] => existsSync(directory) ? readdirSync(directory) : []

/** Not recursive: a run directory that was deleted or moved must not reappear. */
function makeIfMissing(directory: string): void {
  if (!existsSync(directory)) mkdirSync(directory)
}
