/** Files and versions when the bucket is slow, away, emptied or downloaded. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { printed, range, useServer, type Machine } from './kit.ts'

const siteOf = useServer()
const SIZE = 54_321
const MODEL = [
  'run.log({"loss": 1})',
  'os.mkdir("net")',
  `for n in range(8): open("net/%d" % n, "wb").write(os.urandom(${SIZE}))`,
  'run.artifact("net", "net")',
]

/** The files of MODEL arrive one after another. The returned function drops those that have not arrived. */
function slowDown({ proxy }: Machine, ms: number): () => void {
  let [turn, isCut] = [Promise.resolve(), false]
  proxy.before = ({ body }) => body.length === SIZE && (turn = turn.then(() => sleep(ms))).then(() => isCut)
  return () => void (isCut = true)
}

it.concurrent.for([true, false])(
  'uploads beyond the exit timeout; supervised: %s',
  async (isSupervised, context) => {
    const site = siteOf(context)
    const machine = await site.machine()
    slowDown(machine, 2200)
    const { code, stderr } = await machine.begin(MODEL, isSupervised ? [] : null).ended
    machine.dispose()
    expect([code, stderr]).toEqual([0, expect.stringContaining('uploading net:1')])
    const order = machine.proxy.calls.map(({ line }) => line).join('\n')
    expect(order).toMatch(/PUT \S+\/rows\/[^]*PUT \S+\/blobs\//)
    const laptop = await site.reader()
    expect(await laptop.ok('artifacts', 'get', 'net', '--out', 'net')).toContain('8 files')
    expect((await laptop.shown()).backends[1]).toMatchObject({ versions: { pending: 0 } })
  },
)

it.concurrent('uploads the newest version first, and goes on after SIGTERM', async (context) => {
  const site = siteOf(context)
  const machine = await site.machine()
  slowDown(machine, 2200)
  const [isOld, slow] = [(body: Buffer) => body.length === SIZE + 1, machine.proxy.before]
  machine.proxy.before = (call) => (isOld(call.body) ? new Promise(() => {}) : slow(call))
  const job = machine.begin([
    'import signal',
    'signal.signal(signal.SIGTERM, lambda *_: open("stop", "w"))',
    `for n in range(2): print(run.artifact("net", os.urandom(${SIZE + 1}), step=9 - n).wait())`,
    'wait_for("stop")',
    ...MODEL,
  ])
  await printed(job, 'net:2')
  job.child.kill()
  expect((await job.ended).stderr).toMatch(/still pending: net:1, net:2\n/)
  machine.dispose()
  const next = await site.skipWait().machine()
  expect(await next.ok('artifacts', 'get', 'net:latest', '--out', 'net')).toContain('8 files')
})

it.concurrent.for(['a bucket', 'a directory'])(
  'orders the saves of forked children in %s',
  async (where, context) => {
    const machine = await siteOf(context).machine(where === 'a bucket' ? {} : { RANKZERO_DIR: 'runs' })
    const lines = [
      'import multiprocessing',
      'def save(step): return run.artifact("net", b"%d" % step, step=step, aliases=["best"])',
      'for step in range(3):',
      '    child = multiprocessing.get_context("fork").Process(target=save, args=(step,))',
      '    child.start(), child.join()',
      'print(save(3).wait(), read("net:latest"), read("net:best"))',
    ]
    expect(await machine.script(lines, null)).toBe('net:4 3 3\n')
  },
)

it.concurrent('raises in use() and the drop-ins if it cannot fetch a version', async (context) => {
  const site = siteOf(context)
  await (await site.machine()).script(['run.artifact("net", b"weights")'])
  const machine = await site.machine()
  machine.proxy.answer = ({ line }) => (/^GET \S+\/blobs\//.test(line) ? 403 : null)
  const stdout = await machine.script([
    'from rankzero import comet, wandb',
    'for use in (run.use, wandb.init().use_artifact, comet.start().get_artifact):',
    '    try: use("net:latest")',
    '    except (rankzero.RankzeroError, wandb.errors.CommError, comet.exceptions.CometException):',
    '        print("error")',
    'print(run.use("absent"))',
  ])
  expect(stdout).toBe('error\nerror\nerror\nNone\n')
})

it.concurrent.for(['stall', 'timeout', 'signal'])(
  'stops at a %s, and keeps the version pending',
  async (cause, context) => {
    const site = siteOf(context)
    const [machine, laptop] = [await site.machine(), await site.machine()]
    if (cause === 'stall') machine.proxy.answer = ({ body }) => (body.length === SIZE ? 503 : null)
    const dropRest = cause === 'stall' ? null : slowDown(machine, 6000)
    const job = machine.begin(
      [...MODEL, 'run.artifact("net", "net").wait()'],
      cause === 'timeout' ? ['--exit-timeout', '15'] : [],
    )
    if (cause === 'signal') await printed(job, 'uploading').then(() => job.child.kill('SIGINT'))
    const { code, stderr } = await job.ended
    // If the proxy delivered the files that it holds, a later sync would complete the version.
    dropRest?.()
    expect([code, stderr]).toEqual([0, expect.stringMatching(/not uploaded.*net:1/)])
    expect((await laptop.run(['artifacts', 'get', 'net', '--out', 'net'])).stderr).toContain('no artifact')
    if (cause === 'signal') return
    expect((await laptop.run(['sync'])).code).toBe(4)
    Object.assign(machine.proxy, { before: () => false, answer: () => null })
    await machine.ok('sync')
    expect(await laptop.ok('artifacts', 'get', 'net', '--out', 'net')).toContain('8 files')
  },
)

it.concurrent.for([true, false])(
  'stores a version after an outage at exit; supervised: %s',
  async (isSupervised, context) => {
    const site = siteOf(context)
    const machine = await site.machine()
    const job = machine.begin(
      ['run.log({"loss": 1}, step=0)', `wait_for("${site.stop}")`, ...MODEL.slice(1)],
      isSupervised ? [] : null,
    )
    await site.awaitStep(0)
    machine.proxy.answer = () => 503
    writeFileSync(site.stop, '')
    await Promise.race([job.ended, printed(job, /uploading a new version of net.*no progress for [2-5]\d s/)])
    machine.proxy.answer = () => null
    const { code, stderr } = await job.ended
    machine.dispose()
    expect([code, stderr]).toEqual([0, expect.not.stringContaining('rankzero sync')])
    const laptop = await site.reader()
    expect(await laptop.ok('artifacts', 'get', 'net', '--out', 'net')).toContain('8 files')
    expect(await laptop.shown()).toMatchObject({ status: 'finished' })
  },
)

it.concurrent('returns a digest reference in an outage, and gets the number later', async (context) => {
  const site = siteOf(context)
  const machine = await site.machine()
  machine.proxy.answer = () => 503
  const job = machine.begin([
    'version = run.artifact("net", b"weights").wait()',
    'print(version, read(version))',
    `wait_for("${site.stop}")`,
    'run.artifact("head", b"")',
  ])
  await printed(job, /net@sha256:\w{64} weights/)
  machine.proxy.answer = () => null
  writeFileSync(site.stop, '')
  expect((await job.ended).stderr).toContain('returns a digest reference')
  expect(await (await site.reader()).objects('artifacts', 'lineage', 'head', '--json')).toMatchObject([
    { madeFrom: [{ what: 'net:1' }] },
  ])
})

it('resolves the numbers of a run that was copied to the bucket', async (context) => {
  const site = siteOf(context)
  const machine = await site.machine()
  await machine.script(['run.artifact("net", b"first")'])
  await machine.script(['run.use(run.artifact("net", b"second").wait())'], ['--dir', 'local'])
  await machine.ok('copy', 'latest', site.url, '--dir', 'local')
  expect((await (await site.reader()).shown()).artifacts).toMatchObject({
    newest: [{ version: 2 }],
    used: ['net:2'],
  })
})

it('reads a downloaded prefix, and starts anew in an emptied one', async (context) => {
  const site = siteOf(context)
  const machine = await site.machine()
  await machine.train({ steps: 5, file: 'a' })
  for (const key of await site.keys()) {
    const path = join(machine.root, 'backup', key)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, await site.get(key))
    await site.bucket.delete(`${site.prefix}/${key}`)
  }
  expect(await machine.lossSteps('--dir', 'backup')).toEqual(range(5))
  expect(await machine.ok('artifacts', 'get', 'model', '--out', 'out', '--dir', 'backup')).toContain('1 file')
  expect(await machine.train({ steps: 2, file: 'a' })).toMatchObject({
    stdout: expect.stringContaining('resumed false'),
    stderr: expect.stringContaining('is no longer in the bucket'),
  })
  expect(await machine.ok('artifacts', 'get', 'model', '--out', 'again')).toContain('model:1')
})

const otherSiteOf = useServer()

it('keeps equal names on two servers apart', async (context) => {
  const machine = await siteOf(context).machine()
  const elsewhere = { AWS_ENDPOINT_URL_S3: otherSiteOf(context).server.url }
  await machine.train({ steps: 5, file: 'a' })
  expect((await machine.run(['runs', '--json'], elsewhere)).stdout).toBe('')
  expect((await machine.run(['artifacts', 'lineage', 'model'], elsewhere)).stderr).toContain('no artifacts')
  expect((await machine.train({ steps: 9, use: 'model' })).stdout).toMatch(/last step 4[^]*used: a/)
  expect(machine.cached().join()).not.toContain('diverged')
})

it('reports wrong credentials in doctor and init()', async (context) => {
  const site = siteOf(context)
  expect(await (await site.machine()).ok('doctor')).toContain(`${site.url}, usable`)
  const machine = await site.machine({ AWS_SECRET_ACCESS_KEY: 'wrong' })
  expect((await machine.run(['doctor'])).stdout).toMatch(/, not usable[^]*is\s+unavailable/)
  expect(await machine.begin(['print("training")'], null).ended).toMatchObject({ code: 1, stdout: '' })
})

it('serves the cached dashboard while the bucket is stalled', async (context) => {
  const site = siteOf(context)
  await (await site.machine()).train({ steps: 5, file: 'a' })
  const laptop = await site.reader()
  const [address] = (await printed(
    laptop.start(['ui', '--port', '0', '--no-token']),
    /http:\/\/[\w.]+:\d+/,
  )) as string[]
  const ask = async (path: string) => (await fetch(address + path)).json()
  await expect.poll(() => ask('/api/run-changes')).toMatchObject({ runs: [{ status: 'finished' }] })
  await expect.poll(async () => JSON.stringify(await ask('/api/artifacts'))).toContain('model')
  const { listed } = (await ask('/api/artifacts?show=version&of=model:1')) as {
    listed: { rows: { path: string }[] }
  }
  const file = await fetch(`${address}/api/artifact-file?version=model:1&path=${listed.rows[0]!.path}`)
  expect([file.status, await file.text()]).toEqual([200, 'a'])
  let release = () => {}
  const stall = new Promise<void>((resolve) => (release = resolve))
  laptop.proxy.before = () => stall
  const chart = () => fetch(`${address}/api/series?metric=loss&run=${laptop.cached().at(-1)}`)
  const waiting = chart()
  await expect
    .poll(() => ask('/api/run-changes'))
    .toMatchObject({ runs: [{}], cached: { ageMs: expect.any(Number) } })
  expect((await fetch(`${address}/page.css`)).ok).toBe(true)
  release()
  await waiting
  await expect.poll(() => ask('/api/run-changes')).not.toHaveProperty('cached')
  expect(await (await chart()).text()).toContain('"length":5')
})

it('follows a healthy run through a slow request', async (context) => {
  const site = siteOf(context)
  const [machine, laptop] = [await site.machine(), await site.reader()]
  const job = machine.begin(['run.log({"loss": 1})', `wait_for("${site.stop}")`])
  await site.awaitStep(0)
  const follower = laptop.start(['export', ...(await site.runs()), '--follow'])
  await printed(follower, '"row"')
  let requests = 0
  laptop.proxy.before = ({ line }) => line.includes('.heads/') && ++requests === 1 && sleep(7000)
  await expect.poll(() => requests, { timeout: 120_000 }).toBeGreaterThan(3)
  writeFileSync(site.stop, '')
  expect((await follower.ended).stdout).toContain('"status":"finished"')
  await job.ended
})

it.concurrent('publishes a backlog of small versions with a few changes of the index', async (context) => {
  const [site, count] = [siteOf(context), 40]
  const machine = await site.machine()
  let release = (): void => {}
  const released = new Promise<void>((resolve) => (release = resolve))
  machine.proxy.before = ({ body }) => body.length === SIZE && released
  const job = machine.begin([
    `for n in range(${count}):`,
    `    last = run.artifact("net", b"%${SIZE}d" % n, step=n, aliases=["best"] if n <= 7 else [])`,
    'print(last.wait())',
  ])
  await printed(job, `net:${count}`)
  const before = machine.proxy.calls.length
  release()
  expect((await job.ended).code).toBe(0)
  machine.dispose()
  const changes = machine.proxy.calls.slice(before).filter(({ line }) => /^PUT \S+\/index\.json/.test(line))
  expect(changes.length).toBeLessThan(count / 4)
  const laptop = await site.reader()
  expect((await laptop.shown()).backends[1]).toMatchObject({ versions: { pending: 0 } })
  for (const [reference, version] of Object.entries({ best: 8, latest: count, 20: 20 }))
    expect(await laptop.ok('artifacts', 'get', `net:${reference}`, '--out', reference)).toContain(
      `net:${version} `,
    )
})
