/**
 * Turns TensorBoard event directories and `.wandb` files into runs.
 *
 * A run is written to a hidden directory and renamed when it is complete. If its source has grown, it is
 * rebuilt in the same way, because later records can change earlier ones.
 */
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isBucketDir } from '../base/bucket-dir.ts'
import { refuseBucketMount } from '../base/bucket-mounts.ts'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { indexLedger } from '../indexer/index.ts'
import { writeRunTable } from '../indexer/run-table.ts'
import { syncDirectory } from '../ledger/durable.ts'
import { writeJson } from '../ledger/json-file.ts'
import { createRunDirectory, hideFromGit, writeStatus } from '../ledger/run-directory.ts'
import { elect } from '../lock/index.ts'
import { editsPath, lockEdits } from '../query/edits.ts'
import { runIdOf } from '../record/run-id.ts'
import type { Skipped } from './core-report.ts'
import { findSources, type Listeners } from './find.ts'
import {
  earlierRunOf,
  importedRuns,
  manifestPath,
  updateOf,
  wasContinued,
  type ImportedRun,
} from './history.ts'
import { importEvents } from './tensorboard.ts'
import type { Format, Source } from './types.ts'
import { importWandb } from './wandb.ts'
import { IMPORT_TERM, RunWriter, startOf, type Destination } from './writer.ts'

export { skippedText } from './core-report.ts'

export interface ImportOptions extends Listeners {
  /** The directory that contains the runs. */
  dir: string
  /** For runs whose source names no project. */
  project: string
}

export interface ImportResult {
  run: string
  dir: string
  source: string
  format: Format
  result: 'imported' | 'updated' | 'unchanged'
  /** The fields below describe this import, so they are empty for an unchanged run. */
  points: number
  warnings: string[]
  skipped: Skipped[]
}

type Written = Pick<ImportResult, 'points' | 'warnings' | 'skipped'>

/** The prefix of a run directory that is being replaced. */
const REPLACED = 'replaced-'

/** @throws RankzeroError USAGE if a path does not exist; LOCK_HELD if another import uses the directory. */
export async function* importPaths(
  paths: readonly string[],
  options: ImportOptions,
): AsyncGenerator<ImportResult> {
  const { dir: parent, onProblem } = options
  if (isBucketDir(parent)) {
    const remedy = 'import into a directory, then upload each run with rankzero copy'
    throw new RankzeroError('USAGE', 'runs cannot be imported directly into a bucket', remedy)
  }
  refuseBucketMount(parent)
  const sources = findSources(paths, options)
  if (sources.length === 0) return
  const work = join(parent, `.import-${process.getuid?.() ?? 0}`)
  const staging = join(work, 'run')
  mkdirSync(parent, { recursive: true })
  hideFromGit(parent)
  const lock = elect(work, 'import')
  if (lock === null) {
    throw new RankzeroError('LOCK_HELD', `another import is writing to ${parent}`, 'wait for it to finish')
  }
  try {
    cleanUp(work, parent)
    const runs = importedRuns(parent)
    for (const source of sources) {
      try {
        yield await importSource(source, runs, { parent, staging, work, project: options.project })
      } catch (error) {
        const remedy = error instanceof RankzeroError ? `; ${error.remedy}` : ''
        onProblem(`cannot import ${source.path}: ${messageOf(error)}${remedy}`)
      } finally {
        cleanUp(work, parent)
      }
    }
  } finally {
    lock.release()
  }
}

/** Also completes what an interrupted import left: a run that was moved away is put back. */
function cleanUp(work: string, parent: string): void {
  for (const name of readdirSync(work).filter((one) => one.startsWith(REPLACED))) {
    const dir = join(parent, name.slice(REPLACED.length))
    if (existsSync(dir)) rmSync(join(work, name), { recursive: true })
    else renameSync(join(work, name), dir)
  }
  rmSync(join(work, 'run'), { recursive: true, force: true })
}

async function importSource(
  found: Source,
  runs: ImportedRun[],
  place: Pick<Destination, 'parent' | 'staging'> & { work: string; project: string },
): Promise<ImportResult> {
  const earlier = earlierRunOf(found, runs)
  const run = earlier?.run ?? newRunId(found, place.parent)
  const dir = earlier?.dir ?? join(place.parent, run)
  const about = { run, dir, source: found.path, format: found.format }
  const source = earlier === undefined ? found : updateOf(found, earlier)
  if (source === null) return { ...about, result: 'unchanged', points: 0, warnings: [], skipped: [] }
  const written = await write(source, { ...place, run, dir }, place.project)
  if (earlier === undefined) renameSync(place.staging, dir)
  else await replaceRun(earlier, place)
  writeRunTable(dir)
  syncDirectory(place.parent)
  if (earlier === undefined) runs.push({ run, dir, source })
  else earlier.source = source
  return { ...about, result: earlier === undefined ? 'imported' : 'updated', ...written }
}

/** The rebuilt run keeps the name, tags and notes that users gave the old one. */
async function replaceRun(
  { run, dir }: ImportedRun,
  place: { staging: string; work: string },
): Promise<void> {
  const lock = await lockEdits(dir)
  try {
    if (wasContinued(dir)) throw new Error(`run ${run} was resumed during the import, and was not updated`)
    if (existsSync(editsPath(dir))) copyFileSync(editsPath(dir), editsPath(place.staging))
    renameSync(dir, join(place.work, REPLACED + basename(dir)))
    renameSync(place.staging, dir)
  } finally {
    lock.release()
  }
}

function newRunId(source: Source, parent: string): string {
  const hash = createHash('sha256').update(source.files.map(({ id }) => id).join())
  // Sources that begin alike have the same digest.
  for (;;) {
    const run = runIdOf(startOf(source), hash.copy().digest('hex').slice(0, 6))
    if (!existsSync(join(parent, run))) return run
    hash.update('+')
  }
}

async function write(source: Source, destination: Destination, project: string): Promise<Written> {
  const { staging } = destination
  createRunDirectory(staging)
  source.assignedProject ??= source.project || project
  const writer = new RunWriter(destination, source)
  try {
    writer.begin()
    const status = writer.end((source.format === 'wandb' ? importWandb : importEvents)(source, writer))
    writeStatus(staging, status)
    writeJson(manifestPath(staging), source, { durable: true })
    await indexLedger(writer.ledger, { term: IMPORT_TERM, flush: true }).catch((error: unknown) => {
      writer.report.warn(
        `cannot index the run: ${messageOf(error)}; no data is lost, and rankzero sync retries`,
      )
    })
    const { warnings, skipped } = writer.report
    return { points: status.books.admitted, warnings, skipped }
  } finally {
    writer.ledger.close()
  }
}
