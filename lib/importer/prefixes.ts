/**
 * Tells a copy of a file from another file that begins alike. With a coarse clock, the first records of two
 * event files can be identical.
 */
import { createHash } from 'node:crypto'
import { closeSync, readSync } from 'node:fs'
import { openPlain } from '../base/files.ts'
import { IMPORT_PREFIX_GROWTH, IMPORT_READ_BYTES } from './limits.ts'
import type { Prefix, SourceFile } from './types.ts'

const FIRST_PREFIX_BYTES = 64

/** Digests of the first `bytes` of a file, and of ever shorter parts of them. */
export function prefixesOf(path: string, bytes: number): Prefix[] {
  const lengths: number[] = []
  for (let next = FIRST_PREFIX_BYTES; next < bytes; next = Math.ceil(next * IMPORT_PREFIX_GROWTH)) {
    lengths.push(next)
  }
  return [...digestsAt(path, [...lengths, bytes])]
}

/** Whether `file` is `known`, or an older or newer copy of it. Earlier versions stored no prefixes. */
export function isCopyOf(file: SourceFile, known: SourceFile): boolean {
  if (file.id !== known.id || file.series !== known.series) return false
  const shared = (known.prefixes ?? []).filter(([length]) => length <= file.size)
  if (shared.length === 0 || (file.path === known.path && file.size === known.size)) return true
  const expected = new Map(shared)
  for (const [length, digest] of digestsAt(file.path, [...expected.keys()])) {
    if (digest !== expected.get(length)) return false
  }
  return true
}

function* digestsAt(path: string, lengths: readonly number[]): Generator<Prefix> {
  const hash = createHash('sha256')
  const buffer = Buffer.allocUnsafe(IMPORT_READ_BYTES)
  const fd = openPlain(path)
  try {
    let at = 0
    for (const length of lengths) {
      for (let count = 1; count > 0 && at < length; at += count) {
        count = readSync(fd, buffer, 0, Math.min(buffer.length, length - at), at)
        hash.update(buffer.subarray(0, count))
      }
      yield [length, hash.copy().digest('hex').slice(0, 16)]
    }
  } finally {
    closeSync(fd)
  }
}
