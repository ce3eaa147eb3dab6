/**
 * The store as an OCI image layout, where it is: no byte moves, and old releases go on with it.
 *
 * In: the store, and the versions of the registry. Out: `oci-layout`, `index.json` and `blobs/sha256`, a link
 * to the store itself. They are a view for other tools, made from the registry, and never read here.
 */
import {
  closeSync, fsyncSync, mkdirSync, openSync, readlinkSync, renameSync, symlinkSync, writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { errnoOf } from '../errors.ts'
import { temporaryPath } from '../temporary.ts'
import { INDEX_TYPE, LAYOUT, REFERENCE_NAME, type Descriptor } from './core-manifest.ts'

/** False: links are not possible there, so that other tools do not find the contents. */
export function makeLayout(store: string): boolean {
  const blobs = join(store, 'blobs')
  mkdirSync(blobs, { recursive: true, mode: 0o700 })
  replace(store, 'oci-layout', LAYOUT)
  writeIndex(store, [])
  const link = join(blobs, 'sha256')
  try {
    symlinkSync('..', link)
    return true
  } catch (error) {
    return errnoOf(error) === 'EEXIST' && isLinked(store)
  }
}

export function isLinked(store: string): boolean {
  try {
    return readlinkSync(join(store, 'blobs', 'sha256')) === '..'
  } catch {
    return false
  }
}

export interface Published {
  manifest: Descriptor
  /** `net:3`, `net:production`. */
  reference: string
}

/** Only while the registry's lock is held: else an older one could come last. */
export function writeIndex(store: string, published: readonly Published[]): void {
  const manifests = published.map(({ manifest, reference }) =>
    ({ ...manifest, annotations: { [REFERENCE_NAME]: reference } }))
  replace(store, 'index.json', JSON.stringify({ schemaVersion: 2, mediaType: INDEX_TYPE, manifests }))
}

function replace(store: string, name: string, text: string): void {
  const unfinished = temporaryPath(`${store}/`)
  const file = openSync(unfinished, 'wx', 0o600)
  try {
    const bytes = Buffer.from(text)
    for (let done = 0; done < bytes.length;) done += writeSync(file, bytes, done)
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
  renameSync(unfinished, join(store, name))
}
