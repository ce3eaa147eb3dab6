/**
 * Manifests in the store: written with what they name, read with their digest checked.
 */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import type { ArtifactFile } from '../core-files.ts'
import { describeVersion, parseManifest, type Descriptor } from './core-manifest.ts'
import { contentPath, keep } from '../index.ts'

export function storeManifest(parent: string, files: readonly ArtifactFile[], facts: object): Descriptor {
  const { blobs, manifest } = describeVersion(files, facts)
  for (const blob of blobs) keep(parent, blob)
  return manifest
}

/** By path. @throws RankzeroError DAMAGED: a manifest is not there, or is another. */
export const filesIn = (parent: string, digest: string): ArtifactFile[] =>
  unsorted(parent, digest).sort((a, b) => (a.path < b.path ? -1 : 1))

function unsorted(parent: string, digest: string): ArtifactFile[] {
  const { files, manifests } = parseManifest(blobOf(parent, digest), digest)
  return manifests.length === 0 ? files : manifests.flatMap((one) => unsorted(parent, one))
}

export function blobOf(parent: string, sha256: string): Buffer {
  const path = contentPath(parent, { sha256, size: 0 })
  const remedy = 'restore it from a backup; until then, versions that use it cannot be read'
  let blob: Buffer
  try {
    blob = readFileSync(path)
  } catch (cause) {
    throw new RankzeroError('DAMAGED', `cannot read a manifest: ${messageOf(cause)}`, remedy, { cause })
  }
  if (createHash('sha256').update(blob).digest('hex') === sha256) return blob
  throw new RankzeroError('DAMAGED', `the content of ${path} does not match its digest`, remedy)
}
