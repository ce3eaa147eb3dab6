/** Two servers have a bucket of the same name, and so share a local directory. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { makeStore, storeOf } from '../../lib/artifact/index.ts'
import { REGISTRY_FILE } from '../../lib/artifact/registry-file.ts'
import { switchServer } from '../../lib/bucket/server.ts'
import { tryLock } from '../../lib/ledger/index.ts'
import { fencePath } from '../../lib/lock/meeting.ts'
import { writeRun } from '../reader/ended-runs.ts'
import { RUN, startedRun } from './memory-machine.ts'

/** Only a name: no request is made. */
const OTHER = { AWS_ENDPOINT_URL: 'http://other.invalid' }

async function machine(kind = 'writer'): Promise<{ dir: string; parent: string }> {
  const { first, second } = await startedRun()
  first.stop()
  await second.store.checkServer()
  await second.refresh()
  const { dir, store } = kind === 'writer' ? first : second
  return { dir, parent: store.parent }
}

it.each(['writer', 'reader'])(
  'a %s sets its stored runs aside while it uses another server',
  async (kind) => {
    const { dir, parent } = await machine(kind)
    const neverUploaded = writeRun(parent, 1, [])
    await switchServer(parent, OTHER, async () => [])
    expect([dir, neverUploaded].map(existsSync)).toEqual([false, true])
    await switchServer(parent, {}, async () => [RUN])
    expect([dir, neverUploaded].map(existsSync)).toEqual([true, true])
  },
)

it.each([false, true])('the registry follows the runs, but overwrites no other (%s)', async (hasOther) => {
  const { parent } = await machine()
  const path = join(storeOf(parent), REGISTRY_FILE)
  makeStore(parent)
  writeFileSync(path, 'first')
  await switchServer(parent, OTHER, async () => [])
  expect(existsSync(path)).toBe(false)
  if (hasOther) writeFileSync(path, 'other')
  await switchServer(parent, {}, async () => [RUN])
  expect(readFileSync(path, 'utf8')).toBe(hasOther ? 'other' : 'first')
})

it('another address of the same server moves nothing, and is checked only once', async () => {
  const { dir, parent } = await machine()
  await switchServer(parent, OTHER, async () => [RUN])
  await switchServer(parent, OTHER, () => Promise.reject(new Error('listed again')))
  expect(existsSync(dir)).toBe(true)
})

it('nothing moves during an outage, or while a run is live', async () => {
  const { dir, parent } = await machine()
  await expect(switchServer(parent, OTHER, () => Promise.reject(new Error('outage')))).rejects.toThrow(
    'outage',
  )
  const lock = tryLock(fencePath(dir))
  onTestFinished(() => lock?.release())
  await expect(switchServer(parent, OTHER, async () => [])).rejects.toMatchObject({ code: 'NOT_WRITABLE' })
  expect(existsSync(dir)).toBe(true)
})
