/** Recognizes sources that were imported before, by the `import.json` of their runs. */
import { join } from 'node:path'
import { readJson } from '../ledger/json-file.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { RankzeroError } from '../base/errors.ts'
import { isHeld, openLedger } from '../ledger/index.ts'
import { fencePath } from '../lock/meeting.ts'
import { listRuns, type FoundRun } from '../reader/find-run.ts'
import { Report } from './core-report.ts'
import { findAgain } from './find.ts'
import { isCopyOf } from './prefixes.ts'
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

/** Event directories that were copied and then continued separately share files, but are different runs. */
export function earlierRunOf(source: Source, runs: readonly ImportedRun[]): ImportedRun | undefined {
  const candidates = runs.filter((run) => run.source.format === source.format)
  if (source.format === 'wandb') {
    const same = candidates.filter(
      (run) => run.source.project === source.project && run.source.key === source.key,
    )
    // A file does not name the default entity.
    const possible = same.filter((run) => run.source.entity === '' || source.entity === '')
    const only = same.length === 1 ? possible[0] : undefined
    return same.find((run) => run.source.entity === source.entity) ?? only
  }
  const { files } = source
  return (
    candidates.find((run) =>
      files.every((file) => run.source.files.some((known) => isCopyOf(file, known))),
    ) ??
    candidates.find((run) => run.source.files.every((known) => files.some((file) => isCopyOf(file, known))))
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
  const before = source.files.map((file) => earlier.source.files.find((known) => isCopyOf(file, known)))
  const growths = source.files.map((file, at) => (before[at] ? growthOf(format, file, before[at]) : 1))
  if (growths.every((growth) => growth <= 0)) return null
  const refuse = (why: string): RankzeroError =>
    new RankzeroError(
      'USAGE',
      `run ${earlier.run} was not updated, because ${why}`,
      'import the source into another --dir, or delete the run and import it again',
    )
  if (wasContinued(earlier.dir)) throw refuse('it was resumed after the import')
  const files = [...source.files]
  for (const known of earlier.source.files) {
    const at = before.indexOf(known)
    if (at >= 0 && growths[at]! >= 0) continue
    const again = findAgain(format, known)
    if (again === null || growthOf(format, again, known) < 0) {
      throw refuse(`its file ${known.path} is now missing or incomplete`)
    }
    files[at < 0 ? files.length : at] = again
  }
  if (format === 'wandb') files.sort((a, b) => a.startedAt - b.startedAt)
  return { ...earlier.source, entity: earlier.source.entity || source.entity, path: source.path, files }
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
