/** What the real code makes of the files that a loss of power left behind. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Notes } from '../../lib/agent/notes.ts'
import { Spool } from '../../lib/agent/spool/spool.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import { points } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { State } from '../../lib/state/index.ts'
import { decodeBatch } from '../../lib/wire/index.ts'
import { valueOf } from '../scenario/value.js'
import type { Image } from './disk.ts'

/** The files of an image below another directory. */
export function put(image: Image, from: string, to: string): void {
  rmSync(to, { recursive: true, force: true })
  for (const [path, bytes] of image) {
    const at = join(to, path.slice(from.length))
    if (bytes === null) mkdirSync(at, { recursive: true })
    else writeFileSync(at, bytes)
  }
}

class Quiet extends Notes {
  override say(): void {}
  override once(): void {}
}

export interface Recovered {
  /** Per instance: its records up to this seq are in the ledger, or follow there from the spool. */
  seqs: Map<string, number>
  /** Points of the ledger that nobody logged. */
  wrong: number
  /** What the ledger says of damage. A torn end of the spool was never promised. */
  told: string[]
  /** The SHA-256 of each asset that the ledger or the spool has a record of. */
  assets: string[]
  /** Bytes of the file of backend jsonl that the ledger says are on disk. */
  delivered: number
}

export const newState = (): State => new State({
  sealAfterMs: 1e9, joinTimeoutMs: 1e9, openRowsBytesMax: 1e9, decode: decodeBatch,
})

/** `deep`: every point is compared too. */
export function recover(runDir: string, pending: string, meeting: string, deep: boolean): Recovered {
  const ledger = openLedger(join(runDir, 'ledger.sqlite'))
  const state = newState()
  try {
    for (const entry of ledger.entries()) state.apply(entry)
    const seqs = new Map(state.members().map(({ instance, acked }) => [instance, acked]))
    for (const { instance, holes } of state.books()) if (holes[0]) seqs.set(instance, holes[0][0] - 1)
    const spool = new Spool({ directories: [pending], meeting, capBytes: 1 << 30, notes: new Quiet() })
    const stored = [...ledger.entries()].flatMap((entry) => (entry.type === 'batch' ? [entry.data] : []))
    const assets = [...stored, ...spooled(spool, seqs)]
      .flatMap((batch) => decodeBatch(batch).payloads.filter(({ kind }) => kind === Kind.asset))
      .map(({ body }) => JSON.parse(Buffer.from(body).toString()).sha256 as string)
    let wrong = 0
    for (const { metric, step, rank, value } of deep ? points(ledger) : []) {
      if (value !== valueOf(rank, step, Number(metric.slice(1)))) wrong++
    }
    const delivered = Number(state.standing('jsonl').cursor?.['length'] ?? 0)
    return { seqs, wrong, assets, told: state.damages, delivered }
  } finally {
    ledger.close()
  }
}

/** Raises `seqs`, and yields the batches. */
function* spooled(spool: Spool, seqs: Map<string, number>): Generator<Uint8Array> {
  for (const shelf of spool.recover(null)) {
    const { instance } = shelf.origin
    for (let last = seqs.get(instance) ?? 0; ;) {
      const unit = shelf.covering(last + 1)
      const body = unit === null || unit.first > last + 1 ? null : shelf.load(unit)
      if (unit === null || body === null) break
      if (body instanceof Uint8Array) yield body
      last = unit.last
      seqs.set(instance, last)
    }
  }
}
