/**
 * Receipts: where a tracker has a version, and how many of its files have arrived.
 *
 * Runs that log the same version share a store, so the receipts are there, in `.assets/receipts/`. A lock
 * beside each receipt lets one run at a time send the version; the kernel frees it when that run is killed.
 * A receipt is written after the tracker has answered, so it never claims more than has arrived.
 */
import { join } from 'node:path'
import { makeStore, storeOf } from '../artifact/index.ts'
import type { Version } from '../artifact/registry.ts'
import { makeDirectories, modesOf } from '../artifact/store/sharing.ts'
import { readJson } from '../ledger/json-file.ts'
import { tryLock } from '../ledger/lockdb.ts'
import { RECEIPT_BUSY_MS } from './limits.ts'
import { sha256 } from '../rank/sha256.ts'
import { replaceFile } from '../base/temporary.ts'
import type { Outcome } from './port.ts'

export interface Receipt {
  /** The tracker's id of what holds the files. */
  holder: string
  /** So many of the files have arrived: contents in the order of their paths, then references. */
  sent: number
  /** These were set, and are not set again: a person may have moved them in the tracker since. */
  aliases: readonly string[]
}

export interface ReceiptFile {
  /** Null: nobody has begun to send the version. */
  readonly found: Receipt | null
  save(receipt: Receipt): void
}

/** Ends the sending of a version at a call that did not go well. */
export class CallFailed extends Error {
  readonly outcome: Outcome

  constructor(outcome: Outcome) {
    super('message' in outcome ? outcome.message : outcome.is)
    this.outcome = outcome
  }
}

/** @throws CallFailed. */
export function mustBeDone(outcome: Outcome): void {
  if (outcome.is !== 'done') throw new CallFailed(outcome)
}

/** The receipt to go on with, now that the files are known to belong into `holder`. */
export const resumed = (found: Receipt | null, holder: string): Receipt =>
  found?.holder === holder ? found : { holder, sent: 0, aliases: [] }

/**
 * Calls `send` unless another run is sending the version to the same place. `domain`: that of the backend.
 * A CallFailed of `send` becomes the outcome.
 */
export async function withReceipt(
  parent: string, domain: string, version: Version, send: (file: ReceiptFile) => Promise<Outcome>,
): Promise<Outcome> {
  const dir = join(storeOf(parent), 'receipts')
  const modes = modesOf(makeStore(parent))
  makeDirectories(dir, modes)
  const path = join(dir, `${version.digest}-${sha256(domain).slice(0, 16)}`)
  const lock = tryLock(`${path}.lock`, modes.file)
  if (lock === null) return { is: 'wait', afterMs: RECEIPT_BUSY_MS }
  try {
    return await send({
      found: readJson<Receipt>(`${path}.json`),
      // Without fsync: after a power failure the tracker is asked which files it has.
      save(receipt) {
        replaceFile(`${path}.json`, JSON.stringify(receipt), { mode: modes.file })
      },
    })
  } catch (error) {
    if (error instanceof CallFailed) return error.outcome
    throw error
  } finally {
    lock.release({ unlink: true })
  }
}
