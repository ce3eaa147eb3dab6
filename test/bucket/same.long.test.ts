/** One set of scenarios, for machines that share a directory and for machines that share a bucket. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, type TestContext } from 'vitest'
import type { Version } from '../../lib/artifact/types.ts'
import type { Audit } from '../../lib/state/types.ts'
import { API_KEY } from '../comet/kit.ts'
import { spawnStandIn } from '../comet/process.ts'
import { printed, range, useServer, type Machine } from './kit.ts'

const siteOf = useServer()
const RESUME = ['--key', 'k', '--resume', 'allow']
const EVAL = [...RESUME, '--role', 'eval']

describe.each(['directory', 'bucket'])('%s', (kind) => {
  function begin(context: TestContext) {
    const site = siteOf(context)
    const shared = { RANKZERO_DIR: site.shared.dir, RANKZERO_LOCK_DIR: join(site.shared.root, 'locks') }
    return { site, machine: (env = {}) => site.machine({ ...env, ...(kind === 'directory' && shared) }) }
  }

  const scores = async (machine: Machine) =>
    (await machine.exported('k', '--metric', 'score')).map(({ step, value }) => [step, value])

  it('a rollback abandons later versions, until it is undone', async (context) => {
    const { machine } = begin(context)
    const trainer = [
      'import json',
      'def train(first, last, weights):',
      '    for step in range(first, last + 1): run.log({"loss": 1}, step=step)',
      '    text = json.dumps({"weights": weights, "run": run.state_dict()})',
      '    run.artifact("ckpt", text.encode(), step=last, aliases=[weights]).wait()',
    ]
    const job = async (...lines: string[]) => (await machine()).script([...trainer, ...lines], RESUME)
    const laptop = await machine()
    const abandoned = async () =>
      (await laptop.objects<Version>('artifacts', 'list', 'ckpt', '--json')).map((one) => one.abandoned)
    await job('train(0, 9, "healthy")', 'train(10, 19, "diverged")', 'train(20, 29, "diverged")')
    await job(
      'run.load_state_dict(json.loads(read("ckpt:1"))["run"])',
      'for step in (10, 11): run.log({"loss": 2}, step=step)',
    )
    expect(await abandoned()).toEqual([false, true, true])
    const names = '"ckpt", "ckpt:2", "ckpt:diverged"'
    expect(await job(`print(*(json.loads(read(one))["weights"] for one in [${names}]))`)).toBe(
      'healthy diverged diverged\n',
    )
    expect(await laptop.ok('artifacts', 'list', 'ckpt')).toMatch(/ckpt:1 +latest.*\n.*abandoned by a rewind/)
    await laptop.ok('undo-rewind', 'k')
    expect(await abandoned()).toEqual([false, false, false])
  })

  it("a run gets its own newest version in each role, and other runs the project's", async (context) => {
    const { machine } = begin(context)
    const job = async (line: string, flags: string[] = []) => (await machine()).script([line], flags)
    await job('run.artifact("ckpt", b"own").wait()', RESUME)
    await job('run.artifact("ckpt", b"other").wait()')
    const use = 'print(read("ckpt"))'
    expect([await job(use, RESUME), await job(use, EVAL), await job(use)]).toEqual([
      'own\n',
      'own\n',
      'other\n',
    ])
  })

  it("does not find another project's artifact by a bare name", async (context) => {
    const { machine } = begin(context)
    await (await machine()).script(['run.artifact("net", b"a").wait()'], ['--project', 'vision'])
    const lines = ['print(run.use("net:latest"), read("vision/net:latest"))']
    const { stdout, stderr } = await (await machine()).begin(lines, ['--project', 'speech']).ended
    expect([stdout, stderr]).toEqual(['None a\n', expect.stringContaining('use vision/net:latest')])
  })

  it('numbers versions and records lineage across machines', async (context) => {
    const { machine } = begin(context)
    const save = (name: string, text: string) =>
      `print(run.artifact("${name}", b"${text}", aliases=["best"]).wait())`
    const [first, second, laptop] = [await machine(), await machine(), await machine()]
    expect(await first.script([save('net', 'a'), save('net', 'b')])).toBe('net:1\nnet:2\n')
    const lines = [
      save('net', 'b'),
      save('net', 'c'),
      'print(read("net:1"), read("net:best"))',
      save('head', 'd'),
    ]
    expect(await second.script(lines)).toBe('net:2\nnet:3\na c\nhead:1\n')
    expect((await laptop.shown()).artifacts!.used).toEqual(['net:1', 'net:3'])
    await first.ok('artifacts', 'tag', 'net:3', 'reviewed=yes')
    expect(await laptop.objects('artifacts', 'lineage', 'net', '--json')).toMatchObject([
      { version: { version: 3, aliases: ['best'], tags: { reviewed: 'yes' } }, usedBy: [{ what: 'head:1' }] },
    ])
    expect(await laptop.objects('artifacts', 'diff', 'net:1', 'net:3', '--json')).toMatchObject([
      { changed: [{}] },
    ])
  })

  it('takes evaluations of a live and of an ended run, and resumes during one', async (context) => {
    const { site, machine } = begin(context)
    const [trainer, judge, next] = [await machine(), await machine(), await machine()]
    const training = trainer.job({ steps: 1e9, pauseMs: 100, stop: site.stop })
    await expect.poll(() => judge.ok('runs', '--json').catch(() => ''), { interval: 2000 }).toContain('loss')
    expect(
      await judge.script(
        ['run.log({"score": 1}, step=1)', 'print(run.artifact("report", b"1").wait())'],
        EVAL,
      ),
    ).toBe('report:1\n')
    writeFileSync(site.stop, '')
    expect((await training.ended).code).toBe(0)
    const go = join(site.shared.root, 'go')
    const evaluation = judge.begin(
      [
        'run.log({"score": 2}, step=2)',
        'print("started")',
        `wait_for("${go}")`,
        'run.log({"score": 3}, step=3)',
      ],
      EVAL,
    )
    await printed(evaluation, 'started')
    await next.train({ steps: 2000 })
    writeFileSync(go, '')
    const { code, stderr } = await evaluation.ended
    expect([code, stderr.trim().split('\n').slice(1)]).toEqual([0, []])
    expect(stderr).toMatch(/^rankzero: run (\S+) [^%\s]+\/\1\n/)
    expect(await scores(trainer)).toEqual([1, 2, 3].map((n) => [n, n]))
    expect(await trainer.lossSteps()).toEqual(range(2000))
    const status = await trainer.shown()
    expect(status).toMatchObject({ state: 'ended', status: 'finished', failed: [], artifacts: { count: 1 } })
    expect(status.artifactProblems).toBeUndefined()
    await trainer.ok('audit')
  })

  it('takes an evaluation from init(), with and without a supervisor', async (context) => {
    const { machine } = begin(context)
    const [trainer, judge] = [await machine(), await machine()]
    await trainer.train({ steps: 3 })
    for (const [step, flags] of [null, []].entries()) {
      await judge.script(
        [`run.log({"score": 5}, step=${step})`],
        flags,
        'key="k", resume="must", role="eval"',
      )
    }
    expect(await scores(trainer)).toEqual([
      [0, 5],
      [1, 5],
    ])
    expect(await trainer.objects('runs', '--json')).toMatchObject([{ status: 'finished' }])
  })

  it('continues the files of TensorBoard and JSONL', async (context) => {
    const { machine } = begin(context)
    const [first, second, flags] = [
      await machine(),
      await machine(),
      [...RESUME, '--backend', 'tensorboard,jsonl'],
    ]
    await first.train({ steps: 5 }, flags)
    await second.train({ steps: 9 }, flags)
    const { backends, dir } = await second.shown()
    expect(backends.filter(({ pending, fault }) => pending > 0 || fault)).toEqual([])
    expect(
      (await second.objects<{ step: number }>('/bin/cat', join(dir, 'rows.jsonl'))).map(({ step }) => step),
    ).toEqual(range(9))
    await second.ok('audit')
  })

  it('gives a tracker the versions of all jobs, and the assets of an evaluation', async (context) => {
    const [{ machine }, server] = [begin(context), await spawnStandIn()]
    context.onTestFinished(() => server.close())
    const env = {
      COMET_API_KEY: API_KEY,
      COMET_WORKSPACE: 'ws',
      COMET_URL_OVERRIDE: `${server.url}/clientlib/`,
      RANKZERO_BACKEND: 'comet',
    }
    for (const [n, flags] of [RESUME, RESUME, EVAL].entries()) {
      await (
        await machine(env)
      ).script([`run.artifact("net", b"${n}")`, `run.asset(b"a${n}", name="a${n}")`], flags)
    }
    const [{ backends }] = (await (await machine()).objects<Audit>('audit', '--json')) as [Audit]
    const all = { delivered: 3, pending: 0, rejected: 0 }
    expect(backends.find(({ name }) => name === 'comet')).toMatchObject({ assets: all, versions: all })
  })

  it('shares a sweep', async (context) => {
    const { machine } = begin(context)
    const agent = 'wandb.agent(key, lambda: print(wandb.init().config.n), count=2)'
    const create = 'key = wandb.sweep({"method": "grid", "parameters": {"n": {"values": [1, 2, 3]}}})'
    const opening = 'run.end(); import rankzero.wandb as wandb'
    const lines = (await (await machine()).script([opening, create, agent, 'print(key)'])).trim().split('\n')
    expect(lines.slice(-3, -1)).toEqual(['1', '2'])
    expect(await (await machine()).script([opening, `key = "${lines.at(-1)}"`, agent])).toBe('3\n')
  })

  it('deletes the media of one run, except what another has', async (context) => {
    const { machine } = begin(context)
    const [first, log] = [await machine(), (text: string) => `run.asset(b"${text}", name="${text}")`]
    await first.script([log('own'), log('shared')], RESUME)
    await first.script([log('shared')])
    for (let pass = 0; pass < 2; pass++) await first.ok('artifacts', 'gc', '--assets-of', 'k', '--grace', '0')
    const found =
      'print([one["name"] for one in rankzero.read("k").assets if os.path.exists(one.get("path") or "")])'
    expect(await first.script([found])).toBe("['shared']\n")
  })
})
