/** Retention in a bucket, also while others push and when it is killed. */
import { rmSync } from 'node:fs'
import { expect, test } from 'vitest'
import { openRemote } from '../../lib/artifact/remote/store.ts'
import { Lab, URI } from './s3-lab.ts'

const LAST = ['--keep', '*: last 1']

/** A bucket with net:1 and net:2. */
async function filled() {
  const lab = await new Lab().start()
  const [machine, other] = [lab.machine(), lab.machine()]
  const old = machine.folder(1000, 1000)
  const files = [machine.commit(old), machine.commit(machine.folder(1000))]
  await machine.remote.push()
  return { lab, machine, other, old, files }
}

test('a version goes at once and its blobs after the grace time, and a push leaves it out', async () => {
  const { lab, machine, other, files } = await filled()
  expect(await other.gc(...LAST, '--grace', '0', '--dry-run')).toContain('1 version would go')
  expect(await other.gc(...LAST)).toContain('1 version gone')
  await other.gc(...LAST)
  expect(lab.blobs()).toHaveLength(7)
  expect(await other.gc('--grace', '0.000001')).toContain('4 files freed')
  await machine.remote.push()
  expect(lab.blobs()).toHaveLength(3)
  expect(await other.ok('artifacts', 'audit', '--remote', URI)).toMatch(/remove +net:1 .*last 1/)
  await machine.remote.push(['net:1'])
  expect([await lab.fetched('net:1'), await lab.fetched('net')]).toEqual(files)
})

test('the input of a version stays, also where it has another number in the bucket', async () => {
  const { other } = await filled()
  other.commit(other.folder(9))
  other.commit(other.folder(9))
  other.commit(other.folder(9), { name: 'tuned', used: ['net:1'] })
  await other.remote.push()
  await other.gc(...LAST)
  expect((await other.remote.list({ name: 'net' })).map(({ version }) => version)).toEqual([3, 4])
})

test.each(['push', 'gc'])('%s is overtaken by the other just before it writes the index', async (slow) => {
  const { lab, machine, other, old } = await filled()
  await machine.gc(...LAST)
  const files = other.commit(old, { name: 'reused' })
  const steps = [() => other.remote.push(), () => machine.gc('--grace', '0')]
  if (slow === 'gc') steps.reverse()
  lab.before = async ({ line }) => /^PUT .*index.json/.test(line) && await steps.pop()?.()
  await steps.shift()!()
  expect(steps).toEqual([])
  expect(await lab.fetched('reused')).toEqual(files)
})

test('after gc is killed while it deletes, a push waits for the end of the lock, and is whole', async () => {
  const { lab, machine, other, old, files } = await filled()
  const gc = machine.start(['artifacts', 'gc', '--remote', URI, ...LAST, '--grace', '0'])
  lab.after = ({ line }) => line.startsWith('DELETE') && gc.child.kill('SIGKILL')
  expect((await gc.ended).signal).toBe('SIGKILL')
  other.commit(old, { name: 'reused' })
  const push = other.start(['artifacts', 'push'])
  await expect.poll(push.stderr).toContain('gc is deleting files')
  // The test does not wait five minutes.
  await openRemote(URI, other.env).update(({ sweep }) => { sweep.until = Date.now() })
  expect((await push.ended).code).toBe(0)
  await machine.gc('--grace', '0')
  expect([await lab.fetched('reused'), await lab.fetched('net')]).toEqual(files)
})

test('nothing is removed while a needed manifest or the index is missing', async () => {
  const { lab, machine } = await filled()
  const gc = () => machine.run(['artifacts', 'gc', '--remote', URI, ...LAST, '--grace', '0'])
  rmSync(lab.blobPath((await machine.remote.find('net')).digest))
  expect((await gc()).stderr).toContain('is missing')
  await lab.bucket.delete('team/index.json')
  expect((await gc()).stderr).toContain('has no index.json')
  expect(lab.blobs()).toHaveLength(6)
})
