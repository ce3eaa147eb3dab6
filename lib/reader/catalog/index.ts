/**
 * A disposable cache of what lists show of each run (docs/reference/run-directory.md#the-run-catalog).
 *
 * An entry is used only while the fingerprint of its run directory is unchanged, so it needs no invalidation,
 * and processes can write the same catalog in any order.
 */
import { existsSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { CATALOG_BATCH_BYTES, CATALOG_RUNS_MIN, CATALOG_VALUE_BYTES_MIN } from '../limits.ts'
import { Layout, pack, type LastValue, type PackedMetrics } from './core-packed.ts'
import { isUnchanged, type Fingerprint } from './fingerprint.ts'
import { CatalogStore, type StoredRun } from './store.ts'

/** A stored run is the offsets of its facts and numbers, then its fingerprint, facts (JSON) and numbers. */
const HEADER_BYTES = 8

export interface Entry<Facts> {
  /** Null: the run must be read again each time. */
  fingerprint: Fingerprint | null
  facts: Facts
  metrics: PackedMetrics
}

/** `Facts` must survive a round trip through JSON. */
export class Catalog<Facts> {
  readonly #parent: string
  readonly #store: CatalogStore
  /** Weak, because a live run in the dashboard gets a new layout with each new name. */
  readonly #layouts = new Map<string, WeakRef<Layout>>()
  readonly #changes = new Map<string, StoredRun | null>()
  /** The stored runs that nobody has asked for yet. */
  readonly #stored: Map<string, StoredRun>
  readonly #hasFile: boolean
  #added = { runs: 0, valueBytes: 0 }
  #unsavedBytes = 0
  /** Consecutive runs usually share their layout, and `deref` is slow. */
  #recent: Layout | undefined

  /**
   * @param parent The directory that contains the runs.
   * @param view Names the type of `Facts`. Each view has its own file.
   */
  constructor(parent: string, view: string) {
    this.#parent = resolve(parent)
    this.#store = new CatalogStore(`${view} ${this.#parent}`)
    this.#stored = this.#store.read()
    this.#hasFile = this.#stored.size > 0
  }

  /** Null if the run is not stored or has changed. Each entry is returned once; the caller keeps it. */
  take(dir: string): Entry<Facts> | null {
    const name = dir.slice(dir.lastIndexOf('/') + 1)
    const stored = this.#stored.get(name)
    if (stored === undefined) return null
    this.#stored.delete(name)
    const { data, layout } = stored
    const [factsAt, numbersAt] = [data.readUInt32LE(0), data.readUInt32LE(4)]
    const fingerprint = new DataView(data.buffer, data.byteOffset + HEADER_BYTES, factsAt - HEADER_BYTES)
    if (!isUnchanged(dir, fingerprint)) {
      this.#changes.set(name, null)
      return null
    }
    const facts = JSON.parse(data.toString('utf8', factsAt, numbersAt)) as Facts
    const metrics = { layout: this.#layoutOf(layout), numbers: data.subarray(numbersAt) }
    return { fingerprint, facts, metrics }
  }

  /** `fingerprint`: from before the run was read, or null if the facts depend on more than its files. */
  add(
    dir: string,
    fingerprint: Fingerprint | null,
    facts: Facts,
    values: readonly LastValue[],
  ): Entry<Facts> {
    const metrics = pack(values, (text) => this.#layoutOf(text))
    if (fingerprint !== null) {
      const text = Buffer.from(JSON.stringify(facts))
      const files = new Uint8Array(fingerprint.buffer, fingerprint.byteOffset, fingerprint.byteLength)
      const data = Buffer.concat([Buffer.alloc(HEADER_BYTES), files, text, metrics.numbers])
      data.writeUInt32LE(HEADER_BYTES + files.length, 0)
      data.writeUInt32LE(HEADER_BYTES + files.length + text.length, 4)
      this.#changes.set(basename(dir), { layout: metrics.layout.text, data })
      this.#added.runs++
      this.#added.valueBytes += metrics.numbers.length
      this.#unsavedBytes += data.length
      // An interrupted first list keeps most of its work.
      if (this.#unsavedBytes >= CATALOG_BATCH_BYTES) this.#write()
    }
    return { fingerprint, facts, metrics }
  }

  /** Stores the added runs, and removes those whose directory is gone. */
  save(): void {
    for (const name of this.#stored.keys()) {
      if (!existsSync(join(this.#parent, name))) this.#changes.set(name, null)
    }
    this.#stored.clear()
    for (const [text, layout] of this.#layouts) if (layout.deref() === undefined) this.#layouts.delete(text)
    this.#write()
  }

  #write(): void {
    const { runs, valueBytes } = this.#added
    const isWorthwhile = this.#hasFile || runs >= CATALOG_RUNS_MIN || valueBytes >= CATALOG_VALUE_BYTES_MIN
    if (!isWorthwhile || this.#changes.size === 0) return
    this.#store.write(this.#changes)
    this.#changes.clear()
    this.#unsavedBytes = 0
  }

  #layoutOf(text: string): Layout {
    let layout = this.#recent?.text === text ? this.#recent : this.#layouts.get(text)?.deref()
    if (layout === undefined) this.#layouts.set(text, new WeakRef((layout = new Layout(text))))
    this.#recent = layout
    return layout
  }
}
