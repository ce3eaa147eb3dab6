/** Finds the files in a run's directory that rankzero did not write, such as a checkpoint in `run.dir`. */
import { lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { ForeignFiles } from '../../ui/model/core-manage.ts'

/** By their path in the directory. A file that is missing here is only named needlessly. */
const OWN = [
  /^(derived|launches|mlflow-uploads|fresh|\.bucket)$/,
  /^(rows|points|superseded)\/([\d_-]+|[\da-f_-]{8,}|empty)\.parquet$/,
  /^ledger\.sqlite(\.damaged-.*)?(-wal|-shm|-journal)?$/,
  /^(status|endpoint|edits|import|unused|stacks|stop|mlflow-destination)\.json$/,
  /^((term|edits)\.lock|(stacks|stop|join-\d+)\.request|secret|\.yield|\.ledger\.tmp)$/,
  /^(run\.parquet|rows\.jsonl|requests\.log|mlflow-output\.txt|changes-\w+\.patch|comet-\w+\.zip)$/,
  /^log\/(agent|aggregator)\.log(\.\w+)?$/,
  /^console\/(role-[^/]+\/)?(rank-\d+\.log|collapsed\.jsonl)$/,
  /^tensorboard\/.*tfevents\..*\.\d{8}-\d{6}\.\d{3}-\w+$/,
  /^wandb\/(offline-)?run-\d{8}_\d{6}-[^/]+$/,
  /\.[\da-f]{12}-\d+-[\da-f]{12}\.tmp$/,
]

/** So many of the largest are named. */
const NAMED = 10

export function foreignFilesOf(dir: string): ForeignFiles {
  const files: ForeignFiles['largest'] = []
  const visit = (path: string): void => {
    // A file may be gone by now. Links are not followed, as deleting one keeps its target.
    const stats = lstatSync(join(dir, path), { throwIfNoEntry: false })
    if (stats === undefined || OWN.some((pattern) => pattern.test(path))) return
    if (stats.isDirectory()) for (const name of readdirSync(join(dir, path))) visit(join(path, name))
    else files.push({ path, bytes: stats.size })
  }
  visit('')
  return {
    count: files.length,
    bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
    largest: files.sort((a, b) => b.bytes - a.bytes).slice(0, NAMED),
  }
}
