/**
 * Entries of a ledger as messages of a topic, and back. Pure. docs/contributing/protocol.md has the format.
 *
 * A message explains itself: whoever reads from any place on knows run and instance. Its value is the batch
 * as it is in the ledger, or the JSON of what else there is; its header `rankzero` is the JSON of About.
 */
import type { Origin } from '../../record/index.ts'
import type { Layout } from '../../wire/index.ts'
import type { SessionFacts, StreamEntry } from '../port.ts'

export const HEADER = 'rankzero'
export const MESSAGE_VERSION = 1

export interface About {
  v: number
  /** `over`: the run has ended, and its value says how. */
  is: StreamEntry['is'] | 'over'
  run: string
  part: number
  parts: number
  /** By the clock of the head that sent it, ms since the epoch. */
  time: number
  session: SessionFacts
  /** Null: of the whole run. */
  origin: Origin | null
  /** Of a batch: what was defined before it. */
  layouts?: readonly Layout[]
}

export interface Message {
  part: number
  /** `<run>/<instance>/<first seq>`, or a word in place of the seq. */
  key: string
  about: string
  value: Uint8Array
}

type Written = Omit<Message, 'value'> & { bytes: number }

const utf8 = new TextEncoder()
const text = new TextDecoder()

/** For the outbox, whose batches are bytes: length of the head, the head as JSON, the value. */
export function encodeEntry(run: string, entry: StreamEntry): Uint8Array {
  const { is, part, parts, time, session, origin } = entry
  const layouts = entry.is === 'batch' && entry.layouts.length > 0 ? { layouts: entry.layouts } : {}
  const about: About = { v: MESSAGE_VERSION, is, run, part, parts, time, session, origin, ...layouts }
  const place = entry.is === 'batch' ? entry.first : entry.is === 'skip' ? entry.body.from : entry.is
  const value = entry.is === 'batch' ? entry.data : utf8.encode(JSON.stringify(entry.body))
  const written: Written = {
    part, key: `${run}/${origin.instance}/${place}`, about: JSON.stringify(about), bytes: value.length,
  }
  const head = utf8.encode(JSON.stringify(written))
  const bytes = new Uint8Array(4 + head.length + value.length)
  new DataView(bytes.buffer).setUint32(0, head.length, true)
  bytes.set(head, 4)
  bytes.set(value, 4 + head.length)
  return bytes
}

export function messagesOf(bytes: Uint8Array): Message[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const messages: Message[] = []
  for (let at = 0; at < bytes.length;) {
    const from = at + 4 + view.getUint32(at, true)
    const { bytes: size, ...rest } = JSON.parse(text.decode(bytes.subarray(at + 4, from))) as Written
    at = from + size
    messages.push({ ...rest, value: bytes.subarray(from, at) })
  }
  return messages
}

export function overMessage(
  run: string, part: number, parts: number, session: SessionFacts, time: number, status: string,
): Message {
  const about: About = { v: MESSAGE_VERSION, is: 'over', run, part, parts, time, session, origin: null }
  const value = utf8.encode(JSON.stringify({ status }))
  return { part, key: `${run}/over`, about: JSON.stringify(about), value }
}
