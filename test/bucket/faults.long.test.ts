/** Outages, wrong servers and damage. None of the first two may count as the third. */
import { spawn, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { envOf, PYTHON } from '../python/kit.ts'
import { Place, until } from '../scenario/harness.ts'
import { printed, range, TRAINER, useServer } from './kit.ts'

const siteOf = useServer()
const ENDLESS = { steps: 1e9, pauseMs: 20 }

describe.concurrent('a bucket', () => {
  it('that is away at the start and at the end delays only the upload', async (context) => {
    const site = siteOf(context)
    const a = await site.machine()
    a.proxy.answer = () => 503
    const job = a.job({ ...ENDLESS, stop: site.stop }, ['--key', 'k', '--exit-timeout', '6'])
    await printed(job, /is unavailable.*Training continues/)
    a.proxy.answer = () => null
    await site.awaitStep(1)
    await context.expect.poll(() => site.keys('.keys/')).toHaveLength(1)
    // Its credentials expire.
    a.proxy.answer = () => 403
    writeFileSync(site.stop, '')
    const { code, stderr } = await job.ended
    expect([code, stderr]).toEqual([0, expect.stringMatching(/to bucket.*rankzero sync \S+ --dir s3:/)])
    await until('the exit of the aggregator', 60_000, () => a.processes().length === 0)
    expect((await a.run(['sync'])).code).toBe(75)
    a.proxy.answer = () => null
    expect(await a.ok('sync')).toMatch(/ended, finished: .* 0 pending, 0 lost/)
    const laptop = await site.reader()
    const { books, status, damages } = await laptop.shown('k')
    expect([await laptop.lossSteps(), status, damages]).toEqual([range(books.logged), 'finished', undefined])
  })

  it('that is away stops a resume and a reader with status 75', async (context) => {
    const site = siteOf(context)
    await (await site.machine()).train({ steps: 5 })
    const [a, b, c, laptop] = await Promise.all([
      site.machine(),
      site.machine(),
      site.machine(),
      site.reader(),
    ])
    a.proxy.answer = b.proxy.answer = () => 503
    c.proxy.answer = () => 403
    const [never, later] = [a.job({ steps: 9 }), b.job({ steps: 9 })]
    await printed(later, 'trying again')
    b.proxy.answer = () => null
    expect((await later.ended).stdout).toContain('last step 4')
    await laptop.ok('status')
    laptop.proxy.answer = ({ line }) => (line.includes('.heads') ? null : 503)
    const refused = await Promise.all([
      never.ended,
      c.job({ steps: 9 }).ended,
      c.job({ steps: 9 }, []).ended,
      c.run(['runs']),
      c.run(['status']),
      laptop.run(['export']),
      laptop.run(['audit']),
      laptop.run(['console']),
    ])
    for (const { code, stdout, stderr } of refused) {
      expect([code, stdout, stderr]).toEqual([
        75,
        '',
        expect.stringMatching(/is unavailable.*\[UNAVAILABLE\]/),
      ])
    }
    laptop.proxy.answer = () => null
    expect([await laptop.lossSteps(), (await site.runs()).length]).toEqual([range(9), 1])
  })

  it('that is away during a rewind delays it', async (context) => {
    const site = siteOf(context)
    const [{ checkpoint }, b] = [site, await site.machine()]
    await (await site.machine()).train({ steps: 30, saveAt: 9, checkpoint })
    let refusals = 0
    b.proxy.answer = ({ line }) =>
      /^GET .*\/(points|derived\/positions)/.test(line) && ++refusals <= 10 ? 503 : null
    const job = b.job({ ...ENDLESS, checkpoint, stop: site.stop })
    await printed(job, 'discarded steps 10 to 29')
    writeFileSync(site.stop, '')
    expect([(await job.ended).stderr.includes('cannot rewind'), refusals > 10]).toEqual([false, true])
    expect((await b.shown()).rewound).toBe(20)
  })

  it('whose server ignores conditions is refused, as are other clouds', async (context) => {
    const site = siteOf(context)
    const a = await site.machine()
    a.proxy.answer = ({ line }) => (line.startsWith('PUT') ? 200 : null)
    for (const flags of [[], undefined]) {
      const { code, stdout, stderr } = await a.job({ steps: 1 }, flags).ended
      expect([code, stdout, stderr]).toEqual([3, '', expect.stringContaining('ignores If-Match')])
    }
    for (const url of ['gs://bucket/runs', 'abfss://runs@account/runs']) {
      const { code, stderr } = await a.job({ steps: 1 }, ['--dir', url]).ended
      expect([code, stderr]).toEqual([2, expect.stringContaining('conditional writes')])
    }
  })

  it.for(['missing', 'corrupt'])(
    'with a %s chunk reports damage, and the rest is read',
    async (how, context) => {
      const site = siteOf(context)
      const a = await site.machine()
      for (const steps of [10, 20, 30]) await a.train({ steps })
      const [run] = await site.runs()
      const [, key = ''] = await site.keys(`${run}/ledger/`)
      const bytes = await site.get(key)
      bytes.writeUInt8(bytes.readUInt8(99) ^ 1, 99)
      await (how === 'missing'
        ? site.bucket.delete(`${site.prefix}/${key}`)
        : site.bucket.put(`${site.prefix}/${key}`, bytes))
      const laptop = await site.reader()
      const { code, stdout, stderr } = await laptop.run(['audit'])
      expect([code !== 0, stdout + stderr]).toEqual([
        true,
        expect.stringContaining('missing or damaged in the bucket'),
      ])
      expect(await laptop.lossSteps()).toEqual(range(30))
    },
  )

  it('on a mount is read, and not written to', async (context) => {
    const [site, place] = [siteOf(context), new Place()]
    const [point, { AWS_ENDPOINT_URL_S3: endpoint, ...keys }] = [join(place.root, 'mount'), site.server.env]
    const remote = `:s3,provider=Minio,env_auth=true,endpoint='${endpoint}':lab/${site.prefix}`
    const env = { PATH: process.env['PATH'], ...keys }
    context.onTestFinished(() => {
      spawnSync('umount', ['-l', point])
      place.dispose()
    })
    expect((await place.run(['run', '--', process.execPath, TRAINER, '{"steps":3}'])).code).toBe(0)
    expect(spawnSync('rclone', ['copy', place.dir, remote], { env }).status).toBe(0)
    mkdirSync(point)
    spawn('rclone', ['mount', '--vfs-cache-mode', 'full', remote, point], {
      env: { ...place.env, ...env, AWS_CA_BUNDLE: undefined },
      stdio: 'ignore',
    })
    await until('the mount', 60_000, () => readFileSync('/proc/self/mounts', 'utf8').includes(point))
    const on = { ...envOf(place), RANKZERO_DIR: point }
    const refused = await place.run(['run', '--', 'echo', 'started'], on)
    expect([refused.code, refused.stdout, refused.stderr]).toEqual([
      3,
      '',
      expect.stringMatching(/rclone[^]*s3:\/\//),
    ])
    const code = 'import rankzero; run = rankzero.init(); run.log({"loss": 1}); run.end(); print(run.dir)'
    const trainers = [
      [PYTHON, '-c', code],
      [process.execPath, TRAINER, '{"steps":1}'],
    ]
    for (const { code: status, stderr } of await Promise.all(trainers.map((argv) => place.run(argv, on)))) {
      expect([status, stderr]).toEqual([0, expect.stringMatching(/bucket mount.*stored in .*s3:\/\//)])
    }
    expect(readdirSync(join(place.root, 'home/rankzero')).filter((name) => /^\d/.test(name))).toHaveLength(2)
    expect((await place.run(['export'], on)).stdout.trim().split('\n')).toHaveLength(3)
  })
})
