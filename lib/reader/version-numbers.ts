/** Runs that earlier releases wrote to a bucket, and runs copied there, have local version numbers. */
import { dirname } from 'node:path'
import { digestReference } from '../artifact/core-names.ts'
import { bucketUrlOf, isBucketRun } from '../base/bucket-dir.ts'
import { cachePath, hasLedger } from '../ledger/bucket-head.ts'
import { openLedger, type Entry } from '../ledger/index.ts'
import { readJson, writeJson } from '../ledger/json-file.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { sourceOfRun } from '../ledger/source.ts'
import { useOf, type CommittedVersion } from '../record/artifact.ts'
import { Kind } from '../record/index.ts'
import type { RunStatus } from '../record/run-status.ts'
import { jsonOf } from '../state/payload.ts'
import { decodeBatch } from '../wire/index.ts'

/** The digest references in a ledger, up to `pos`. A number may have meant several versions. */
interface Scan {
  pos: number
  logged: { id: string; at: number; reference: string }[]
  used: { id: string; reference: string }[]
  /** The bucket's last answer. A number never changes. */
  ids?: Record<string, string>
}

/** The status with the numbers that its versions and inputs have in the bucket. */
export function withBucketNumbers<Status extends RunStatus | null>(dir: string, status: Status): Status {
  const artifacts = status?.artifacts
  if (artifacts === undefined || !isBucketRun(dir) || !hasLedger(dir)) return status
  if (artifacts.numberedBy === bucketUrlOf(dirname(dir))) return status
  const { logged, used, ids = {} } = scan(dir)
  const newest = artifacts.newest.map((one) => {
    const found = logged.findLast(({ id, at }) => id === `${one.name}:${one.version}` && at <= one.at)
    const [, number = one.version] = /^[^@]+:(\d+)$/.exec(ids[found?.reference ?? ''] ?? '') ?? []
    return { ...one, version: Number(number) }
  })
  const inputs = artifacts.used?.flatMap((input) => {
    const found = used.filter(({ id }) => id === input).map(({ reference }) => ids[reference] ?? reference)
    return found.length > 0 ? found : input
  })
  return { ...status, artifacts: { ...artifacts, newest, ...(inputs && { used: [...new Set(inputs)] }) } }
}

function scan(dir: string): Scan {
  const path = cachePath(dir, 'versions.json')
  const found = readJson<Scan>(path) ?? { pos: 0, logged: [], used: [] }
  const ledger = openLedger(ledgerPath(dir), { readonly: true })
  try {
    for (const entry of ledger.entries(found.pos + 1)) note(found, entry)
    const references = [...found.logged, ...found.used].map(({ reference }) => reference)
    if (references.every((one) => (found.ids?.[one] ?? one) !== one)) return found
    found.ids = sourceOfRun(dir).download({ is: 'numbers', parent: dirname(dir), references }) as Scan['ids']
  } finally {
    ledger.close()
    writeJson(path, found)
  }
  return found
}

function note(found: Scan, entry: Entry): void {
  found.pos = entry.pos
  if (entry.type === 'note' && entry.kind === 'version') {
    const { name, version, at, digest = '' } = entry.body as CommittedVersion
    found.logged.push({ id: `${name}:${version}`, at, reference: digestReference(name, digest) })
  }
  for (const { kind, body } of entry.type === 'batch' ? decodeBatch(entry.data).payloads : []) {
    const { version: id, digest } = (kind === Kind.artifact && useOf(jsonOf(body))) || {}
    if (id === undefined || digest === undefined) continue
    const reference = digestReference(id.replace(/[:@].*/, ''), digest)
    if (!found.used.some((one) => one.id === id && one.reference === reference))
      found.used.push({ id, reference })
  }
}
