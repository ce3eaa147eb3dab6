/** Finds the records of a batch that come from calls without a step. Pure. */
import { valueAt } from '../../base/assert.ts'
import { markIn } from '../../record/call-mark.ts'
import { Kind } from '../../record/index.ts'
import { jsonOf } from '../payload.ts'
import type { Batch } from '../types.ts'

type Group = Batch['groups'][number]
type Payload = Batch['payloads'][number]

interface Marked {
  seq: number
  mark: number
  step: number
}

export interface ValuesCall extends Marked {
  type: 'values'
  group: Group
  index: number
}

/** A histogram, confusion matrix or file, or another record that only quotes the current step. */
export interface PayloadCall extends Marked {
  type: 'payload'
  payload: Payload
  /** What it is matched by, which differs from any metric's name. Null if it only quotes the step. */
  name: string | null
  /** Its body with another step and mark. */
  bodyWith: (step: number | null, mark: number) => object
}

/** After it, a process may log its earlier steps again. */
export interface RewindCall {
  type: 'rewind'
  seq: number
}

export type MarkedCall = ValuesCall | PayloadCall | RewindCall

/** Starts the names of payloads. `log()` accepts it too, but no script would pass it. */
const PAYLOAD_PREFIX = '\0'

/** A name as the script passed it. */
export const shownName = (name: string): string =>
  name.startsWith(PAYLOAD_PREFIX) ? name.slice(name.indexOf(' ') + 1) : name

/** In the order of their seqs. */
export function markedCallsOf({ groups, unmatched, payloads }: Batch): MarkedCall[] {
  const calls: MarkedCall[] = []
  for (const group of groups) addRecords(calls, group)
  for (const group of unmatched) addRecords(calls, group)
  for (const payload of payloads) {
    const call =
      payload.kind === Kind.resume ? { type: 'rewind' as const, seq: payload.seq } : callOf(payload)
    if (call !== null) calls.push(call)
  }
  const isSorted = groups.length + unmatched.length + payloads.length === 1
  return isSorted ? calls : calls.sort((a, b) => a.seq - b.seq)
}

function addRecords(calls: MarkedCall[], group: Group): void {
  const { count, marks, seqs, steps } = group
  for (let index = 0; marks !== null && index < count; index++) {
    const mark = valueAt(marks, index)
    if (mark === 0) continue
    calls.push({ type: 'values', seq: valueAt(seqs, index), mark, step: valueAt(steps, index), group, index })
  }
}

const MARKED_KINDS: readonly number[] = [Kind.counts, Kind.asset, Kind.artifact, Kind.facts]
/** The end of `"call"` and of `"currentCall"`. Most facts have neither, and are not worth parsing. */
const MARK_FIELD = 'all":'

function callOf(payload: Payload): PayloadCall | null {
  const { kind, seq, body: bytes } = payload
  if (!MARKED_KINDS.includes(kind)) return null
  if (!Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(MARK_FIELD)) return null
  const { mark, step, ...fields } = fieldsOf(kind, jsonOf(bytes))
  return mark > 0 && typeof step === 'number'
    ? { type: 'payload', seq, mark, step, payload, ...fields }
    : null
}

function fieldsOf(
  kind: Kind,
  body: Record<string, unknown>,
): Pick<PayloadCall, 'mark' | 'name' | 'bodyWith'> & { step: unknown } {
  if (kind === Kind.artifact) {
    const bodyWith: PayloadCall['bodyWith'] = (current, currentCall) => ({ ...body, current, currentCall })
    return { mark: markIn({ call: body['currentCall'] }), step: body['current'], name: null, bodyWith }
  }
  if (kind === Kind.facts) {
    const alert: { step?: unknown } = typeof body['alert'] === 'object' ? { ...body['alert'] } : {}
    const bodyWith: PayloadCall['bodyWith'] = (step, call) => ({ ...body, alert: { ...alert, step }, call })
    return { mark: markIn(body), step: alert.step, name: null, bodyWith }
  }
  const type = kind === Kind.asset ? 'asset' : 'histogram' in body ? 'histogram' : 'confusion'
  const name = `${PAYLOAD_PREFIX}${type} ${String(body['name'])}`
  return { mark: markIn(body), step: body['step'], name, bodyWith: (step, call) => ({ ...body, step, call }) }
}
