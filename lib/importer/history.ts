/** Recognizes sources that were imported before, by the `import.json` of their runs. */
import { join } from 'node:path'
import { ledgerPath } from '../backend/local.ts'
import { RankzeroError } from '../base/errors.ts'
import { isHeld, openLedger } from '../ledger/index.ts'
import { fencePath, readJson } from '../lock/meeting.ts'
import { listRuns, type FoundRun } from '../reader/find-run.ts'
import { Report } from './core-report.ts'
import { findAgain } from './find.ts'
import { readFile } from './records.ts'
import type { Format, Source, SourceFile } from './types.ts'
import { IMPORT_TERM } from './writer.ts'

export interface ImportedRun extends FoundRun {
  source: Source
}

export const manifestPath = (dir: string): string => join(dir, 'import.json')

export const importedRuns = (parent: string): ImportedRun[] =>
  listRuns(parent).flatMap((found) => {
    const source = readJson<Source>(manifestPath(found.dir))
    return source !== null && Array.isArray(source.files) ? [{ ...found, source }] : []
  })

const includes = (all: Source, part: Source): boolean =>
  part.files.every(({ id }) => all.files.some((file) => file.id === id))

/** Event directories that were copied and then continued separately share files, but are different runs. */
export function earlierRunOf(source: Source, runs: readonly ImportedRun[]): ImportedRun | undefined {
  const candidates = runs.filter((run) => run.source.format === source.format)
  if (source.format === 'wandb') {
    const fields = ['entity', 'project', 'key'] as const
    return candidates.find((run) => fields.every((field) => run.source[field] === source[field]))
  }
  return (
    candidates.find((run) => includes(run.source, source)) ??
    candidates.find((run) => includes(source, run.source))
  )
}

/** Positive if `file` has more readable data than when it was imported, and negative if it has less. */
function growthOf(format: Format, file: SourceFile, earlier: SourceFile): number {
  if (earlier.readable?.isWhole === true && file.size <= earlier.size) return file.size - earlier.size
  readFile(format, file, new Report(), () => {})
  return file.readable!.bytes - (earlier.readable?.bytes ?? 0)
}

/**
 * The source from which to rebuild an imported run; null if there is no new data.
 * @throws RankzeroError USAGE if rebuilding the run would lose data.
 */
export function updateOf(source: Source, earlier: ImportedRun): Source | null {
  const { format } = source
  const known = new Map(earlier.source.files.map((file) => [file.id, file]))
  const growths = source.files.map((file) =>
    known.has(file.id) ? growthOf(format, file, known.get(file.id)!) : 1,
  )
  if (growths.every((growth) => growth <= 0)) return null
  const refuse = (why: string): RankzeroError =>
    new RankzeroError(
      'USAGE',
      `run ${earlier.run} was not updated, because ${why}`,
      'import the source into another --dir, or delete the run and import it again',
    )
  if (wasContinued(earlier.dir)) throw refuse('it was resumed after the import')
  const files = new Map(source.files.map((file) => [file.id, file]))
  for (const file of known.values()) {
    if ((growths[source.files.findIndex(({ id }) => id === file.id)] ?? -1) >= 0) continue
    const again = findAgain(format, file)
    if (again === null || growthOf(format, again, file) < 0) {
      throw refuse(`its file ${file.path} is now missing or incomplete`)
    }
    files.set(file.id, again)
  }
  const all = [...files.values()]
  if (format === 'wandb') all.sort((a, b) => a.startedAt - b.startedAt)
  return { ...earlier.source, path: source.path, files: all }
}

export function wasContinued(dir: string): boolean {
  if (isHeld(fencePath(dir))) return true
  const ledger = openLedger(ledgerPath(dir), { readonly: true })
  try {
    return ledger.term() > IMPORT_TERM
  } finally {
    ledger.close()
  }
}
