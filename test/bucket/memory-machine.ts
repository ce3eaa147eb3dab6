/** A machine with its own directory that writes one run to a bucket in memory. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished, vi } from 'vitest'
import { present } from '../../lib/base/assert.ts'
import { fetchHeads } from '../../lib/bucket/downloads.ts'
import { readHead } from '../../lib/bucket/heads.ts'
import { ownSource } from '../../lib/bucket/manage.ts'
import { restoreLedger } from '../../lib/bucket/restore.ts'
import * as stores from '../../lib/bucket/store.ts'
import { Writer } from '../../lib/bucket/writer.ts'
import { unpack } from '../../lib/ledger/bucket-head.ts'
import { openLedger, type Entry, type Ledger } from '../../lib/ledger/index.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { unknown } from '../../lib/reader/live-status.ts'
import { scratch } from '../journal/helpers.ts'
import { MemoryStore, type Around } from './memory-store.ts'

export const RUN = '20260101-000000.000-abcdef'

export const textsOf = (entries: Iterable<Entry>): unknown[] =>
  [...entries].map((entry) => entry.type === 'note' && entry.body)

export class MemoryMachine {
  readonly store: stores.RunStore
  readonly dir: string
  readonly warnings: string[] = []
  around: Around = async (_, request) => request()
  #job: { ledger: Ledger; writer: Writer } | null = null

  constructor(bucket: MemoryStore) {
    const objects = new MemoryStore(bucket, (key, request) => this.around(key, request))
    this.store = new stores.RunStore(join(scratch(), 's3%3A%2F%2Fbucket'), {}, objects)
    this.dir = join(this.store.parent, RUN)
    onTestFinished(() => this.stop())
  }

  /** What every command does first. Null refreshes all runs. */
  async refresh(run: string | null = RUN): Promise<void> {
    await fetchHeads(this.store, run, (line) => this.warnings.push(line))
  }

  /** Starts a job, or a sync, from what the bucket has now. Its first commit takes the run. */
  async start(kind: 'job' | 'sync' = 'job'): Promise<this> {
    this.stop()
    await this.refresh()
    const spy = vi.spyOn(stores, 'withStore').mockImplementation((_, work) => work(this.store))
    await restoreLedger(this.dir).finally(() => spy.mockRestore())
    mkdirSync(this.dir, { recursive: true })
    const ledger = openLedger(ledgerPath(this.dir))
    const source = { ...ownSource(this.dir, ledger), isBrief: kind === 'sync' || undefined }
    this.#job = { ledger, writer: new Writer(this.store, source) }
    return this
  }

  log(text: string): this {
    present(this.#job, 'a job').ledger.append([{ type: 'note', kind: 'test', at: 1, body: text }])
    return this
  }

  async commit(isOpen = true): Promise<this> {
    const { ledger, writer } = present(this.#job, 'a job')
    const status = { ...unknown({ run: RUN, dir: this.dir }), project: 'p', key: 'k' }
    await writer.commit(() => ({ pos: ledger.append([]), isOpen, status }))
    return this
  }

  stop(): void {
    this.#job?.ledger.close()
    this.#job = null
  }

  /** The texts in the run's chunks and head. */
  async uploaded(): Promise<unknown[]> {
    const chunks = await this.store.list(`${RUN}/ledger/`)
    const objects = await Promise.all(chunks.map(({ key }) => this.store.get(key)))
    const parts = [...objects.map((one) => one && unpack(one.bytes)), (await readHead(this.store, RUN))?.head]
    return textsOf(parts.flatMap((part) => part?.entries ?? []))
  }
}

/** A bucket with a run whose first holder has committed the entry `a`, and a second machine. */
export async function startedRun(kind: 'job' | 'sync' = 'job') {
  const bucket = new MemoryStore()
  const first = await new MemoryMachine(bucket).start(kind)
  await first.log('a').commit()
  return { bucket, first, second: new MemoryMachine(bucket) }
}
