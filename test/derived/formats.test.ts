/**
 * Derived files outlive the release that wrote them, so the same ledger must give the same bytes for as long
 * as a section keeps its version. formats.json has a digest of each section, with that version.
 */
import { createHash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { deserialize } from 'node:v8'
import { brotliDecompressSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { filesIn } from '../../lib/derived/files.ts'
import { openDerived } from '../../lib/derived/index.ts'
import { PARTS } from '../../lib/indexer/parts.ts'
import { pyramidPart } from '../../lib/indexer/pyramid.ts'
import type { Entry } from '../../lib/ledger/index.ts'
import { decodeTable } from '../bucket/kit.ts'
import { indexInPasses, ledgerWith } from '../indexer/indexed.ts'

/** `randomRun` with the seeds 1 to 6, stored so that changes to the generator do not matter. */
const LEDGERS = JSON.parse(
  brotliDecompressSync(readFileSync(join(import.meta.dirname, 'formats-ledgers.json.br'))).toString(),
  (key, value: unknown) => (key === 'data' ? Buffer.from(value as string, 'hex') : value),
) as Entry[][]
const GOLDEN = join(import.meta.dirname, 'formats.json')
const small = pyramidPart({ recordsMin: 1, bucketPoints: 4, blockBuckets: 4 })
const parts = PARTS.map((part) => (part.key === small.key ? small : part))

/** Without what differs between runs of the test, or between versions of Node and its zlib. */
async function contentsOf(section: string, path: string, bytes: Uint8Array): Promise<Uint8Array | string> {
  if (path.endsWith('.parquet')) return inspect(await decodeTable(bytes), { maxArrayLength: null })
  if (section === 'snapshots') return bytes.subarray(bytes.indexOf('\n'.charCodeAt(0), 4))
  if (section !== 'streams') return bytes
  return JSON.stringify(deserialize(bytes), (_, value: unknown) =>
    value instanceof Map || value instanceof Set ? [...value] : value,
  )
}

test('a section that changes has a new version', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'rz-formats-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const hashes = new Map(parts.map(({ key }) => [key.name, createHash('sha256')]))
  for (const [i, entries] of LEDGERS.entries()) {
    const ledger = ledgerWith(join(dir, `${i}`), entries)
    await indexInPasses(ledger, 100, { parts })
    const derived = openDerived(ledger)!
    for (const [name, hash] of hashes) {
      const { data } = derived.manifest.sections[name]!
      const varying = ['rows', 'segments', 'superseded'].includes(name)
        ? /^(crc|bytes|offset)$/
        : /^(crc|bytes)$/
      hash.update(JSON.stringify(data, (key, value: unknown) => (varying.test(key) ? 0 : value)))
      for (const file of filesIn(data)) hash.update(await contentsOf(name, file.file, derived.read(file)!))
    }
    ledger.close()
  }
  const now = Object.fromEntries(
    parts.map(({ key: { name, version } }) => [
      `${name} ${version}`,
      hashes.get(name)!.digest('hex').slice(0, 16),
    ]),
  )
  const golden: unknown = JSON.parse(readFileSync(GOLDEN, 'utf8'))
  const remedy = `raise the version of each section that differs, then add its digest to ${GOLDEN}`
  expect(golden, `${remedy}: ${inspect(now)}`).toMatchObject(now)
})
