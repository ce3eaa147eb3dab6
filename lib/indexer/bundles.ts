/** Merges old derived files into bundles (derived/bundles.ts). Each byte is copied once. */
import { dirname } from 'node:path'
import { crc32 } from '../base/crc32.ts'
import { isBundle, type Bundle } from '../derived/bundles.ts'
import type { DerivedFile } from '../derived/files.ts'
import { BUNDLE_BYTES } from './limits.ts'
import type { Pass } from './part.ts'
import { hasSpace } from './staging.ts'

/** A file that grows by appending, so that it is never in memory as a whole. */
export class BundleWriter<File extends DerivedFile> {
  readonly parts: File[] = []
  readonly #pass: Pass
  #file: DerivedFile

  constructor(pass: Pass, name: string) {
    this.#pass = pass
    this.#file = pass.write(name, new Uint8Array())
  }

  get bytes(): number {
    return this.#file.bytes
  }

  add(part: File, data: Uint8Array): void {
    this.parts.push({ ...part, file: this.#file.file, base: this.bytes })
    this.append(data)
  }

  append(data: Uint8Array): void {
    this.#file = this.#pass.append(this.#file, data)
  }

  finish(trailer: Uint8Array = new Uint8Array()): Bundle {
    const json = Buffer.from(JSON.stringify(this.parts))
    const parts = { offset: this.bytes, bytes: json.length, crc: crc32(json) }
    this.append(json)
    // It replaces files that have been on disk for long, so it must survive a power failure too.
    return { ...this.#pass.append(this.#file, trailer, { flush: true }), parts }
  }
}

/**
 * Replaces the oldest files by one bundle once they fill it. The last file stays, since it may yet grow.
 *
 * @param merge Writes a bundle of the first `count` of the files that it is given.
 */
export function withBundle<File extends DerivedFile, Merged extends Bundle>(
  { bundleFiles, ledger }: Pass,
  files: readonly (File | Merged)[],
  merge: (due: readonly File[]) => { bundle: Merged; count: number },
): (File | Merged)[] {
  let due: File[] = []
  let bytes = 0
  for (const [at, file] of files.slice(0, bundleFiles === null ? 0 : -1).entries()) {
    if (isBundle(file)) {
      due = []
      bytes = 0
      continue
    }
    bytes += file.bytes
    if (due.push(file) !== bundleFiles && bytes < BUNDLE_BYTES) continue
    // The pass itself may still fit. Columns that are widened take up to twice as much again.
    if (!hasSpace(dirname(ledger.path), 3 * bytes)) break
    const { bundle, count } = merge(due)
    return files.toSpliced(at + 1 - due.length, count, bundle)
  }
  return [...files]
}
