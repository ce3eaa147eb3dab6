/** What `wait()` of an artifact concludes from a status, in both clients. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { artifactOf } from '../../lib/logger/artifacts.ts'
import { scratch } from '../journal/helpers.ts'
import { python } from '../python/kit.ts'

const BEGUN = 1000
const CALL = { name: 'net', type: 'model', step: 5, call: 0, repeat: 0 }
const ENDED = { state: 'ended' }
const FAILED = { state: 'live', artifacts: { newest: [], pending: [{ ...CALL, error: 'changed' }] } }
const STORED = { state: 'live', artifacts: { newest: [{ ...CALL, version: 2, at: 2000 }] }, updatedAt: 2000 }

it.each([
  ['outlasts the end of the job that it resumes', { ...ENDED, updatedAt: BEGUN - 1 }, 'net:2'],
  ['outlasts a failure in that job', { ...FAILED, updatedAt: BEGUN - 1 }, 'net:2'],
  ['stops at the end of its own job', { ...ENDED, updatedAt: BEGUN + 1 }, null],
  ['stops at its own failure', { ...FAILED, updatedAt: BEGUN + 1 }, null],
])('%s', async (_, first, expected) => {
  // Each look finds the next status.
  const dirs = [first, STORED].map((status) => {
    const dir = scratch()
    writeFileSync(join(dir, 'status.json'), JSON.stringify(status))
    return dir
  })
  const inPython = python(`import json
from rankzero._logger.versions import Artifact
print(json.dumps(Artifact(iter(${JSON.stringify(dirs)}).__next__, "net", 5, 0, ${BEGUN}).wait()))`)
  const inNode = await artifactOf(
    CALL,
    () => dirs.shift() ?? null,
    BEGUN,
    () => {},
  ).wait()
  expect([JSON.parse(inPython), inNode]).toEqual([expected, expected])
})
