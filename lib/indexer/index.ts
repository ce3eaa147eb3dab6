/**
 * The indexer is the only writer of a run's derived files (see lib/derived).
 *
 * Each pass continues from the last snapshot, replays a bounded number of ledger entries in a state of its
 * own, lets every part write its files, and commits them with a new manifest. The same code serves a live
 * run, the end of a run and `sync`. Only the holder of the run's aggregator lock may call it.
 */
import { dirname } from 'node:path'
import {
  anchorOf, Derived, MANIFEST_FORMAT, openDerived, pinDerived, unpinDerived, type Manifest,
} from '../derived/manifest.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import { decoded, newState } from '../query/reading.ts'
import type { TakeRows } from '../state/row-stream.ts'
import { PASS_BYTES, PASS_ENTRIES } from './limits.ts'
import { DamagedDerivedFile, type Part, type PartWriter, type Pass, type PassSize } from './part.ts'
import { PARTS, restoreAt, type Restored } from './parts.ts'
import { recoverStaged, Staging } from './staging.ts'

export interface IndexOptions {
  /** The last entry to cover; by default, the end of the ledger. */
  upTo?: number
  size?: PassSize
  parts?: readonly Part<unknown>[]
}

/** Brings the derived files up to date and returns the last position that they cover. */
export async function indexLedger(ledger: Ledger, options: IndexOptions = {}): Promise<number> {
  recoverStaged(ledger)
  try {
    return await new Indexer(ledger, options, openDerived(ledger)).run()
  } catch (error) {
    if (!(error instanceof DamagedDerivedFile)) throw error
    return await new Indexer(ledger, options, null).run()
  } finally {
    unpinDerived(ledger)
  }
}

class Indexer {
  readonly #ledger: Ledger
  readonly #parts: readonly Part<unknown>[]
  readonly #size: PassSize
  readonly #upTo: number
  readonly #restored: Restored
  #manifest: Manifest | null
  #writers: PartWriter<unknown>[] = []

  constructor(ledger: Ledger, options: IndexOptions, derived: Derived | null) {
    this.#ledger = ledger
    this.#parts = options.parts ?? PARTS
    this.#size = options.size ?? { entries: PASS_ENTRIES, bytes: PASS_BYTES }
    this.#upTo = options.upTo ?? Infinity
    const rows: TakeRows = (group, merge) => {
      for (const writer of this.#writers) writer.rows?.(group, merge)
    }
    const isComplete = derived !== null && this.#parts.every(({ key }) => derived.section(key) !== null)
    const restored = isComplete ? restoreAt(ledger, derived.manifest.pos, rows) : null
    this.#manifest = restored === null ? null : derived!.manifest
    this.#restored = restored ?? { state: newState(rows), extra: {} }
  }

  async run(): Promise<number> {
    const { state } = this.#restored
    for (;;) {
      const [next] = this.#ledger.entries(state.pos + 1)
      if (next === undefined || next.pos > this.#upTo) return state.pos
      const staging = new Staging(dirname(this.#ledger.path))
      try {
        const manifest = await this.#pass(staging)
        staging.commit(manifest)
        this.#manifest = manifest
      } finally {
        staging.discard()
      }
    }
  }

  async #pass(staging: Staging): Promise<Manifest> {
    const [ledger, previous] = [this.#ledger, this.#manifest]
    const pin = (manifest: Manifest | null): void =>
      pinDerived(ledger, manifest && new Derived(manifest, (file) => staging.pathOf(file)))
    const pass: Pass = {
      ...this.#restored, ledger, from: this.#restored.state.pos + 1, size: this.#size,
      write: (file, data) => staging.write(file, data),
    }
    pin(previous)
    this.#writers = this.#parts.map((part) => part.begin(pass, previous?.sections[part.key.name]?.data ?? null))
    const last = this.#replay(pass)
    let manifest: Manifest = {
      format: MANIFEST_FORMAT, ledger: ledger.id, pos: last.pos, anchor: anchorOf(last),
      sections: previous?.sections ?? {},
    }
    for (const [index, { key: { name, version } }] of this.#parts.entries()) {
      const section = { version, pos: last.pos, data: await this.#writers[index]!.finish() }
      manifest = { ...manifest, sections: { ...manifest.sections, [name]: section } }
      pin(manifest)
    }
    return manifest
  }

  /** Returns the last entry of the pass. */
  #replay({ ledger, state, from, size }: Pass): Entry {
    let [entries, bytes] = [0, 0]
    let last: Entry | undefined
    for (const entry of ledger.entries(from)) {
      if (entry.pos > this.#upTo) break
      const batch = entry.type === 'batch' ? decoded(entry.data) : null
      for (const writer of this.#writers) writer.before?.(entry, batch)
      state.apply(entry, batch ?? undefined)
      for (const writer of this.#writers) writer.after?.(entry, batch)
      last = entry
      if (entry.type === 'batch') bytes += entry.data.length
      if (++entries >= size.entries || bytes >= size.bytes) break
    }
    return last!
  }
}
