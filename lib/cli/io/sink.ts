import { once } from 'node:events'
import {
  accessSync, closeSync, constants, copyFileSync, fchmodSync, fstatSync, fsyncSync, lstatSync, openSync,
  readlinkSync, renameSync, rmSync, statSync, writeSync, type Stats,
} from 'node:fs'
import { dirname, resolve } from 'node:path'
import type { Writable } from 'node:stream'
import { errnoOf, messageOf, RankzeroError } from '../../base/errors.ts'
import { EXPORT_CHUNK_CHARS } from '../limits.ts'
import { removeAbandoned, temporaryPath } from '../../base/temporary.ts'
import { notWritten } from './output.ts'

type Data = string | Uint8Array
type WithHandle = Writable & { _handle?: { setBlocking?: (blocking: boolean) => void } }

/** Takes text and bytes in order. A promise means: wait for it, the reader is slower than we are. */
export interface Sink {
  /** Bytes are the sink's from then on. */
  write(data: Data): Promise<unknown> | null
  end(): Promise<void>
  /** After a failure: nothing half-written stays. */
  discard(): void
}

/** Collects small texts, so that a line costs no call of its own. */
abstract class Chunked implements Sink {
  private chunks: string[] = []
  private size = 0

  write(data: Data): Promise<unknown> | null {
    if (typeof data !== 'string') {
      void this.flush()
      return this.put(data)
    }
    this.chunks.push(data)
    this.size += data.length
    return this.size < EXPORT_CHUNK_CHARS ? null : this.flush()
  }

  protected flush(): Promise<unknown> | null {
    const text = this.chunks.join('')
    this.chunks = []
    this.size = 0
    return text === '' ? null : this.put(text)
  }

  protected abstract put(data: Data): Promise<unknown> | null
  abstract end(): Promise<void>
  abstract discard(): void
}

class StreamSink extends Chunked {
  private readonly stream: Writable

  constructor(stream: Writable) {
    super()
    this.stream = stream
  }

  protected put(data: Data): Promise<unknown> | null {
    return this.stream.write(data) ? null : once(this.stream, 'drain')
  }

  async end(): Promise<void> {
    await this.flush()
  }

  discard(): void {}
}

/** A FIFO, a device, or a file beside which nothing can be made: written through, as a shell's `>` does. */
class ThroughSink extends Chunked {
  private readonly path: string
  private readonly fd: number
  private open = true

  constructor(path: string) {
    super()
    this.path = path
    this.fd = guard(path, () => openSync(path, 'w'))
    // Node makes its standard pipes non-blocking for all who share them. The reader of `>(cat)` does, and
    // would fail when one is full. Node has no public call for this.
    for (const stream of [process.stdout, process.stderr]) (stream as WithHandle)._handle?.setBlocking?.(true)
  }

  protected put(data: Data): null {
    writeWhole(this.path, this.fd, data)
    return null
  }

  async end(): Promise<void> {
    this.flush()
    this.discard()
  }

  discard(): void {
    if (this.open) closeSync(this.fd)
    this.open = false
  }
}

class FileSink extends Chunked {
  private readonly path: string
  private readonly temporary: string
  private readonly fd: number
  private readonly there: Stats | undefined
  private open = true

  constructor(path: string, there: Stats | undefined) {
    super()
    this.path = path
    this.there = there
    guard(path, () => removeAbandoned(path))
    this.temporary = temporaryPath(path)
    this.fd = guard(path, () => openSync(this.temporary, 'wx'))
    if (there !== undefined) guard(path, () => fchmodSync(this.fd, there.mode & 0o777))
  }

  protected put(data: Data): null {
    writeWhole(this.path, this.fd, data)
    return null
  }

  async end(): Promise<void> {
    this.flush()
    try {
      fsyncSync(this.fd)
      this.take()
    } catch (error) {
      throw notWritten(this.path, error)
    }
    this.discard()
  }

  discard(): void {
    if (this.open) closeSync(this.fd)
    this.open = false
    rmSync(this.temporary, { force: true })
  }

  /** What has other names, another owner, or is mounted there by itself stays the same file. */
  private take(): void {
    const { nlink = 1, uid = 0, gid = 0 } = this.there ?? {}
    const own = this.there === undefined || (nlink === 1 && isOurs(uid, gid))
    if (own && renamed(this.temporary, this.path)) return
    copyFileSync(this.temporary, this.path)
  }
}

const isOurs = (uid: number, gid: number): boolean => uid === process.getuid?.() && gid === process.getgid?.()

function renamed(from: string, to: string): boolean {
  try {
    renameSync(from, to)
    return true
  } catch (error) {
    if (errnoOf(error) === 'EBUSY') return false
    throw error
  }
}

function writeWhole(path: string, fd: number, data: Data): void {
  const bytes = typeof data === 'string' ? Buffer.from(data) : data
  try {
    for (let at = 0; at < bytes.length;) at += writeSync(fd, bytes, at)
  } catch (error) {
    throw notWritten(path, error)
  }
}

function guard<T>(path: string, act: () => T): T {
  try {
    return act()
  } catch (error) {
    throw new RankzeroError('USAGE', `cannot write ${path}: ${messageOf(error)}`,
      'specify a file in an existing, writable directory', { cause: error })
  }
}

export const streamSink = (stream: Writable): Sink => new StreamSink(stream)

/**
 * A file is written under a temporary name beside it, so that whoever finds `path` finds all of it. A link is
 * followed, and what is no file is written to: neither is replaced.
 */
export function fileSink(path: string): Sink {
  const there = guard(path, () => statSync(path, { throwIfNoEntry: false }))
  if (there !== undefined) {
    if (there.isDirectory()) {
      throw new RankzeroError(
        'USAGE',
        `cannot write ${path}: it is a directory`,
        'specify the name of a file',
      )
    }
    // /dev/stdout, /dev/fd/1, and a file that is our output already.
    if (isOpenAs(there, 1)) return new StreamSink(process.stdout)
    if (isOpenAs(there, 2) && path.startsWith('/dev/')) return new StreamSink(process.stderr)
    if (!there.isFile()) return new ThroughSink(path)
  }
  const real = followed(path)
  const besideIt = there === undefined || mayWrite(dirname(real)) || !mayWrite(real)
  return besideIt ? new FileSink(real, there) : new ThroughSink(real)
}

function isOpenAs({ dev, ino }: Stats, fd: number): boolean {
  try {
    const open = fstatSync(fd)
    return open.dev === dev && open.ino === ino
  } catch {
    return false // It is closed.
  }
}

function mayWrite(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}

/** As many as Linux follows. */
const LINKS_MAX = 40

/** Where a link leads, also when there is nothing yet. */
function followed(path: string, links = 0): string {
  const isLink = lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true
  if (!isLink || links >= LINKS_MAX) return path
  return followed(resolve(dirname(path), readlinkSync(path)), links + 1)
}
