/** Servers that differ from Amazon S3: real MinIO, and a proxy that simulates Ceph and GCS. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { S3_PART_BYTES, S3_UPLOAD_KEEP_MS } from '../../lib/artifact/limits.ts'
import { collectRemote } from '../../lib/artifact/remote/gc.ts'
import { openRemote } from '../../lib/artifact/remote/store.ts'
import { collectMedia } from '../../lib/bucket/media-gc.ts'
import { RunStore } from '../../lib/bucket/store.ts'
import { HttpClient } from '../../lib/http/index.ts'
import { CredentialCache } from '../../lib/s3/credentials.ts'
import { openUploads } from '../../lib/s3/multipart.ts'
import { filesIn } from '../artifact/versions.ts'
import { AwsStandIn } from '../s3/aws-stand-in.ts'
import { Lab, URI, type Call } from './s3-lab.ts'
import { condaProgram, installVersity } from './s3-server.ts'

beforeAll(installVersity)

const DOCTOR = ['doctor', '--backend', 's3']
const ROLE = 'arn:aws:iam::123456789012:role/trainer'

const isQuoted = ({ headers }: Call): boolean => headers['if-match']?.startsWith('"') === true
const flat = ({ stdout, stderr }: { stdout: string; stderr: string }): string =>
  (stdout + stderr).replace(/\s+/g, ' ')

test('a server that matches only unquoted ETags takes pushes at once, aliases and gc', async () => {
  const lab = await new Lab().start()
  lab.answer = (call) => (isQuoted(call) ? 412 : null)
  const machines = [lab.machine(), lab.machine(), lab.machine()]
  await machines[0]!.ok(...DOCTOR)
  for (const machine of machines) machine.commit(machine.folder(99))
  await Promise.all(machines.map((machine) => machine.remote.push()))
  expect(await machines[0]!.remote.list()).toHaveLength(3)
  await machines[0]!.ok('artifacts', 'alias', 'net:1', 'best', '--remote', URI)
  await machines[0]!.gc('--keep', 'net: last 1')
  expect(await machines[0]!.remote.list({ name: 'net' })).toContainEqual(
    expect.objectContaining({ version: 1, aliases: ['best'] }),
  )
})

test.each([
  ['refuses', 412],
  ['ignores', 200],
])('a server that refuses quoted ETags and %s unquoted ones is rejected', async (_, status) => {
  const lab = await new Lab().start()
  lab.answer = (call) => (isQuoted(call) ? 412 : call.headers['if-match'] ? status : null)
  const machine = lab.machine()
  expect(flat(await machine.run(DOCTOR))).toContain('does not compare If-Match')
  machine.commit(machine.folder(99))
  await machine.remote.push()
  machine.commit(machine.folder(99))
  await expect(machine.remote.push()).rejects.toThrow('does not compare If-Match')
})

test.each([200, 400])('GCS, answering conditions with %i, is refused with its reason', async (status) => {
  const lab = await new Lab().start()
  lab.headers = { 'x-guploader-uploadid': 'id' }
  lab.answer = ({ line }) => (line.startsWith('PUT') ? status : null)
  const machine = lab.machine()
  const reason = /Google Cloud Storage, whose conditional writes use generation numbers/
  expect(flat(await machine.run(DOCTOR))).toMatch(reason)
  machine.commit(machine.folder(99))
  await expect(machine.remote.push()).rejects.toThrow(reason)
})

test.each([
  ['GCS', {}, /generation numbers/],
  ['no credentials', { AWS_ACCESS_KEY_ID: '' }, /no S3 credentials/],
])('a run reports %s when it starts, before it has a file to upload', async (_, env, reason) => {
  const lab = await new Lab().start()
  lab.headers = { 'x-guploader-uploadid': 'id' }
  lab.answer = () => 200
  const machine = lab.machine(env)
  const job = machine.job('import time\nwhile not os.path.exists("seen"): time.sleep(0.1)')
  let stderr = ''
  job.child.stderr!.on('data', (text) => {
    stderr += String(text)
  })
  await expect.poll(() => stderr).toMatch(reason)
  writeFileSync(join(machine.root, 'seen'), '')
  expect((await job.ended).code).toBe(0)
})

test('gc aborts old uploads on MinIO, and only those of its prefix', async () => {
  const lab = await new Lab('minio').start()
  const machine = lab.machine()
  await machine.ok(...DOCTOR)
  machine.commit(machine.folder(99))
  await machine.remote.push()
  const keys = ['other', 'team'].map((prefix) => `${prefix}/blobs/sha256/${'0'.repeat(64)}`)
  for (const key of keys) await lab.bucket.call({ method: 'POST', key, query: { uploads: '' } })
  expect(await openUploads(lab.bucket, 'team/')).toEqual([])
  const store = openRemote(URI, machine.env)
  onTestFinished(() => store.bucket.close())
  const openAfterGc = async (laterMs: number): Promise<number[]> => {
    vi.spyOn(store, 'now').mockReturnValue(Date.now() + laterMs)
    await collectRemote(store, { rules: [], graceMs: 0, assetsOf: [], who: 'me', isDry: false })
    return Promise.all(keys.map(async (key) => (await openUploads(lab.bucket, key)).length))
  }
  expect(await openAfterGc(0)).toEqual([1, 1])
  expect(await openAfterGc(S3_UPLOAD_KEEP_MS + 60_000)).toEqual([1, 0])
})

test('gc aborts old uploads of media, except in a dry run', async () => {
  const lab = await new Lab('minio').start()
  const { root, env } = lab.machine()
  const key = `team/.media/blobs/sha256/${'0'.repeat(64)}`
  await lab.bucket.call({ method: 'POST', key, query: { uploads: '' } })
  const store = new RunStore(join(root, encodeURIComponent(URI)), env)
  onTestFinished(() => store.close())
  const openAfterGc = async (laterMs: number, isDry: boolean): Promise<number> => {
    vi.spyOn(store, 'now').mockReturnValue(Date.now() + laterMs)
    await collectMedia(store, { runs: [], logged: () => new Map(), graceMs: 0, isDry })
    return (await openUploads(lab.bucket, key)).length
  }
  expect(await openAfterGc(0, false)).toBe(1)
  expect(await openAfterGc(2 * S3_UPLOAD_KEEP_MS, true)).toBe(1)
  expect(await openAfterGc(2 * S3_UPLOAD_KEEP_MS, false)).toBe(0)
})

test.each([
  ['parts', /partNumber/],
  ['all multipart calls', /upload/],
])('a large file arrives, and resumes, if checksums in %s get 501', async (_, refused) => {
  const lab = await new Lab('minio').start()
  let isInterrupted = true
  lab.answer = ({ line, headers, body }) => {
    const hasChecksum = Object.keys(headers).join().includes('checksum') || body.includes('<Checksum')
    if (refused.test(line) && hasChecksum) return 501
    return isInterrupted && line.includes('partNumber=2') ? 403 : null
  }
  const machine = lab.machine()
  const files = machine.commit(machine.folder(S3_PART_BYTES + 1))
  await expect(machine.remote.push()).rejects.toThrow('HTTP 403')
  isInterrupted = false
  await machine.remote.push()
  expect(await lab.fetched('net')).toEqual(files)
  expect([lab.sentTwice(), await openUploads(lab.bucket, '')]).toEqual([[], []])
})

test('jobs upload to MinIO with an assumed role and with a web identity, and print no warning', async () => {
  const lab = await new Lab('minio').start()
  const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret } = lab.server.env
  const config = join(lab.root.root, 'aws-config')
  writeFileSync(
    config,
    `[default]\nrole_arn = ${ROLE}\nsource_profile = user\n` +
      `[profile user]\naws_access_key_id = ${id}\naws_secret_access_key = ${secret}\n`,
  )
  const noKeys = { AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '', RANKZERO_DEBUG: 'yes' }
  const assuming = lab.machine({ ...noKeys, AWS_CONFIG_FILE: config, AWS_ENDPOINT_URL_STS: lab.server.url })

  // MinIO has no identity provider here, so the stand-in hands out keys that MinIO's STS has issued.
  vi.stubEnv('AWS_ENDPOINT_URL_STS', lab.server.url)
  const sts = new HttpClient({ server: lab.server.url, env: assuming.env })
  onTestFinished(() => {
    sts.close()
    vi.unstubAllEnvs()
  })
  const keys = await new CredentialCache(assuming.env, () => sts).get()
  const aws = await new AwsStandIn().start()
  aws.issue = () => ({
    AccessKeyId: keys.accessKeyId,
    SecretAccessKey: keys.secretAccessKey,
    SessionToken: keys.sessionToken!,
  })
  const pod = lab.machine({
    ...noKeys,
    AWS_ROLE_ARN: ROLE,
    AWS_WEB_IDENTITY_TOKEN_FILE: 'token',
    AWS_ENDPOINT_URL_STS: aws.url,
  })
  writeFileSync(join(pod.root, 'token'), 'projected')

  for (const [name, machine] of Object.entries({ assuming, pod })) {
    const folder = machine.folder(99, S3_PART_BYTES + 1)
    const job = await machine.job(`run.artifact("${name}", "${folder}").wait(60)`).ended
    expect(job.code, job.stderr).toBe(0)
    expect(job.stderr + flat(await machine.run(DOCTOR))).not.toMatch(/SDK|s3: /)
    await machine.ok('sync')
    expect(await lab.fetched(name)).toEqual(filesIn(folder))
  }
  expect(new Set(aws.asked)).toEqual(new Set(['AssumeRoleWithWebIdentity projected']))
})

test('skopeo copies versions with any name, from a local store and from a bucket', async () => {
  const skopeo = condaProgram('skopeo', '1.22.0', 'skopeo')
  const lab = await new Lab().start()
  const machine = lab.machine()
  const [digest] = Object.values(
    machine.commit(machine.folder(99), { name: 'epoch=3', aliases: ['best val'] }),
  )
  machine.commit(machine.folder(99), { name: '_模型/a__b' })
  await machine.remote.push()
  for (const [i, layout] of [join(machine.dir, '.assets'), join(lab.server.data, 'models/team')].entries()) {
    const index = readFileSync(join(layout, 'index.json'), 'utf8')
    const names = [...index.matchAll(/ref\.name":"([^"]+)/g)].map(([, name]) => name!)
    expect(names).toHaveLength(3)
    expect(names).toContain('epoch-3@f38fc544:1')
    for (const name of names) {
      const out = join(machine.root, `copy-${i}-${names.indexOf(name)}`)
      execFileSync(skopeo, ['--insecure-policy', 'copy', `oci:${layout}:${name}`, `dir:${out}`])
      expect(existsSync(join(out, digest!))).toBe(name.startsWith('epoch'))
    }
  }
})
