/**
 * The file format of W&B's runs (its core/internal/transactionlog): the log format of LevelDB, whose blocks
 * are counted from the begin of the file, with the checksum of zlib. Pure.
 *
 * In: records, and where they are to stand. Out: bytes. And back, as far as the bytes are whole.
 */
import { crc32 } from '../../base/crc32.ts'

export const BLOCK = 32_768
/** Of a piece: checksum, length, type. */
const HEAD = 7
const [FULL, FIRST, MIDDLE, LAST] = [1, 2, 3, 4] as const
const SEEDS = [0, FULL, FIRST, MIDDLE, LAST].map((type) => crc32(Uint8Array.of(type)))

/** What a file begins with: name, number and version of the format. */
export const LOG_HEAD: Uint8Array = Uint8Array.of(0x3a, 0x57, 0x26, 0x42, 0xe1, 0xbe, 0)

/** `at`: where in the file the first of them will be. */
export function framed(records: readonly Uint8Array[], at: number): Buffer {
  const bytes = records.reduce((sum, { length }) => sum + length + HEAD, 0)
  // Each block that is begun may cost a head and a rest that is too small for one.
  const out = Buffer.alloc(bytes + (Math.ceil(bytes / (BLOCK - 2 * HEAD)) + 1) * 2 * HEAD)
  let end = 0
  for (const record of records) {
    for (let from = 0, isFirst = true; isFirst || from < record.length; isFirst = false) {
      let room = BLOCK - (at + end) % BLOCK
      if (room < HEAD) {
        end += room
        room = BLOCK
      }
      const to = Math.min(record.length, from + room - HEAD)
      const isLast = to === record.length
      const type = isFirst ? isLast ? FULL : FIRST : isLast ? LAST : MIDDLE
      out.writeUInt32LE(crc32(record, SEEDS[type], from, to), end)
      out.writeUInt16LE(to - from, end + 4)
      out[end + 6] = type
      out.set(record.subarray(from, to), end + HEAD)
      end += HEAD + to - from
      from = to
    }
  }
  return out.subarray(0, end)
}

export interface LogRecord {
  data: Buffer
  /** Where it begins in the file, and where what follows it does. */
  at: number
  end: number
}

/** Takes a file piece by piece, from any place where a record or a block begins. */
export class LogReader {
  /** What is not read yet, and where it is. */
  private rest: Buffer = Buffer.alloc(0)
  private at: number
  private parts: Buffer[] = []
  private begun = 0
  /** What follows is no record of this format, or was not written to its end. */
  isBroken = false

  constructor(at: number) {
    this.at = at
  }

  * read(bytes: Uint8Array): Generator<LogRecord> {
    const data = this.rest.length === 0 ? Buffer.from(bytes) : Buffer.concat([this.rest, bytes])
    let place = 0
    while (!this.isBroken) {
      const room = BLOCK - (this.at + place) % BLOCK
      if (room < HEAD) {
        if (data.length - place < room) break
        place += room
        continue
      }
      if (data.length - place < HEAD) break
      const length = data.readUInt16LE(place + 4)
      const type = data[place + 6]!
      if (type < FULL || type > LAST || length > room - HEAD) {
        this.isBroken = true
        break
      }
      if (data.length - place < HEAD + length) break
      const part = data.subarray(place + HEAD, place + HEAD + length)
      if (crc32(part, SEEDS[type]) !== data.readUInt32LE(place)) {
        this.isBroken = true
        break
      }
      if (type === FULL || type === FIRST) {
        this.parts = []
        this.begun = this.at + place
      }
      place += HEAD + length
      // The end of a record whose begin is before the place where reading began.
      if (type !== FULL && type !== FIRST && this.parts.length === 0) continue
      this.parts.push(part)
      if (type === FIRST || type === MIDDLE) continue
      const whole = this.parts.length === 1 ? part : Buffer.concat(this.parts)
      this.parts = []
      yield { data: whole, at: this.begun, end: this.at + place }
    }
    this.rest = data.subarray(place)
    this.at += place
  }
}
