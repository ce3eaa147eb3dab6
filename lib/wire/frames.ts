/**
 * Room wire, frames: one message between agent and aggregator.
 *
 *    0         1        2            4                         8
 *   +---------+--------+------------+-------------------------+------- - -+-------------+
 *   | version |  type  |  0 (u16)   |       term (u32)        |   body    | crc32 (u32) |
 *   +---------+--------+------------+-------------------------+------- - -+-------------+
 *
 * In: a type, the sender's term and a body; or bytes from a peer. Out: bytes; or a checked frame.
 * Invariants: little-endian; the crc covers everything before it; a decoded body passed its schema; nothing
 * outside the bytes is read and nothing larger than they are is allocated. Terms are compared by the
 * receiver, not here.
 */
import type * as z from 'zod/mini'
import { RankzeroError } from '../base/errors.ts'
import { FRAME_BYTES_MAX } from './limits.ts'
import { crc32 } from '../base/crc32.ts'
import { schemas } from './bodies.ts'
import { damaged } from './damaged.ts'
import { pack, unpack } from './msgpack.ts'

/** First byte of every frame and `protocol` in HELLO. Every change to a frame raises it. */
export const PROTOCOL_VERSION = 2
const HEAD_BYTES = 8
const CRC_BYTES = 4
const SAME_VERSION = 'install the same version of rankzero on all nodes'

/** The peer runs a release with another protocol version. */
export class MixedReleases extends RankzeroError {
  constructor(version: number) {
    super('PROTOCOL', `the peer uses protocol ${version}, but this process uses ${PROTOCOL_VERSION}`,
      SAME_VERSION, { detail: { version } })
  }

  /** For the job's stderr. */
  get warning(): string {
    return `this job mixes releases of rankzero (${this.message}). A node whose release differs from that `
      + 'of the aggregator is refused, and keeps its data. Install the same release on all nodes, and then '
      + 'run rankzero sync'
  }
}

export const FRAME_TYPES = {
  HELLO: 1, WELCOME: 2, BATCH: 3, SKIP: 4, ACK: 5, BEAT: 6, END: 7, REFUSE: 8, REDIRECT: 9, FILE: 10,
} as const

type Schemas = typeof schemas
/** BATCH carries the blob of BatchBuilder.finish() as it is. */
export type Bodies = { [T in keyof Schemas]: z.infer<Schemas[T]> } & { BATCH: Uint8Array }
export type FrameType = keyof Bodies
export type Frame = { [T in FrameType]: { type: T; term: number; body: Bodies[T] } }[FrameType]

const typeOf = new Map(Object.entries(FRAME_TYPES).map(([name, n]) => [n as number, name as FrameType]))

// Creating a DataView would cost more than the rest of a small frame.
const readUint32 = (bytes: Uint8Array, at: number): number =>
  (bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24) >>> 0

function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < 4; i++) bytes[at + i] = value >>> 8 * i
}

/** Fresh bytes: they may be handed to a socket that sends without copying. */
export function encodeFrame<T extends FrameType>(type: T, term: number, body: Bodies[T]): Uint8Array {
  const payload = type === 'BATCH' ? body as Uint8Array : pack(body)
  const size = HEAD_BYTES + payload.length + CRC_BYTES
  if (size > FRAME_BYTES_MAX) {
    throw new RankzeroError('PROTOCOL', `a ${type} frame of ${size} bytes exceeds ${FRAME_BYTES_MAX}`,
      'send fewer records or instances per frame')
  }
  const bytes = new Uint8Array(size)
  bytes[0] = PROTOCOL_VERSION
  bytes[1] = FRAME_TYPES[type]
  writeUint32(bytes, 4, term)
  bytes.set(payload, HEAD_BYTES)
  writeUint32(bytes, size - CRC_BYTES, crc32(bytes, 0, 0, size - CRC_BYTES))
  return bytes
}

/**
 * Throws DAMAGED for bytes that are no whole frame, PROTOCOL for a whole frame of another version or
 * against the rules. The body of a BATCH is a view into `bytes`; its own crc is checked by peekBatch and
 * decodeBatch.
 */
export function decodeFrame(bytes: Uint8Array): Frame {
  if (bytes.length < HEAD_BYTES + CRC_BYTES || bytes.length > FRAME_BYTES_MAX) {
    throw damaged('a frame', `its size is ${bytes.length} bytes`)
  }
  const end = bytes.length - CRC_BYTES
  if (readUint32(bytes, end) !== crc32(bytes, 0, 0, end)) {
    throw damaged('a frame', 'CRC mismatch')
  }
  const version = bytes[0]!
  if (version !== PROTOCOL_VERSION) throw new MixedReleases(version)
  const code = bytes[1]!
  const type = typeOf.get(code)
  const reserved = bytes[2]! + 256 * bytes[3]!
  if (type === undefined || reserved !== 0) {
    throw new RankzeroError('PROTOCOL', `frame type ${code} (reserved ${reserved}) is unknown`, SAME_VERSION)
  }
  const term = readUint32(bytes, 4)
  const body = bytes.subarray(HEAD_BYTES, end)
  if (type === 'BATCH') return { type, term, body }
  return { type, term, body: checkedBody(type, body) } as Frame
}

function checkedBody(type: keyof Schemas, body: Uint8Array): unknown {
  const parsed = schemas[type].safeParse(unpack(body))
  if (parsed.success) return parsed.data
  const issue = parsed.error.issues[0]
  const field = [type, ...issue?.path ?? []].map(String).join('.')
  throw new RankzeroError('PROTOCOL', `${field}: ${issue?.message ?? 'not valid'}`, SAME_VERSION)
}
