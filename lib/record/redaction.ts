/**
 * Applies `withoutSecrets` to rankzero's own documents: records, run statuses and saved reports. Pure.
 *
 * Only fields that hold user data are redacted. Metric names, artifact names, paths and experiment keys are
 * identifiers that other records refer to, so they stay as they are.
 */
import { fieldsOf } from './comet-labels.ts'
import { Kind } from './index.ts'
import type { ParamStatus } from './run-status.ts'
import { HIDDEN } from './secret-names.ts'
import { sourceWithoutSecrets, withoutSecrets } from './secrets.ts'

const USER_FIELDS: ReadonlySet<string> = new Set([
  'alert', 'command', 'config', 'error', 'group', 'launch', 'line', 'metadata', 'notes', 'open', 'others',
  'params', 'printed', 'reason', 'remote', 'summary', 'tags', 'text', 'unlisted', 'unlogged', 'variables',
])

/** A reference that is listed by its URI; without a user or a query it has no place for a credential. */
const PLAIN_REFERENCE = /^(?:file:|s3:\/\/[^/@]*(?:\/|$))[^?]*$/

function paramWithoutSecrets(param: ParamStatus, known: readonly string[]): ParamStatus {
  const { key, value, reduce, divergence } = param
  const others = divergence?.map((one) => ({ ...one, value: withoutSecrets(one.value, known, key) }))
  const how = reduce && { reduce }
  return { key, value: withoutSecrets(value, known, key), ...how, ...others && { divergence: others } }
}

/** An asset without a name of its own is named after the end of its URI, query and all. */
function assetName(name: string, uri: string, known: readonly string[]): string {
  const login = /^[^/]*\/\/([^/]*)@/.exec(uri)?.[1]
  return withoutSecrets(login === undefined ? name : name.replace(`${login}@`, `${HIDDEN}@`), known)
}

function redactField(name: string, value: unknown, known: readonly string[]): unknown {
  if (Array.isArray(value) && ['params', 'others', 'summary'].includes(name)) {
    return value.map((param: ParamStatus) => paramWithoutSecrets(param, known))
  }
  if (name === 'cometCode') {
    const { name: path, source } = fieldsOf(value)
    return { name: path, source: typeof source === 'string' ? sourceWithoutSecrets(source, known) : null }
  }
  if (USER_FIELDS.has(name)) return withoutSecrets(value, known)
  if (typeof value === 'string') {
    const isUrl = value.includes('://') && !PLAIN_REFERENCE.test(value)
    return isUrl || name === 'value' ? withoutSecrets(value, known) : value
  }
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((item: unknown) => redactField('', item, known))
  const fields = Object.entries(value).map(([key, field]) => [key, redactField(key, field, known)])
  const result = Object.fromEntries(fields) as Record<string, unknown>
  const { name: own, uri, call } = value as Record<string, unknown>
  // Only versions of artifacts have `call`; their names are identifiers.
  const isAsset = typeof own === 'string' && typeof uri === 'string' && call === undefined
  if (isAsset && result['uri'] !== uri) result['name'] = assetName(own, uri, known)
  return result
}

/**
 * A copy of a JSON document with its user data redacted.
 *
 * @param document A record's body, a run status, or anything made of those.
 * @param known Credentials to replace wherever they appear.
 */
export const redactDocument = <T>(document: T, known: readonly string[] = []): T =>
  redactField('', document, known) as T

/** The kinds of record that hold user data. */
const REDACTED_KINDS: ReadonlySet<Kind> = new Set([
  Kind.open, Kind.params, Kind.text, Kind.event, Kind.end, Kind.asset, Kind.facts, Kind.artifact,
])

const decoder = new TextDecoder()
const encoder = new TextEncoder()

/** The body of a record, redacted. A body without secrets is returned as it is, byte for byte. */
export function redactRecord(kind: Kind, body: Uint8Array, known: readonly string[]): Uint8Array {
  if (!REDACTED_KINDS.has(kind)) return body
  const text = decoder.decode(body)
  try {
    const original = JSON.parse(text) as Record<string, unknown>
    const redacted = redactDocument(original, known)
    // The name of a run is a label, unlike that of an artifact.
    if (kind === Kind.open || kind === Kind.facts) redacted['name'] = withoutSecrets(original['name'], known)
    const json = JSON.stringify(redacted)
    return json === text || json === JSON.stringify(original) ? body : encoder.encode(json)
  } catch {
    // No client writes such a body, but it must neither stop the agent nor carry a secret past it.
    const redacted = withoutSecrets(text, known)
    return redacted === text ? body : encoder.encode(redacted)
  }
}
