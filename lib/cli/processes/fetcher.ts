/** The entry point of the thread that downloads from buckets (ledger/fetcher.ts). */
import { parentPort } from 'node:worker_threads'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { carryOut } from '../../bucket/downloads.ts'
import type { Order, Reply } from '../../ledger/fetcher.ts'

function raise(flags: Int32Array, at: number): void {
  Atomics.store(flags, at, 1)
  Atomics.notify(flags, at)
}

async function answer({ download, port, flags }: Order): Promise<void> {
  raise(flags, 0)
  const reply: Reply = { notices: [] }
  try {
    reply.value = await carryOut(download, (line) => reply.notices.push(line))
  } catch (error) {
    const message = `cannot store a download: ${messageOf(error)}`
    const remedy = 'check the free space and the permissions of ~/.rankzero/buckets'
    // Any other code could make a reader take the failure for a damaged file.
    const known = error instanceof RankzeroError ? error : ({ code: 'UNAVAILABLE', message, remedy } as const)
    reply.error = { code: known.code, message: known.message, remedy: known.remedy }
  }
  port.postMessage(reply, [])
  raise(flags, 1)
}

parentPort?.on('message', (order: Order) => void answer(order))
