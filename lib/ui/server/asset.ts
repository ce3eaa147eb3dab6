/** A file of a run, by the digest of its bytes: no path comes from who asks. */
import { closeSync, openSync, readSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { sourceOfRun } from '../../ledger/source.ts'
import { mayRead } from '../../reader/permissions.ts'
import { FIRST_BYTES, kindOf } from '../../record/file-kinds.ts'
import type { Asset } from '../../record/index.ts'

export interface AssetFile {
  path: string
  name: string
  size: number
  /** Media type: that of a picture or a sound, PAGE, else BYTES. */
  type: string
}

export const BYTES = 'application/octet-stream'
export const PAGE = 'text/html; charset=utf-8'
/** The stored file of an asset that the run has logged. Null: it is not here, or closed to this user. */
export function assetFile(
  dir: string,
  found: Pick<Asset, 'name' | 'type'>,
  sha256: string,
): AssetFile | null {
  if (!/^[0-9a-f]{64}$/.test(sha256)) return null
  sourceOfRun(dir).media([{ sha256 }])
  const path = join(dirname(dir), '.assets', sha256)
  if (!mayRead(path)) return null
  const size = statSync(path, { throwIfNoEntry: false })?.size
  if (size === undefined) return null
  return { path, size, name: found.name, type: found.type === 'html' ? PAGE : typeOf(path) }
}

function typeOf(path: string): string {
  const first = Buffer.alloc(FIRST_BYTES)
  const fd = openSync(path, 'r')
  try {
    readSync(fd, first, 0, first.length, 0)
  } finally {
    closeSync(fd)
  }
  return kindOf(first.toString('latin1'))?.type ?? BYTES
}
