/**
 * The handshake by which an exiting trainer waits for the end of its run (docs/contributing/journal.md).
 *
 * Owner and agent both keep the journal open, so the handshake outlives the file's name, and the trainer
 * never has to read the run directory, whose disk may hang or belong to another node. No method throws.
 */
import { closeSync, readSync, writeSync } from 'node:fs'
import { openOwn } from '../base/files.ts'
import { HEADER, PAGE_BYTES } from './format.ts'
import { OwnerHeader } from './owner-header.ts'

/** In the request cell: the owner has ended its run, and will wait when its process exits. */
const LATER = -1

export class ExitMark {
  readonly #fd: number

  private constructor(fd: number) {
    this.#fd = fd
  }

  /** Null: the journal is gone, or no descriptor is left. */
  static open(path: string): ExitMark | null {
    try {
      return new ExitMark(openOwn(path, 'r+'))
    } catch {
      return null
    }
  }

  /** Owner: call before the journal is closed, so that the agent sees it before it removes the file. */
  announce(): void {
    this.#set(HEADER.exitRequest, LATER)
  }

  /** Owner: its process has been waiting since `now` (ms since the epoch). */
  beginExit(now: number): void {
    this.#set(HEADER.exitRequest, now)
  }

  /** Owner: the agent's last heartbeat (ms since the epoch); 0 until the journal is delivered. */
  get heartbeat(): number {
    return Math.max(0, this.#get(HEADER.exitReply))
  }

  /** Owner: null until it is released; then the warning to print, or ''. */
  get released(): string | null {
    const reply = this.#get(HEADER.exitReply)
    return reply < 0 ? this.#read(HEADER.text, Math.min(-reply - 1, PAGE_BYTES)).toString() : null
  }

  /** Owner: the agent may learn the run ID only after the journal was closed. */
  get runId(): string | null {
    return new OwnerHeader(null, this.#fd).runId()
  }

  /** Agent: whether the owner waits, now or later. */
  get isAnnounced(): boolean {
    return this.#get(HEADER.exitRequest) !== 0
  }

  /** Agent: since when the owner waits (ms since the epoch); null while its program goes on. */
  get exitingSince(): number | null {
    const request = this.#get(HEADER.exitRequest)
    return request > 0 ? request : null
  }

  beat(now: number): void {
    this.#set(HEADER.exitReply, now)
  }

  /** Agent: only after the journal was removed, because the warning overwrites the header's text. */
  release(warning: string): void {
    const bytes = Buffer.from(warning).subarray(0, PAGE_BYTES - HEADER.text)
    this.#write(HEADER.text, bytes)
    this.#set(HEADER.exitReply, -1 - bytes.length)
  }

  close(): void {
    closeSync(this.#fd)
  }

  #get(offset: number): number {
    return this.#read(offset, 8).readDoubleLE()
  }

  #set(offset: number, value: number): void {
    this.#write(offset, new Uint8Array(Float64Array.of(value).buffer))
  }

  #read(offset: number, length: number): Buffer {
    const bytes = Buffer.alloc(length)
    try {
      readSync(this.#fd, bytes, 0, length, offset)
    } catch {
      // Zeros mean that nothing was requested or answered.
    }
    return bytes
  }

  #write(offset: number, bytes: Uint8Array): void {
    try {
      writeSync(this.#fd, bytes, 0, bytes.length, offset)
    } catch {
      // The other side's wait has a timeout.
    }
  }
}
