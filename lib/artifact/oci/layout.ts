/**
 * The store as an OCI image layout: a view for other tools, made from the registry and never read here.
 *
 * It consists of `oci-layout`, `index.json`, and in `blobs/sha256/` a symbolic link to each content of a
 * version. Earlier versions made `blobs/sha256` itself a link to the store: a cycle, which is replaced.
 */
import { existsSync, lstatSync, readdirSync, rmSync, symlinkSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { errnoOf } from '../../base/errors.ts'
import { replaceFile } from '../../base/temporary.ts'
import { INDEX_TYPE, LAYOUT, type Descriptor } from './core-manifest.ts'
import { nameAnnotations } from './core-oci-name.ts'
import { makeDirectories, modesOf } from '../store/sharing.ts'

const blobsOf = (store: string): string => join(store, 'blobs', 'sha256')

export function makeLayout(store: string): void {
  replace(store, 'oci-layout', LAYOUT)
  writeIndex(store, [])
  makeDirectories(join(store, 'blobs'), modesOf(store))
}

export const hasLinkCycle = (store: string): boolean =>
  lstatSync(blobsOf(store), { throwIfNoEntry: false })?.isSymbolicLink() ?? false

/** False if there are versions and no links to their contents, as on a file system without links. */
export function isLinked(store: string): boolean {
  return !existsSync(blobsOf(store)) || readdirSync(blobsOf(store)).length > 0
}

/** Links these contents, in order, if the store has them. Without links, only other tools are affected. */
export function linkBlobs(store: string, digests: Iterable<string>): void {
  try {
    if (hasLinkCycle(store)) unlinkSync(blobsOf(store))
    makeDirectories(blobsOf(store), modesOf(store))
    for (const digest of digests) if (existsSync(join(store, digest))) link(store, digest)
  } catch {
    // The next change of the registry tries again, and `doctor` reports it.
  }
}

function link(store: string, digest: string): void {
  try {
    symlinkSync(`../../${digest}`, join(blobsOf(store), digest))
  } catch (error) {
    if (errnoOf(error) !== 'EEXIST') throw error
  }
}

/** Links the versions that are not linked yet. `contentsOf` lists the digests that a manifest needs. */
export function linkVersions(
  store: string, published: readonly Published[], contentsOf: (manifest: string) => Iterable<string>,
): void {
  if (published.length === 0 && !hasLinkCycle(store)) return
  linkBlobs(store, [])
  for (const digest of new Set(published.map(({ manifest }) => manifest.digest.replace('sha256:', '')))) {
    if (existsSync(join(blobsOf(store), digest))) continue
    // The manifest comes last: its link marks the version as done.
    linkBlobs(store, [...[...contentsOf(digest)].filter((other) => other !== digest), digest])
    if (existsSync(join(store, digest)) && !existsSync(join(blobsOf(store), digest))) return
  }
}

/** For content that is removed: a dangling link makes copies that follow links fail. */
export function unlinkBlob(store: string, digest: string): void {
  if (!hasLinkCycle(store)) rmSync(join(blobsOf(store), digest), { force: true })
}

export interface Published {
  manifest: Descriptor
  /** `net:3`, `net:production`. */
  reference: string
}

/** Only while the registry's lock is held: else an older one could come last. */
export function writeIndex(store: string, published: readonly Published[]): void {
  const manifests = published.map(({ manifest, reference }) =>
    ({ ...manifest, annotations: nameAnnotations(reference) }))
  replace(store, 'index.json', JSON.stringify({ schemaVersion: 2, mediaType: INDEX_TYPE, manifests }))
}

function replace(store: string, name: string, text: string): void {
  replaceFile(join(store, name), text, { mode: modesOf(store).file, flush: true })
}
