/** Jobs that write to a real bucket, and machines that read it. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { hostname } from 'node:os'
import { describe, expect, it, type TestContext } from 'vitest'
import { readOwn } from '../../lib/bucket/own.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { UnlockedLedger } from '../../lib/ledger/unlocked.ts'
import type { RunEvent } from '../../lib/read.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { applied, byKey } from '../query/followed.ts'
import { kill } from '../scenario/harness.ts'
import { sized } from '../setup/tier.ts'
import { linesOf, printed, range, TRAINER, useServer, type Machine, type Site } from './kit.ts'

const siteOf = useServer(sized({ long: 'minio', full: 'versitygw' }))
const ENDLESS = { steps: 1e9, pauseMs: 20 }

function isUploaded(dir: string): boolean {
  const ledger = new UnlockedLedger(ledgerPath(dir))
  try {
    return ledger.last() === readOwn(dir)?.known?.pos
  } finally {
    ledger.close()
  }
}

/** Runs `sync` while another machine takes the run and trains it to step 999. Returns the diverged copies. */
async function overtakeSync(site: Site, syncing: Machine, context: TestContext) {
  let overtaking: Promise<unknown> | undefined
  syncing.proxy.before = async ({ line }) => {
    if (!/^PUT .*\.heads\//.test(line) || (await site.head())?.isBrief !== true) return
    await (overtaking ??= (await site.skipWait().machine()).train({ steps: 1000 }))
  }
  await syncing.run(['sync'])
  await expect(overtaking).resolves.toBeDefined()
  await context.expect.poll(() => syncing.processes('aggregator')).toEqual([])
  const { stderr } = await syncing.run(['runs'])
  const kept = syncing.cached().filter((name) => name.startsWith('.diverged-'))
  return { kept, stderr }
}

describe.concurrent('a run in a bucket', () => {
  it('is resumed, forked and read by machines that share nothing else', async (context) => {
    const site = siteOf(context)
    const { checkpoint } = site
    const [a, b, c, laptop] = await Promise.all([
      site.machine(),
      site.machine(),
      site.machine(),
      site.reader(),
    ])
    const flags = ['--key', 'k', '--resume', 'allow', '--nproc', '2']
    const first = await a.train({ steps: 30, saveAt: 19, checkpoint, file: 'first' }, flags)
    const [run = ''] = await site.runs()
    expect(first.stderr).toBe(`rankzero: run ${run} ${site.url}/${run}\n`)
    const second = await b.train({ steps: 25, checkpoint, file: 'second', use: 'model' })
    expect(second.stdout).toBe('started: resumed true, last step 29, first step 20\nused: first\n')
    expect(second.stderr).toContain('discarded steps 20 to 29')
    expect(await laptop.lossSteps('k')).toEqual(range(25))
    expect(linesOf(await site.table(`${run}/rows/`))).toEqual(linesOf(await laptop.exported()))
    const table = { run, name: run, project: 'default', status: 'finished', tags: '[]', params: '{"lr":0.5}' }
    expect(await site.table(`${run}/run.parquet`)).toEqual([table])
    expect(await laptop.ok('console')).toMatch(/1: started: resumed false[^]*used: first/)
    expect(JSON.parse(await laptop.ok('audit', '--json'))).toMatchObject({ balanced: true, complete: true })
    await laptop.ok('artifacts', 'get', 'model:2', '--out', 'model')
    expect(readFileSync(join(laptop.root, 'model/weights'), 'utf8')).toBe('second')
    const code = `import rankzero
run, = rankzero.runs(dir="${site.url}")
print(len(run.rows("loss")), [open(one["path"]).read() for one in run.assets])`
    const read = await laptop.run([PYTHON, '-c', code], { ...envOf(laptop), RANKZERO_DIR: '' })
    expect(read.stdout + read.stderr).toBe("25 ['asset first', 'asset second']\n")

    await c.train({ steps: 15 }, ['--fork-from', 'k', '--fork-step', '10', '--name', 'fork'])
    const reader = await site.reader()
    const fork = await reader.shown('fork')
    expect(fork.fork).toMatchObject({ run, state: 'complete' })
    expect(await reader.lossSteps('fork')).toEqual(range(15))
    expect(linesOf(await site.table(`${fork.run}/rows/`))).toEqual(linesOf(await reader.exported('fork')))
    expect(await reader.ok('compare', 'k', 'fork')).toMatch(/loss/)
    // The fork has trained its ten inherited steps again.
    for (const [lines, ...fresh] of [[25], [15, '--fresh']] as const) {
      const sender = await site.machine({ RANKZERO_JSONL_DIR: 'sent' })
      await sender.ok('sync', 'fork', '--backend', 'jsonl', ...fresh)
      const [file = ''] = readdirSync(join(sender.root, 'sent'))
      expect(readFileSync(join(sender.root, 'sent', file), 'utf8').match(/"metric":"loss"/g)).toHaveLength(
        lines,
      )
    }

    // The first machine still has the run as it left it.
    expect((await a.train({ steps: 28 })).stdout).toContain('last step 24')
    expect([await reader.lossSteps('k'), a.cached().filter((name) => name.includes('diverged'))]).toEqual([
      range(28),
      [],
    ])
    await c.ok('undo-rewind', 'k')
    expect(await reader.lossSteps('k')).toEqual(range(30))
    expect(linesOf(await site.table(`${run}/rows/`))).toEqual(linesOf(await reader.exported('k')))
  })

  it('is followed from a laptop, whose cursor survives a resume by a session elsewhere', async (context) => {
    const site = siteOf(context)
    const [a, b, laptop] = await Promise.all([site.machine(), site.machine(), site.reader()])
    const eventsOf = (text: string): RunEvent[] =>
      text
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line))
    a.begin(
      ['import os, time', 'while not os.path.exists("stop"): run.log({"loss": 1}); time.sleep(0.1)'],
      ['--key=k'],
    )
    await site.awaitStep(5)
    const following = laptop.start(['export', 'k', '--follow'])
    await printed(following, '"row"')
    const [near, far] = [await a.run(['stop', 'k']), await laptop.run(['stop', 'k'])]
    expect(near.stderr).toContain('no live rank has called')
    expect([far.code, far.stderr]).toEqual([2, expect.stringContaining(`its head node is ${hostname()}`)])
    a.stop()
    const events = eventsOf((await following.ended).stdout)
    expect(applied(events)).toEqual(byKey(await laptop.exported()))
    const launcher = `
import subprocess, sys, rankzero.launch
with rankzero.launch.open_session(key="k", resume="must") as session:
    subprocess.run([sys.executable, "-c", "import rankzero; rankzero.init().resume(2)"], env=session.env(0))
print([one["type"] for one in session.follow(cursor="${events.at(-1)!.cursor}")])`
    expect(await b.run([PYTHON, '-c', launcher], envOf(b))).toMatchObject({ stdout: "['rewind', 'end']\n" })
    events.push(...eventsOf(await laptop.ok('export', 'k', '--follow', '--cursor', events.at(-1)!.cursor)))
    expect([applied(events), applied(events).size]).toEqual([byKey(await laptop.exported()), 3])
  })

  it('keeps a checkpoint and all but the last seconds when its machine vanishes', async (context) => {
    const site = siteOf(context)
    const [{ checkpoint }, a] = [site, await site.machine()]
    // Between two regular commits.
    const job = a.job({ ...ENDLESS, saveAt: 200, checkpoint })
    await printed(job, 'saved')
    await site.awaitStep(200)
    const commits = a.proxy.calls.filter(({ line }) => /^PUT .*\.heads/.test(line)).length
    await site.awaitStep(400)
    expect(a.proxy.calls.filter(({ line }) => /^PUT .*\.heads/.test(line)).length).toBeLessThanOrEqual(
      commits + 2,
    )
    a.dispose()
    expect((await (await site.reader()).shown()).state).toBe('live')
    const [b, laptop] = [await site.skipWait().machine(), await site.reader()]
    expect(await laptop.shown()).toMatchObject({
      state: 'interrupted',
      remedy: expect.stringContaining(site.url),
    })
    const { stderr } = await b.train({ steps: 250, checkpoint })
    expect(stderr).not.toMatch(/missing|lacks/)
    expect([await laptop.lossSteps(), (await laptop.shown()).status]).toEqual([range(250), 'finished'])
  })

  it('reports a gap before the checkpoint, and is ended by sync on another machine', async (context) => {
    const site = siteOf(context)
    const [{ checkpoint }, a] = [site, await site.machine()]
    const job = a.job({ ...ENDLESS, saveAt: 400, checkpoint })
    await site.awaitStep(1)
    a.proxy.answer = () => 503
    await printed(job, 'saved')
    a.dispose()
    const b = await site.skipWait().machine()
    expect(await b.ok('sync')).toContain('ended, lost')
    const [run] = await site.runs()
    expect(linesOf(await site.table(`${run}/rows/`))).toEqual(linesOf(await b.exported()))
    const { stderr } = await (await site.machine()).train({ steps: 410, checkpoint })
    expect(stderr).toMatch(/lacks|missing/)
    expect((await b.shown()).gaps).toHaveLength(1)
  })

  it('cannot be changed by a replaced writer, which trains on and keeps its data', async (context) => {
    const site = siteOf(context)
    const a = await site.machine()
    const job = a.job({ ...ENDLESS, stop: site.stop })
    await site.awaitStep(1)
    const aggregator = await a.one('aggregator')
    kill(aggregator, 'SIGSTOP')
    await (await site.skipWait().machine()).train({ steps: 1000 })
    const before = [await site.head(), await site.keys()]
    kill(aggregator, 'SIGCONT')
    await printed(job, /was continued by host .* its new data is only in/)
    writeFileSync(site.stop, '')
    expect((await job.ended).code).toBe(0)
    expect([await site.head(), await site.keys()]).toEqual(before)
    const { stderr } = await a.run(['runs'])
    const kept =
      /before this machine had uploaded all its data, which is kept in (\S+)/.exec(stderr)?.[1] ?? ''
    expect((await a.lossSteps(kept)).length).toBeGreaterThan(1)
    expect(await a.lossSteps()).toEqual(range(1000))
  })

  it.for([
    ['nothing', false],
    ['the data that the bucket lacks', true],
  ] as const)('keeps %s of a sync that a job has overtaken', async ([, hasOwnData], context) => {
    const site = siteOf(context)
    const a = await site.machine()
    const job = a.job({ ...ENDLESS, saveAt: 200, checkpoint: site.checkpoint })
    await site.awaitStep(1)
    a.proxy.answer = () => 503
    await printed(job, 'saved')
    job.child.kill('SIGKILL')
    for (const pid of a.processes()) kill(pid, 'SIGKILL')
    a.proxy.answer = () => null
    const syncing = hasOwnData ? a : await site.skipWait().machine()
    const { kept, stderr } = await overtakeSync(site, syncing, context)
    expect([kept.length, stderr !== '']).toEqual([Number(hasOwnData), hasOwnData])
    for (const name of kept) expect(await syncing.lossSteps(join(syncing.cache, name))).toContain(199)
    expect(await syncing.lossSteps()).toEqual(range(1000))
  })

  it('keeps what an overtaken sync has read from journals into an uploaded ledger', async (context) => {
    const site = siteOf(context)
    const a = await site.machine()
    const go = join(a.root, 'go')
    const job = a.begin(
      [
        'run.log({"loss": 1.0}, step=0)',
        'run.log({"loss": 1 / 2}, step=1)',
        `wait_for(${JSON.stringify(go)})`,
        'for step in range(2, 200): run.log({"loss": 1 / (step + 1)}, step=step)',
        'print("logged")',
        'time.sleep(600)',
      ],
      ['--key', 'k', '--resume', 'allow'],
    )
    await site.awaitStep(0)
    kill(await a.one('agent'), 'SIGSTOP')
    writeFileSync(go, '')
    await printed(job, 'logged')
    const dir = join(a.cache, (await site.runs()).join())
    await context.expect.poll(() => isUploaded(dir), { interval: 200 }).toBe(true)
    job.child.kill('SIGKILL')
    for (const pid of a.processes()) kill(pid, 'SIGKILL')
    const { kept, stderr } = await overtakeSync(site, a, context)
    expect(kept, stderr).toHaveLength(1)
    expect(await a.lossSteps(join(a.cache, ...kept))).toEqual(range(200))
    expect(await a.lossSteps()).toEqual(range(1000))
  })

  it('gives a key to one of two first jobs, and holds it against a new run', async (context) => {
    const site = siteOf(context)
    const machines = await Promise.all([site.machine(), site.machine()])
    // Both have found the key free before either claims it.
    const claims: (() => void)[] = []
    for (const { proxy } of machines) {
      proxy.before = async ({ line }) => {
        if (!/^PUT .*\.keys/.test(line) || claims.length >= 2) return
        await new Promise<void>((done) => claims.push(done) === 2 && claims.forEach((go) => go()))
      }
    }
    const jobs = machines.map((one) => one.job({ ...ENDLESS, stop: site.stop }))
    const loser = await Promise.race(jobs.map(({ ended }) => ended))
    expect([loser.code, loser.stdout, loser.stderr]).toEqual([
      75,
      '',
      expect.stringContaining('is still running'),
    ])
    const other = await (await site.machine()).job({ steps: 1 }, ['--key', 'k']).ended
    expect([other.code, other.stderr]).toEqual([75, expect.stringContaining("run key 'k'")])
    const waiting = (await site.machine()).job({ steps: 0 }, [
      '--key',
      'k',
      '--resume',
      'must',
      '--on-collision',
      'wait',
    ])
    await printed(waiting, 'waiting until')
    writeFileSync(site.stop, '')
    expect((await waiting.ended).stdout).toContain('resumed true')
    expect(await site.runs()).toHaveLength(1)
  })

  it('is edited while it is live, and deleted once it is not', async (context) => {
    const site = siteOf(context)
    const [a, b, laptop] = await Promise.all([site.machine(), site.machine(), site.reader()])
    const job = a.job({ ...ENDLESS, stop: site.stop })
    await site.awaitStep(1)
    await b.ok('rename', 'k', 'baseline')
    await a.ok('tag', 'k', 'good')
    const refused = await Promise.all([b.run(['rm', '--yes', 'k']), laptop.run(['tag', 'k', 'no'])])
    expect(refused.map(({ stderr }) => /\[(\w+)\]/.exec(stderr)?.[1])).toEqual(['LOCK_HELD', 'UNAVAILABLE'])
    writeFileSync(site.stop, '')
    await job.ended
    const [run = ''] = await site.runs()
    expect(await laptop.shown()).toMatchObject({ name: 'baseline', tags: ['good'], status: 'finished' })
    expect(await site.table(`${run}/run.parquet`)).toMatchObject([{ name: 'baseline', tags: '["good"]' }])

    b.proxy.answer = ({ line }) => (/^DELETE .*ledger/.test(line) ? 403 : null)
    expect((await b.run(['rm', '--yes', run])).code).toBe(75)
    expect((await laptop.run(['export', run])).stderr).toContain('partly deleted')
    b.proxy.answer = () => null
    await b.ok('rm', '--yes', run)
    expect(await site.keys(run)).toEqual([])
    for (const one of [a, laptop]) expect((await one.run(['status', run])).stderr).toContain('[NO_SUCH_RUN]')
    expect((await a.train({ steps: 1 })).stdout).toContain('resumed false')
  })

  it('is written by init(dir=) and the wandb drop-in, and resumed by the script', async (context) => {
    const site = siteOf(context)
    const none = { RANKZERO_DIR: '' }
    const [a, b, c] = await Promise.all([site.machine(none), site.machine(none), site.machine()])
    const options = { dir: site.url, key: 'k', resume: 'allow' }
    await a.ok(process.execPath, TRAINER, JSON.stringify({ steps: 3, options }))
    const path = script(
      b,
      `import rankzero.wandb as wandb
run = wandb.init(dir="${site.url}", id="k", resume="must")
for step in range(run.step, 6): run.log({"loss": 1 / (step + 1)})`,
    )
    expect(await b.run([PYTHON, path], envOf(b))).toMatchObject({ code: 0 })
    // The supervisor opens a run of its own first, which must not stay.
    expect((await c.train({ steps: 9, options }, [])).stdout).toContain('last step 5')
    expect((await c.objects('runs', '--json')).length).toBe(1)
    expect(await (await site.reader()).lossSteps()).toEqual(range(9))
    expect([a, b].filter(({ root }) => existsSync(join(root, 'rankzero')))).toEqual([])
  })
})
