/**
 * Lets the indexer's worker thread read the ledger through the main thread's connection.
 *
 * The worker must not open the file itself. On a network disk the aggregator holds an exclusive lock, and
 * closing any descriptor of the file in the same process would release it. Each request costs the main
 * thread one small query, so acknowledgements are not held up.
 */
import { MessageChannel, receiveMessageOnPort, type MessagePort } from 'node:worker_threads'
import { messageOf } from '../base/errors.ts'
import { whenFetched } from '../ledger/fetcher.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import { LEDGER_READ_ENTRIES } from '../ledger/limits.ts'
import { REMOTE_READ_BYTES, REMOTE_READ_ENTRIES } from './limits.ts'

/** Passed to the worker; `port` must be transferred. */
export interface LedgerLink {
  id: string
  path: string
  port: MessagePort
  /** Set to 1 when a reply is ready. */
  replied: Int32Array
}

type Request = { call: 'entries'; from: number; count: number } | { call: 'meta' } | { call: 'term' }
type Reply = { value: unknown } | { error: string }

/** Answers requests until `close` is called. */
export function serveLedger(ledger: Ledger): { link: LedgerLink; close: () => void } {
  const { port1, port2 } = new MessageChannel()
  const replied = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  port1.on('message', (request: Request) => {
    void whenFetched(
      () => answer(ledger, request),
      () => true,
    )
      .then(
        (value): Reply => ({ value }),
        (error: unknown): Reply => ({ error: messageOf(error) }),
      )
      .then((reply) => {
        port1.postMessage(reply)
        Atomics.store(replied, 0, 1)
        return Atomics.notify(replied, 0)
      })
  })
  return { link: { id: ledger.id, path: ledger.path, port: port2, replied }, close: () => port1.close() }
}

function answer(ledger: Ledger, request: Request): unknown {
  if (request.call !== 'entries') return ledger[request.call]()
  const entries: Entry[] = []
  let bytes = 0
  for (const entry of ledger.entries(request.from, Math.min(request.count, LEDGER_READ_ENTRIES))) {
    if (entry.type === 'batch') bytes += entry.data.length
    if (entries.push(entry) === request.count || bytes >= REMOTE_READ_BYTES) break
  }
  return entries
}

/** A read-only ledger whose calls block the calling thread until the main thread has answered. */
export function remoteLedger({ id, path, port, replied }: LedgerLink): Ledger {
  const ask = (request: Request): unknown => {
    Atomics.store(replied, 0, 0)
    port.postMessage(request)
    // In a loop: the notification for the previous reply may arrive only now.
    while (Atomics.load(replied, 0) === 0) Atomics.wait(replied, 0, 0)
    const reply = receiveMessageOnPort(port)!.message as Reply
    if ('error' in reply) throw new Error(reply.error)
    return reply.value
  }
  const readOnly = (): never => {
    throw new Error('the indexer cannot write to the ledger')
  }
  return {
    id,
    path,
    append: readOnly,
    setMeta: readOnly,
    fence: readOnly,
    close: () => port.close(),
    meta: () => ask({ call: 'meta' }) as Record<string, string>,
    term: () => ask({ call: 'term' }) as number,
    *entries(fromPos = 1) {
      // One entry first: many callers want no more, and a longer read from entry 1 counts the whole ledger.
      for (let [from, count] = [fromPos, 1]; ; count = Math.min(REMOTE_READ_ENTRIES, 16 * count)) {
        const entries = ask({ call: 'entries', from, count }) as Entry[]
        yield* entries
        if (entries.length === 0) return
        from = entries.at(-1)!.pos + 1
      }
    },
  }
}
