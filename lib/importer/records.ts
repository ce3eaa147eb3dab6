/** Streams the checksummed records of event files and `.wandb` files, and reports damage. */
import { closeSync, readSync } from 'node:fs'
import { masked } from '../backend/tensorboard/core-events.ts'
import { BLOCK, LOG_HEAD, LogReader } from '../backend/wandb/core-log.ts'
import { openPlain } from '../base/files.ts'
import { Malformed, Message } from '../backend/core-proto-read.ts'
import type { Report } from './core-report.ts'
import { IMPORT_READ_BYTES, IMPORT_RECORD_BYTES_MAX } from './limits.ts'
import { prefixesOf } from './prefixes.ts'
import type { Format, SourceFile } from './types.ts'

type OnDamage = (problem: string) => void
type FileRange = Pick<SourceFile, 'path' | 'size'>

/** Of a TFRecord: the length and its checksum; the checksum of the data. */
const [HEADER_BYTES, FOOTER_BYTES] = [12, 4]

const truncated = (at: number): string => `is truncated; the records before byte ${at} were imported`
const oversized = (at: number): string =>
  `has a record of more than ${IMPORT_RECORD_BYTES_MAX} bytes at byte ${at}, which was skipped`

/** Reads no further than `size`, so that every pass over a growing file sees the same records. */
class FileWindow {
  readonly #fd: number
  readonly #size: number
  #buffer = Buffer.alloc(0)
  #start = 0

  constructor({ path, size }: FileRange) {
    this.#fd = openPlain(path)
    this.#size = size
  }

  /** Fewer bytes at the end of the file. `at` never decreases. */
  read(at: number, length: number): Buffer {
    if (at + length > this.#start + this.#buffer.length) {
      const buffer = Buffer.allocUnsafe(Math.min(Math.max(length, IMPORT_READ_BYTES), this.#size - at))
      let done = 0
      for (let count = 1; count > 0 && done < buffer.length; done += count) {
        count = readSync(this.#fd, buffer, done, buffer.length - done, at + done)
      }
      this.#buffer = buffer.subarray(0, done)
      this.#start = at
    }
    return this.#buffer.subarray(at - this.#start, at - this.#start + length)
  }

  close(): void {
    closeSync(this.#fd)
  }
}

function* eventRecords(file: FileWindow, size: number, onDamage: OnDamage): Generator<Buffer> {
  for (let at = 0; at < size;) {
    const header = file.read(at, HEADER_BYTES)
    if (header.length < HEADER_BYTES) return onDamage(truncated(at))
    if (masked(header, 8) !== header.readUInt32LE(8)) {
      return onDamage(`is damaged at byte ${at}; the remaining ${size - at} bytes were skipped`)
    }
    const length = header.readUInt32LE() + header.readUInt32LE(4) * 2 ** 32
    const end = at + HEADER_BYTES + length + FOOTER_BYTES
    if (end > size) return onDamage(truncated(at))
    if (length > IMPORT_RECORD_BYTES_MAX) onDamage(oversized(at))
    else {
      const body = file.read(at + HEADER_BYTES, length + FOOTER_BYTES)
      if (body.length < length + FOOTER_BYTES) return onDamage(truncated(at))
      const data = body.subarray(0, length)
      if (masked(data) === body.readUInt32LE(length)) yield data
      else onDamage(`has a damaged record at byte ${at}, which was skipped`)
    }
    at = end
  }
  return undefined
}

/** After damage, reading continues with the first record that begins in a later block. */
function* wandbRecords(file: FileWindow, size: number, onDamage: OnDamage): Generator<Buffer> {
  if (!file.read(0, LOG_HEAD.length).equals(LOG_HEAD)) return onDamage('has no valid .wandb header')
  let end = LOG_HEAD.length
  let reader = new LogReader(end)
  for (let at = end; at < size;) {
    const next = Math.min(size, at - (at % BLOCK) + BLOCK)
    for (const record of reader.read(file.read(at, next - at))) {
      end = record.end
      yield record.data
    }
    at = next
    if (!reader.isBroken && at - end <= IMPORT_RECORD_BYTES_MAX) continue
    onDamage(
      reader.isBroken ? `is damaged; the records from byte ${end} to ${at} were skipped` : oversized(end),
    )
    reader = new LogReader((end = at))
  }
  return end < size ? onDamage(truncated(end)) : undefined
}

/** The intact records of a file. */
export function* recordsOf(format: Format, range: FileRange, onDamage?: OnDamage): Generator<Buffer> {
  const file = new FileWindow(range)
  try {
    yield* (format === 'wandb' ? wandbRecords : eventRecords)(file, range.size, onDamage ?? (() => {}))
  } finally {
    file.close()
  }
}

/** Returns the first result of `take` that is not undefined. Malformed records are skipped. */
export function findInRecords<T>(
  records: Iterable<Buffer>,
  take: (message: Message, data: Buffer) => T | undefined,
  onMalformed?: (error: Malformed) => void,
): T | undefined {
  for (const data of records) {
    try {
      const result = take(new Message(data), data)
      if (result !== undefined) return result
    } catch (error) {
      if (!(error instanceof Malformed)) throw error
      onMalformed?.(error)
    }
  }
  return undefined
}

/** Passes each record to `take`, reports damage, and sets `file.readable`. */
export function readFile(
  format: Format,
  file: SourceFile,
  report: Report,
  take: (message: Message) => void,
): void {
  const readable = { bytes: 0, isWhole: true }
  let undamagedBytes = 0
  const warn = (problem: string): void => {
    readable.isWhole = false
    report.warn(`${file.path} ${problem}`)
  }
  findInRecords(
    recordsOf(format, file, warn),
    (message, data) => {
      readable.bytes += data.length
      if (readable.isWhole) undamagedBytes += HEADER_BYTES + data.length + FOOTER_BYTES
      take(message)
    },
    (error) => {
      report.skip('malformed records')
      report.warn(`${file.path} has a malformed record, which was skipped: ${error.message}`)
    },
  )
  file.readable = readable
  if (format === 'tensorboard') file.prefixes = prefixesOf(file.path, undamagedBytes)
}
