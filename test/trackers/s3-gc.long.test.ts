/** Retention in a bucket, also while others push and when it is killed. */
import { rmSync, writeFileSync } from 'node:fs'
import { beforeAll, expect, test } from 'vitest'
import { openRemote } from '../../lib/artifact/remote/store.ts'
import { Lab, URI } from './s3-lab.ts'
import { installVersity } from './s3-server.ts'

beforeAll(installVersity)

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
  expect(await other.gc(...LAST, '--grace', '0', '--dry-run')).toContain('1 version would be removed')
  expect(await other.gc(...LAST)).toContain('1 version removed')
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
  expect((await gc()).stderr).toContain('index.json does not exist')
  expect(lab.blobs()).toHaveLength(6)
})

test('projects keep their own latest, aliases and retention, also in an old index', async () => {
  const lab = await new Lab().start()
  const machine = lab.machine()
  const files = ['a', 'a', 'b'].map((project, i) =>
    machine.commit(machine.folder(100), { project, aliases: i === 0 ? [] : ['best'], metrics: { loss: i } }))
  await machine.remote.push()
  const text = String((await lab.bucket.get('team/index.json', 1e6))!.bytes)
  const old = text.replace(/\\"project\\":\\"\w\\",|\\"metrics\\":\{.*?\},/g, '')
  expect(old).not.toMatch(/project|metrics/)
  await lab.bucket.put('team/index.json', old)
  expect([await lab.fetched('a/net'), await lab.fetched('a/net:best'), await lab.fetched('b/net:best')])
    .toEqual([files[1], files[1], files[2]])
  await expect(machine.remote.find('net')).rejects.toThrow('ambiguous')
  const refused = await machine.run(['artifacts', 'gc', '--remote', URI, '--keep', 'net: best 1 min loss'])
  expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('an earlier release')])
  expect(await machine.gc(...LAST, '--project', 'b')).toContain('0 versions removed')
  expect(await machine.gc(...LAST)).toMatch(/a\/net:1 +removed.*\n.*a\/net:2 +kept/)
})

test('the bucket ranks by validation that was logged after the upload', async () => {
  const machine = (await new Lab().start()).machine()
  const job = machine.job(`
import time
for step in range(3):
    run.artifact("net", b"%d" % step, step=step).wait(60)
while not os.path.exists("uploaded"):
    time.sleep(0.2)
for step, loss in enumerate([0.1, 0.9, 0.5]):
    run.log({"val/loss": loss}, step=step)`)
  await expect.poll(() => machine.remote.list({ name: 'net' })).toHaveLength(3)
  writeFileSync(`${machine.root}/uploaded`, '')
  const { code, stderr } = await job.ended
  expect(code, stderr).toBe(0)
  await machine.gc('--keep', 'net: best 1 min val/loss')
  expect((await machine.remote.list({ name: 'net' })).map(({ step, metrics }) => [step, metrics]))
    .toEqual([[0, { 'val/loss': 0.1 }], [2, { 'val/loss': 0.5 }]])
})
