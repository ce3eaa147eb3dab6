/**
 * The indexer is the only writer of a run's derived files (see lib/derived).
 *
 * Each pass continues from the last snapshot, replays a bounded number of ledger entries in a state of its
 * own, lets every part write its files, and commits them with a new manifest. The same code serves a live
 * run, the end of a run and `sync`. Only the run's aggregator may call it, or `sync` if there is none.
 */
import { dirname, join } from 'node:path'
import { filesIn, hasChecksum, isDerivedName, readChecked, sizeOf } from '../derived/files.ts'
import {
  anchorOf,
  Derived,
  MANIFEST_FORMAT,
  openDerived,
  pinDerived,
  unpinDerived,
  type Manifest,
} from '../derived/manifest.ts'
import { DAMAGED } from '../ledger/entries.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import { decoded, newState } from '../query/reading.ts'
import type { TakeRows } from '../state/rows/row-stream.ts'
import { BUNDLE_FILES, INDEX_PROGRESS_ENTRIES, PASS_BYTES, PASS_ENTRIES, PLAIN_RANKS_MIN } from './limits.ts'
import { DamagedDerivedFile, type Part, type PartWriter, type Pass, type PassSize } from './part.ts'
import { PARTS, restoreAt, type Restored } from './parts.ts'
import { passScaleOf, reaches, scaled } from './pass-size.ts'
import { PlainRows } from './plain-rows.ts'
import { recoverStaged, Staging } from './staging.ts'

export interface IndexOptions {
  /** The last entry to cover; by default, the end of the ledger. */
  upTo?: number
  size?: PassSize
  /** See `Pass`. */
  bundleFiles?: number | null
  /** See `PlainRows`. */
  plainRanks?: number
  parts?: readonly Part<unknown>[]
  /** Does nothing if the backlog up to `upTo` is larger than this. */
  backlogMax?: PassSize
  /** The caller's term. The indexer stops once another aggregator has taken the run. */
  term?: number
  /** Verifies the checksums of the existing files, and not just their sizes. */
  checksums?: boolean
  /** Syncs each file to disk. */
  flush?: boolean
  onProgress?: (pos: number) => void
}

/**
 * Brings the derived files up to date and returns the last position that they cover. If any is missing or
 * damaged, all are rebuilt, because each pass builds on the earlier ones.
 */
export async function indexLedger(ledger: Ledger, options: IndexOptions = {}): Promise<number> {
  if (isTakenOver(ledger, options)) return 0
  recoverStaged(ledger)
  try {
    return await new Indexer(ledger, options, intactDerived(ledger, options)).run()
  } catch (error) {
    if (!(error instanceof DamagedDerivedFile)) throw error
    return await new Indexer(ledger, options, null).run()
  } finally {
    unpinDerived(ledger)
  }
}

/** Whether the derived files are intact and cover the entry at `pos`. Writes nothing. */
export function isIndexed(ledger: Ledger, pos: number): boolean {
  const derived = intactDerived(ledger, { checksums: true })
  if (derived === null || derived.manifest.pos < pos) return false
  return restoreAt(ledger, derived.manifest.pos, () => {}) !== null
}

function intactDerived(ledger: Ledger, { parts = PARTS, checksums }: IndexOptions): Derived | null {
  const derived = openDerived(ledger)
  if (derived === null || parts.some(({ key }) => derived.section(key) === null)) return null
  const isIntact = filesIn(derived.manifest.sections).every((file) => {
    const path = join(dirname(ledger.path), file.file)
    if (!isDerivedName(file.file) || sizeOf(path) !== file.bytes) return false
    return checksums !== true || hasChecksum(path, file)
  })
  return isIntact ? derived : null
}

const isTakenOver = (ledger: Ledger, { term }: IndexOptions): boolean =>
  term !== undefined && ledger.term() > term

const isDamaged = (entry: Entry): boolean => entry.type === 'note' && entry.kind === DAMAGED

class Indexer {
  readonly #options: IndexOptions
  readonly #ledger: Ledger
  readonly #parts: readonly Part<unknown>[]
  readonly #size: PassSize
  readonly #upTo: number
  readonly #restored: Restored
  #manifest: Manifest | null
  #writers: PartWriter<unknown>[] = []
  #plain: PlainRows | null = null

  constructor(ledger: Ledger, options: IndexOptions, derived: Derived | null) {
    this.#options = options
    this.#ledger = ledger
    this.#parts = options.parts ?? PARTS
    this.#size = options.size ?? { entries: PASS_ENTRIES, bytes: PASS_BYTES }
    this.#upTo = options.upTo ?? Infinity
    const rows: TakeRows = (group, merge) => {
      this.#plain?.close(group, merge)
      for (const writer of this.#writers) writer.rows?.(group, merge)
    }
    const restored = derived && restoreAt(ledger, derived.manifest.pos, rows)
    this.#manifest = restored === null ? null : derived!.manifest
    this.#restored = restored ?? { state: newState(rows), extra: {} }
  }

  async run(): Promise<number> {
    const { state } = this.#restored
    if (this.#isBacklogTooLarge()) return state.pos
    for (;;) {
      const [next] = this.#ledger.entries(state.pos + 1, 1)
      if (next === undefined || next.pos > this.#upTo) return state.pos
      // The ledger may yet be restored from a backup, so the damage must not be frozen into derived files.
      if (isDamaged(next)) throw new Error(`its ledger is damaged at entry ${next.pos} (see rankzero audit)`)
      const staging = new Staging(this.#ledger, this.#options.flush === true)
      try {
        const manifest = await this.#pass(staging)
        if (isTakenOver(this.#ledger, this.#options)) return this.#manifest?.pos ?? 0
        staging.commit(manifest)
        this.#manifest = manifest
      } finally {
        staging.discard()
      }
    }
  }

  #isBacklogTooLarge(): boolean {
    const [{ backlogMax }, { pos }] = [this.#options, this.#restored.state]
    if (backlogMax === undefined) return false
    if (this.#upTo - pos > backlogMax.entries) return true
    let bytes = 0
    for (const entry of this.#ledger.entries(pos + 1)) {
      if (entry.type === 'batch') bytes += entry.data.length
      if (bytes > backlogMax.bytes) return true
    }
    return false
  }

  async #pass(staging: Staging): Promise<Manifest> {
    const [ledger, previous] = [this.#ledger, this.#manifest]
    const pin = (manifest: Manifest | null): void =>
      pinDerived(ledger, manifest && new Derived(manifest, (file) => staging.pathOf(file)))
    const { bundleFiles = BUNDLE_FILES, plainRanks = PLAIN_RANKS_MIN } = this.#options
    this.#plain = new PlainRows(this.#restored.state, this.#restored.extra, plainRanks)
    const pass: Pass = {
      ...this.#restored,
      ledger,
      from: this.#restored.state.pos + 1,
      size: this.#size,
      bundleFiles,
      plain: this.#plain,
      write: (file, data) => staging.write(file, data),
      append: (file, data, options) => staging.append(file, data, options),
      read(file) {
        const data = readChecked(staging.pathOf(file.file), file)
        if (data === null) throw new DamagedDerivedFile(file.file)
        return data
      },
    }
    pin(previous)
    this.#writers = this.#parts.map((part) =>
      part.begin(pass, previous?.sections[part.key.name]?.data ?? null),
    )
    const last = this.#replay(pass)
    let manifest: Manifest = {
      format: MANIFEST_FORMAT,
      ledger: ledger.id,
      pos: last.pos,
      anchor: anchorOf(last),
      passScale: passScaleOf(pass.state),
      sections: previous?.sections ?? {},
    }
    for (const [
      index,
      {
        key: { name, version },
      },
    ] of this.#parts.entries()) {
      const section = { version, pos: last.pos, data: await this.#writers[index]!.finish() }
      manifest = { ...manifest, sections: { ...manifest.sections, [name]: section } }
      pin(manifest)
    }
    return manifest
  }

  /** Returns the last entry of the pass. */
  #replay({ ledger, state, from, size, plain }: Pass): Entry {
    const used: PassSize = { entries: 0, bytes: 0 }
    let last: Entry | undefined
    for (const entry of ledger.entries(from)) {
      if (entry.pos > this.#upTo || isDamaged(entry)) break
      const batch = entry.type === 'batch' ? decoded(entry.data) : null
      for (const writer of this.#writers) writer.before?.(entry, batch)
      state.apply(entry, batch ?? undefined)
      plain.count(entry, batch)
      for (const writer of this.#writers) writer.after?.(entry, batch)
      last = entry
      if (entry.pos % INDEX_PROGRESS_ENTRIES === 0) this.#options.onProgress?.(entry.pos)
      used.entries++
      if (entry.type === 'batch') used.bytes += entry.data.length
      if (reaches(used, size) && reaches(used, scaled(size, passScaleOf(state)))) break
    }
    return last!
  }
}
