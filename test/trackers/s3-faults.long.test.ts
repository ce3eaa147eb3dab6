/** Uploads to a real S3 server that are killed, refused and damaged. */
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { S3_PART_BYTES } from '../../lib/artifact/limits.ts'
import { openBucket } from '../../lib/s3/index.ts'
import { openUploads } from '../../lib/s3/multipart.ts'
import { filesIn } from '../artifact/versions.ts'
import { kill } from '../scenario/harness.ts'
import { Lab, type Call } from './s3-lab.ts'
import { installVersity } from './s3-server.ts'

beforeAll(installVersity)

const THREE_PARTS = 2 * S3_PART_BYTES + 1
const logging = (folder: string): string => `run.artifact("net", "${folder}").wait(120)`
const matching = (pattern: RegExp) => ({ line }: Call) => pattern.test(line)
const STAGES: Record<string, (call: Call) => boolean> = {
  'the layout': matching(/^PUT .*oci-layout/),
  'a small file': ({ body }) => body.length === 1234,
  'the begin of a large file': matching(/^POST .*uploads/),
  'a part': matching(/partNumber=2/),
  'the joining of the parts': matching(/^POST .*uploadId/),
  'the manifest': ({ body }) => body.includes('"layers"'),
  'the index': matching(/^PUT .*index.json/),
}
const KILLS = Object.keys(STAGES).flatMap((stage) => [['before', stage], ['after', stage]] as const)

test.each(KILLS)('a push that is killed %s %s goes on, and sends nothing twice', async (when, stage) => {
  const lab = await new Lab().start()
  const machine = lab.machine()
  const files = machine.commit(machine.folder(1234, THREE_PARTS))
  const { child, ended } = machine.start(['artifacts', 'push'])
  lab[when] = (call) => STAGES[stage]!(call) && child.kill('SIGKILL')
  expect((await ended).signal).toBe('SIGKILL')
  await expect.poll(() => lab.busy).toBe(0)
  const isPublished = when === 'after' && stage === 'the index'
  if (!isPublished) await expect(lab.fetched('net')).rejects.toThrow('no artifact')
  await machine.remote.push()
  expect(await machine.remote.list()).toHaveLength(1)
  expect(await lab.fetched('net')).toEqual(files)
  expect([lab.sentTwice(), await openUploads(lab.bucket, '')]).toEqual([[], []])
})

test('sync resumes a large file after the whole job and the server were killed', async () => {
  const lab = await new Lab().start()
  const machine = lab.machine()
  const folder = machine.folder(6 * S3_PART_BYTES)
  lab.after = (call) => { if (STAGES['a part']!(call)) for (const pid of machine.processes()) kill(pid) }
  await machine.job(`${logging(folder)}\nimport time; time.sleep(600)`).ended
  await expect.poll(() => lab.busy).toBe(0)
  await lab.server.kill()
  await lab.server.start()
  // The run remembers its bucket.
  const { code, stderr } = await machine.run(['sync'], { RANKZERO_S3_URL: undefined })
  expect(code, stderr).toBe(0)
  expect(await lab.fetched('net')).toEqual(filesIn(folder))
  expect(lab.sentTwice()).toEqual([])
})

test.each([
  [{ AWS_SECRET_ACCESS_KEY: 'wrong-secret-77' }, /SignatureDoesNotMatch.*check AWS_ACCESS_KEY_ID/s],
  [{ AWS_ACCESS_KEY_ID: '' }, /no S3 credentials.*set AWS_ACCESS_KEY_ID/s],
  [{ RANKZERO_S3_URL: 's3://mistyped/team' }, /NoSuchBucket.*create the bucket/s],
  [{ RANKZERO_S3_URL: undefined }, /set RANKZERO_S3_URL/],
])('with %o the run ends, doctor and sync say why, and a correct sync delivers', async (env, message) => {
  const lab = await new Lab().start()
  const machine = lab.machine({ RANKZERO_DEBUG: 'yes' })
  const folder = machine.folder(99)
  const job = await machine.job(`${logging(folder)}\nrun.asset("${folder}/file-0")`, env).ended
  expect(job.code).toBe(0)
  expect(job.stderr).toContain('rankzero sync')
  for (const command of [['doctor', '--backend', 's3'], ['sync']]) {
    const { code, stdout, stderr } = await machine.run(command, env)
    expect((stdout + stderr).replace(/\s+/g, ' ')).toMatch(message)
    if (command[0] === 'sync') expect(code).toBe(4)
  }
  await machine.ok('sync')
  expect(await lab.fetched('net')).toEqual(filesIn(folder))
  expect(await machine.remote.list({ type: 'assets' })).toMatchObject([{ files: 1 }])
  const dir = join(machine.dir, machine.runs()[0]!)
  for (const file of readdirSync(dir, { withFileTypes: true }).filter((one) => one.isFile())) {
    expect(readFileSync(join(dir, file.name), 'latin1')).not.toMatch(/wrong-secret|lab-secret/)
  }
})

test('a server with a full disk shows no version, and sync delivers when it has room', async () => {
  const lab = await new Lab().start(24 << 20)
  const { server } = lab
  const machine = lab.machine()
  const folder = machine.folder(THREE_PARTS)
  await machine.job(logging(folder)).ended
  const { code, stdout, stderr } = await machine.run(['sync'])
  expect(stdout + stderr).toMatch(/free disk space/)
  expect(code).toBe(4)
  await expect(lab.fetched('net')).rejects.toThrow('no artifact')
  execFileSync('mount', ['-o', 'remount,size=90m', server.data])
  await machine.ok('sync')
  expect(await lab.fetched('net')).toEqual(filesIn(folder))
  execFileSync('mount', ['-o', 'remount,size=40m', server.data])
  await expect(machine.remote.get('net', join(server.data, 'out'))).rejects.toMatchObject({ code: 'OUTPUT' })
  expect(readdirSync(server.data).filter((name) => name.startsWith('out'))).toEqual([])
})

test.each([
  'a small file', 'the begin of a large file', 'a part', 'the joining of the parts',
])('two runs that send the same blob meet at %s, and both versions are whole', async (stage) => {
  const lab = await new Lab().start()
  const machines = [lab.machine(), lab.machine()]
  const folder = machines[0]!.folder(1234, THREE_PARTS)
  const waiting: (() => void)[] = []
  lab.before = (call) => STAGES[stage]!(call) && new Promise<void>((go) => {
    if (waiting.push(go) > 1) for (const release of waiting) release()
  })
  const first = machines[0]!.job(logging(folder))
  await expect.poll(() => waiting.length).toBe(1)
  await Promise.all([first.ended, machines[1]!.job(logging(folder)).ended])
  for (const machine of machines) await machine.ok('sync')
  expect([await lab.fetched('net:1'), await lab.fetched('net:2')]).toEqual([filesIn(folder), filesIn(folder)])
  expect(await openUploads(lab.bucket, '')).toEqual([])
})

test('when the first answer to every call breaks off, push and get still finish', async () => {
  const lab = await new Lab().start()
  const machine = lab.machine()
  const files = machine.commit(machine.folder(1234, THREE_PARTS))
  const seen = new Set<string>()
  lab.after = ({ line }) => seen.size < seen.add(line).size
  await machine.remote.push()
  expect(await machine.remote.list()).toHaveLength(1)
  expect(await lab.fetched('net')).toEqual(files)
})

test.each([1234, THREE_PARTS])('damage to %i bytes is found at home, on the way and there', async (size) => {
  const lab = await new Lab().start()
  const machine = lab.machine()
  const digest = machine.commit(machine.folder(size))['file-0']!
  const flip = (bytes: Buffer): Buffer => bytes.fill(bytes[0]! ^ 1, 0, 1)
  const flipFile = (path: string): void => writeFileSync(path, flip(readFileSync(path)))
  flipFile(join(machine.dir, '.assets', digest))
  await expect(machine.remote.push()).rejects.toMatchObject({ code: 'DAMAGED' })
  flipFile(join(machine.dir, '.assets', digest))
  lab.before = ({ line, body }) => line.startsWith('PUT') && line.includes(digest) && flip(body)
  await expect(machine.remote.push()).rejects.toMatchObject({ status: 400 })
  lab.before = () => false
  await machine.remote.push()
  flipFile(lab.blobPath(digest))
  const out = join(machine.root, 'out')
  await expect(machine.remote.get('net', out)).rejects.toMatchObject({ code: 'DAMAGED' })
  expect(existsSync(out)).toBe(false)
  expect((await machine.remote.push()).sent.contents).toBe(1)
  expect((await machine.remote.push()).sent.contents).toBe(0)
  await machine.remote.get('net', out)
  expect(Object.values(filesIn(out))).toContain(digest)
})

test('a lost answer to a write, a replaced object during a download, and SlowDown', async () => {
  const lab = await new Lab().start()
  const bucket = openBucket('models', lab.machine().env)
  let isFirst = true
  lab.after = () => isFirst && !(isFirst = false)
  expect(await bucket.write('a', 'old '.repeat(500), null)).toEqual({ is: 'unknown' })
  expect(await bucket.write('a', 'other', null)).toEqual({ is: 'refused' })
  isFirst = true
  lab.before = async ({ headers }) => {
    if (headers.range !== undefined) await lab.bucket.put('a', 'new '.repeat(500))
  }
  expect(String((await bucket.get('a', 2000))?.bytes)).toBe('new '.repeat(500))
  let refusals = 4
  lab.answer = () => refusals-- > 0 ? 503 : null
  expect(await bucket.head('a')).toMatchObject({ size: 2000 })
  bucket.close()
})
