/**
 * Relay, a message of the topic as what a head is told. Pure. Others may write into the same topic, and a
 * later version of us: what is not ours, or not whole, is an error that says so.
 */
import { MESSAGE_VERSION, type About } from '../backend/kafka/core-message.ts'
import { RankzeroError } from '../base/errors.ts'
import type { Origin } from '../record/index.ts'
import { decisionSchema, layoutsSchema, originSchema, peekBatch, schemas } from '../wire/index.ts'
import type { HelloInstance, Told } from './core-window.ts'

export interface Incoming {
  about: About
  /** Null: the run is over. */
  item: Told | null
}

const text = new TextDecoder()

/** Run ids become names of directories. */
const RUN = /^[\w-][\w.-]{0,127}$/

/** @throws Error saying what is wrong with it. */
export function readMessage(header: string, value: Uint8Array): Incoming {
  const about = JSON.parse(header) as About
  const { v, is, run, part, parts, time, session } = about
  if (v !== MESSAGE_VERSION) {
    throw new RankzeroError('PROTOCOL',
      `the message has version ${v}, but this relay supports version ${MESSAGE_VERSION}`,
      'install a newer rankzero')
  }
  if (typeof run !== 'string' || !RUN.test(run)) throw new Error('invalid run ID')
  if (!Number.isInteger(part) || !Number.isInteger(parts) || part < 0 || part >= parts) {
    throw new Error(`invalid part ${part} of ${parts}`)
  }
  if (!Number.isFinite(time)) throw new Error('missing timestamp')
  for (const said of [session.project, session.name, session.key]) {
    if (said !== null && typeof said !== 'string') throw new Error('invalid project, name or run key')
  }
  if (is === 'over') return { about, item: null }
  return { about, item: itemOf(about, ownOrigin(about), value, header.length + value.length) }
}

/** As it is served here: what led to the first head, and its job, leads nowhere from here. */
function ownOrigin(about: About): Origin {
  const origin = { ...originSchema.parse(about.origin), run: servedAs(about) }
  for (const name of ['head', 'candidates', 'pod', 'launch'] as const) delete origin[name]
  return origin
}

/** Parts of one run have directories of their own. */
export const servedAs = ({ run, part, parts }: Pick<About, 'run' | 'part' | 'parts'>): string =>
  parts === 1 ? run : `${run}-part-${part + 1}-of-${parts}`

/** `bytes`: what it takes while it waits. */
function itemOf(
  { is, time, layouts: before }: About, origin: Origin, value: Uint8Array, bytes: number,
): Told {
  const { instance } = origin
  const hello = (first: number): HelloInstance => ({ origin, first, next: first, logged: 0, ledger: null })
  if (is === 'batch') {
    const { instance: of, firstSeq: first, lastSeq: last } = peekBatch(value)
    if (of !== instance) throw new Error(`the batch belongs to ${of}`)
    const known = { ...hello(first), layouts: layoutsSchema.parse(before ?? []) }
    return { is, instance, time, hello: known, bytes, first, last, data: value }
  }
  const body = JSON.parse(text.decode(value)) as Record<string, unknown>
  if (is === 'joined') {
    const { first, ledger, offset, blur, layouts, rank, launches } = body
    const [told] = schemas.HELLO.shape.instances.parse([{
      ...hello(Number(first)), ledger, offset, blur, layouts: layoutsSchema.parse(layouts), rank,
      legacy: launches !== true,
    }])
    return { is, instance, time, hello: told!, bytes }
  }
  if (is === 'decision') {
    return { is, instance, time, hello: hello(1), bytes, body: decisionSchema.parse(body) }
  }
  if (is === 'skip') {
    const skip = schemas.SKIP.parse({ ...body, instance })
    const { from: first, to: last } = skip
    return { is, instance, time, hello: hello(first), bytes, first, last, body: skip }
  }
  if (is !== 'ended') throw new Error(`unknown message type '${is as string}'`)
  const end = schemas.END.parse({ ...body, instance })
  return { is, instance, time, hello: hello(end.seq + 1), bytes, last: end.seq, body: end }
}
