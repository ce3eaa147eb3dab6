/** Writes run.parquet: one row about a run, for joins with its rows in SQL. */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { replaceFile } from '../base/temporary.ts'
import { ParquetBuilder } from '../derived/parquet.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { ledgerPath, runTablePath } from '../ledger/run-paths.ts'
import { readEdits, withEdits } from '../query/edits.ts'
import type { RunStatus } from '../record/run-status.ts'

/** @param status With the edits applied. */
export function encodeRunTable(status: RunStatus, metadata: Record<string, string> = {}): Uint8Array {
  const { run, name, project, tags = [], params } = status
  const columns = {
    run,
    name: name || run,
    project,
    status: status.status ?? 'running',
    tags: JSON.stringify(tags),
    params: JSON.stringify(Object.fromEntries(params.map(({ key, value }) => [key, value]))),
  }
  const file = new ParquetBuilder(1)
  for (const [column, text] of Object.entries(columns)) {
    file.add({ name: column, type: 'string', repeats: [[text, 1]] })
  }
  return file.finish(metadata)
}

/** Does nothing if the file is current, or the run has no status or no ledger of its own. */
export function writeRunTable(dir: string, status = readStatus(dir)): void {
  if (status === null || !existsSync(ledgerPath(dir))) return
  const [path, data] = [runTablePath(dir), encodeRunTable(withEdits(status, readEdits(dir)))]
  if (existsSync(path) && readFileSync(path).equals(data)) return
  replaceFile(path, data, { mode: statSync(ledgerPath(dir)).mode & 0o666 })
}
