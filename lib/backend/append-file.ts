import { mkdir, open, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { errnoOf, messageOf } from '../base/errors.ts'
import type { Cursor, Outcome } from './port.ts'

/**
 * A file that batches are appended to, exactly once: the cursor is its length after a batch, which is on disk
 * by then. Opening cuts what lies beyond it, and each batch is written at its place, so a repeat overwrites
 * itself.
 */
export class AppendFile {
  private readonly path: string
  private readonly head: Uint8Array
  private file: FileHandle | null = null
  /** It is made with its first bytes. */
  private isAwaited = false
  private end = 0

  /** `head`: what it begins with; a file that has one is only there when something follows it. */
  constructor(path: string, head: Uint8Array = new Uint8Array()) {
    this.path = path
    this.head = head
  }

  open(cursor: Cursor): Promise<Outcome> {
    const length = Number(cursor?.['length'] ?? 0)
    this.isAwaited = length === 0 && this.head.length > 0
    this.end = length
    return this.tried(this.isAwaited ? this.leave() : this.reopen(length))
  }

  write(bytes: Uint8Array): Promise<Outcome> {
    return this.tried(this.append(bytes))
  }

  close(): Promise<Outcome> {
    return this.tried(this.leave())
  }

  private async leave(): Promise<void> {
    const old = this.file
    this.file = null
    await old?.close()
  }

  private async reopen(length: number): Promise<void> {
    const { path } = this
    await this.leave()
    const made = await mkdir(dirname(path), { recursive: true })
    const opened = await open(path, length === 0 ? 'w' : 'r+')
    if (length === 0) await syncNames(path, made ?? path)
    const { size } = await opened.stat()
    if (size < length) {
      await opened.close()
      throw new Error(
        `has only ${size} of the ${length} bytes that were delivered: restore the original file`)
    }
    await opened.truncate(length)
    this.file = opened
    this.end = length
    if (this.isAwaited) {
      this.isAwaited = false
      await this.append(this.head)
    }
  }

  private async append(bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return
    if (this.isAwaited) await this.reopen(0)
    const { file, end } = this
    if (file === null) throw new Error('is not open')
    for (let at = 0; at < bytes.length;) {
      at += (await file.write(bytes, at, bytes.length - at, end + at)).bytesWritten
    }
    await file.datasync()
    this.end += bytes.length
  }

  /** What failed is not delivered: it is written again at the same place. */
  private tried(work: Promise<void>): Promise<Outcome> {
    return work.then(
      () => ({ is: 'done', cursor: { length: this.end } }),
      (error: unknown) => ({ is: 'later', message: `${this.path}: ${messageOf(error)}` }))
  }
}

/**
 * What was just made, from `first` down to `path`, has its name after a loss of power only if the directory
 * that names it was synced. Not all file systems can, and a parent may be closed to us.
 */
export async function syncNames(path: string, first: string): Promise<void> {
  for (let at = path; at.length >= first.length; at = dirname(at)) {
    try {
      const directory = await open(dirname(at), 'r')
      try {
        await directory.sync()
      } finally {
        await directory.close()
      }
    } catch (error) {
      if (!['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP'].includes(errnoOf(error))) throw error
    }
    if (dirname(at) === at) return
  }
}
