/** The entry point of the aggregator's indexer thread (indexer/worker.ts). */
import { constants, getPriority, setPriority } from 'node:os'
import { dirname } from 'node:path'
import { workerData } from 'node:worker_threads'
import { indexLedger } from '../../indexer/index.ts'
import { INDEX_WORKER_NICE } from '../../indexer/limits.ts'
import { remoteLedger } from '../../indexer/remote-ledger.ts'
import { writeRunTable } from '../../indexer/run-table.ts'
import type { WorkerData } from '../../indexer/worker.ts'

/** Only Linux has a priority per thread. Elsewhere this would slow down the whole aggregator. */
function lowerPriority(): void {
  if (process.platform !== 'linux') return
  try {
    setPriority(Math.min(getPriority() + INDEX_WORKER_NICE, constants.priority.PRIORITY_LOW))
  } catch {
    // Some sandboxes forbid it.
  }
}

const { link, ...task } = workerData as WorkerData
lowerPriority()
// A rejection ends the thread, and reaches the aggregator as its `error` event.
void indexLedger(remoteLedger(link), { ...task, flush: true }).then(() => writeRunTable(dirname(link.path)))
