/** Backend s3 and the commands for a bucket, against a real server. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { keep } from '../../lib/artifact/index.ts'
import { pushAssets } from '../../lib/artifact/remote/assets.ts'
import { openRemote } from '../../lib/artifact/remote/store.ts'
import { Uploader } from '../../lib/artifact/remote/uploader.ts'
import { filesIn, train } from '../artifact/versions.ts'
import { envOf, VENV_PYTHON } from '../python/kit.ts'
import { Lab, URI } from './s3-lab.ts'
import { installVersity, type S3Kind } from './s3-server.ts'
import { sized } from '../setup/tier.ts'

test('versions and assets of two runs arrive, each blob once, and another machine gets them', async () => {
  // MinIO is a download, and the default server a build of several minutes.
  const lab = await new Lab(sized<S3Kind>({ long: 'minio', full: 'versitygw' })).start()
  const [writer, reader] = [lab.machine(), lab.machine()]
  const folder = writer.folder(0, 10, 300_000)
  expect(await writer.ok('doctor', '--backend', 's3')).toContain(URI)
  for (const name of ['net', 'copy']) {
    const { code, stderr } = await writer.job(`assert os.environ["AWS_SECRET_ACCESS_KEY"]
run.log({"loss": 1})
run.asset("${folder}/file-1", name="notes/a.txt", step=3)
run.artifact("${name}", "${folder}", aliases=["best"]).wait(60)`).ended
    expect(code, stderr).toBe(0)
    await writer.ok('sync')
  }
  expect(lab.sentTwice()).toEqual([])
  expect(await writer.ok('audit', 'latest')).toContain('s3: 1 version = 1 delivered')
  expect(await reader.ok('artifacts', 'list', 'net', '--remote', URI)).toMatch(/net:1 +latest, best/)
  expect(await reader.ok('artifacts', 'list', '--remote', URI)).toMatch(/copy +1 +29\d.\d KiB/)
  await reader.ok('artifacts', 'get', 'net:best', '--remote', URI, '--out', 'out')
  expect(filesIn(join(reader.root, 'out'))).toEqual(filesIn(folder))
  expect(existsSync(reader.dir)).toBe(false)
  const run = writer.runs()[0]!
  expect(await lab.fetched(`assets/${run}`))
    .toEqual({ '000001-step3-notes_a.txt': filesIn(folder)['file-1'] })
  await reader.gc('--assets-of', run, '--grace', '0')
  await expect(lab.fetched(`assets/${run}`)).rejects.toThrow('no artifact')
  expect(await lab.fetched('copy')).toEqual(filesIn(folder))
})

// CI runs only the test above, and must not wait for this build.
describe('with the Versity gateway', () => {
  beforeAll(installVersity)

  test('four ranks send each byte once, and a killed rank leaves no half version', async () => {
    const lab = await new Lab().start()
    const machine = lab.machine()
    await train(machine, { ranks: 4, steps: 4, tensors: 10, kib: 256 }, '3:400', '--backend', 's3').ended
    await machine.ok('sync')
    expect((await machine.remote.list({ name: 'ckpt' })).map(({ step }) => step)).toEqual([100, 200, 300])
    expect(lab.sentTwice()).toEqual([])
    // Each later save changes one tensor of each rank.
    expect(lab.uploads.filter(({ bytes }) => bytes >= 256 * 1024)).toHaveLength(40 + 4 + 4)
    expect(await lab.fetched('ckpt')).toEqual(filesIn(join(machine.root, 'ck/300')))
    await expect(machine.remote.push(['ckpt:4'])).rejects.toThrow('is missing the files of rank 3')
  })

  test('stores that push at once keep all versions, and the last move of an alias counts', async () => {
    const lab = await new Lab().start()
    const machines = Array.from({ length: 6 }, () => lab.machine())
    const files = machines.map((one, i) => one.commit(one.folder(99), { aliases: ['best'], at: i }))
    const pushed = await Promise.all(machines.map(({ remote }) => remote.push()))
    const numbers = pushed.map(({ versions }) => versions[0]!.remoteVersion)
    for (const [i, number] of numbers.entries()) expect(await lab.fetched(`net:${number}`)).toEqual(files[i])
    expect([await lab.fetched('net'), await lab.fetched('net:best')]).toEqual([files[5], files[5]])
    await lab.machine().ok('artifacts', 'alias', `net:${numbers[2]}`, 'best', '--remote', URI)
    expect(await machines[5]!.remote.push()).toMatchObject({ ...pushed[5], sent: { bytes: 0 } })
    expect(await lab.fetched('net:best')).toEqual(files[2])
  })

  test('Python pushes an alias that was moved later, and lists, gets and collects', async () => {
    const machine = (await new Lab().start()).machine()
    const files = [1, 2, 3].map(() => machine.commit(machine.folder(9), { aliases: ['production'] }))
    const { stdout, stderr } = await machine.run([VENV_PYTHON, '-c', `import rankzero
local = rankzero.artifacts()
local.push()
local.alias("net:1", "production")
local.tag("net:1", {"seen": "yes"})
bucket = local.remote("${URI}")
print(bucket.push("net:1")["sent"]["bytes"])
bucket.get("net:production", "out")
bucket.gc(["net: last 1"])
print([(one["version"], one["tags"]) for one in bucket.list("net")], len(bucket.audit()))`], envOf(machine))
    expect(stdout, stderr).toBe("0\n[(1, {'seen': 'yes'}), (3, {})] 1\n")
    expect(filesIn(join(machine.root, 'out'))).toEqual(files[0])
  })

  test('many batches of assets, each sent twice, are one version with few manifests', async () => {
    const lab = await new Lab().start()
    const machine = lab.machine()
    const uploader = new Uploader(openRemote(URI, machine.env), machine.dir)
    const content = keep(machine.dir, Buffer.from('image'))
    for (let i = 0; i < 80; i++) await pushAssets(uploader, 'r', [{ path: `${i >> 1}`, rank: 0, ...content }])
    await machine.gc('--grace', '0')
    expect(await machine.remote.list()).toMatchObject([{ name: 'assets/r', files: 40 }])
    expect(Object.keys(await lab.fetched('assets/r'))).toHaveLength(40)
    expect(lab.blobs().length).toBeLessThan(10)
  })
})
