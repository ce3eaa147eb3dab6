/** A run that was copied to a bucket shows the version numbers of that bucket. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { digestReference } from '../../lib/artifact/core-names.ts'
import { cachePath } from '../../lib/ledger/bucket-head.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { sourceOfRun } from '../../lib/ledger/source.ts'
import { withBucketNumbers } from '../../lib/reader/version-numbers.ts'
import { Kind } from '../../lib/record/index.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { scratch } from '../journal/helpers.ts'
import { newDesk, Trainer } from '../state/resume-desk.ts'
import { idOf } from './ended-runs.ts'

const BUCKET = 's3%3A%2F%2Fbucket'
const digestOf = (digit: number): string => String(digit).repeat(64)

/** `net:1` was logged again on another machine. The bucket lacks the last one. */
const VERSIONS = [
  { name: 'net', version: 1, at: 1, digest: digestOf(1) },
  { name: 'net', version: 2, at: 1, digest: digestOf(2) },
  { name: 'ema', version: 1, at: 1, digest: digestOf(3) },
  { name: 'net', version: 1, at: 2, digest: digestOf(4) },
  { name: 'net', version: 3, at: 3, digest: digestOf(5) },
]
const IN_BUCKET = Object.fromEntries(
  VERSIONS.slice(0, -1).map(({ name, digest }, i) => [digestReference(name, digest), `${name}:${11 + i}`]),
)

afterEach(() => void vi.restoreAllMocks())

it.each([
  [BUCKET, undefined, [11, 12, 13, 14, 3], 'net:12'],
  [BUCKET, 's3://other', [11, 12, 13, 14, 3], 'net:12'],
  [BUCKET, 's3://bucket', [1, 2, 1, 1, 3], 'net:2'],
  ['runs', undefined, [1, 2, 1, 1, 3], 'net:2'],
])('a run in %s, numbered by %s, has the versions %j', (parent, numberedBy, numbers, input) => {
  const dir = join(scratch(), parent, idOf(0))
  mkdirSync(cachePath(dir), { recursive: true })
  const user = new Trainer(0, 1, 1).say(Kind.artifact, { use: 'net', version: 'net:2', digest: digestOf(2) })
  const ledger = openLedger(ledgerPath(dir))
  ledger.append(newDesk().join(user).take(user).ledger.list)
  ledger.append(VERSIONS.map((body) => ({ type: 'note', kind: 'version', at: body.at, body })))
  ledger.close()
  vi.spyOn(sourceOfRun(dir), 'download').mockReturnValue(IN_BUCKET)
  const status = { artifacts: { newest: VERSIONS, used: ['net:2', 'file:///data'], numberedBy } }
  const { artifacts } = withBucketNumbers(dir, status as unknown as RunStatus)
  expect(artifacts?.newest.map(({ version }) => version)).toEqual(numbers)
  expect(artifacts?.used).toEqual([input, 'file:///data'])
})
