/** Starts the thread that indexes a live run. It ends after its passes, which returns its memory. */
import { Worker } from 'node:worker_threads'
import { ownFile } from '../base/package.ts'
import type { Ledger } from '../ledger/index.ts'
import type { PassSize } from './part.ts'
import { serveLedger, type LedgerLink } from './remote-ledger.ts'

/** Built from cli/processes/indexer.ts. */
const WORKER_FILE = 'dist/cli/indexer/index.js'

export interface WorkerTask {
  upTo: number
  term: number
  size: PassSize
}

export type WorkerData = WorkerTask & { link: LedgerLink }

/** Settles once the thread is gone. Aborting ends it at once, which is as safe as a kill. */
export function indexInWorker(ledger: Ledger, task: WorkerTask, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const { link, close } = serveLedger(ledger)
    const workerData: WorkerData = { ...task, link }
    try {
      const worker = new Worker(ownFile(WORKER_FILE), { workerData, transferList: [link.port] })
      const terminate = (): void => void worker.terminate()
      let failure: Error | null = null
      signal.addEventListener('abort', terminate)
      worker
        .on('error', (error: Error) => {
          failure = error
        })
        .on('exit', () => {
          signal.removeEventListener('abort', terminate)
          close()
          if (failure === null) resolve()
          else reject(failure)
        })
    } catch (error) {
      close()
      throw error
    }
  })
}
