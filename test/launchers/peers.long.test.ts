/** `rankzero run` on each of two nodes, around a script that hides its launcher. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { BIN } from '../packages/wheel.ts'
import { kill } from '../scenario/harness.ts'
import { BY_HAND, training, TwoNodes } from './two-nodes.ts'

const wrapped = (script: string, flags = '') => `rankzero run ${flags} -- bash -c '${script}'`
const JOB = `${BY_HAND} python job.py`
const DECLARED = '--nodes 2 --node-rank $NODE --head h0'
const PAUSE = 'touch paused-$NODE; until [ -e go ]; do sleep 0.1; done'

const logging = (nodes: TwoNodes) =>
  expect.poll(async () => (await nodes.read<RunStatus>('status --json'))[0]?.members.length).toBe(2)
const appears = (nodes: TwoNodes, name: string) =>
  expect.poll(() => existsSync(join(nodes.place.root, name))).toBe(true)

describe('undeclared nodes', () => {
  it.for(['a shared directory', 'separate disks'] as const)(
    'share later runs on %s',
    async (storage, context) => {
      const nodes = await TwoNodes.make(context, storage)
      await nodes.ok(...nodes.onBoth(wrapped(`${JOB} a --then b; ${JOB} c`)))
      await nodes.expectRuns(training('a'), training('b'), training('c'))
    },
  )

  it.for(['rank 0', 'no rank'])('agree after a launch in which %s logs', async (who, context) => {
    const nodes = await TwoNodes.make(context, 'separate disks')
    const logs = `if "rank " + os.environ["RANK"] == "${who}": rankzero.init(name="a").log({"loss": 0})`
    nodes.write('first.py', `import os, rankzero, time\n${logs}\ntime.sleep(1)`)
    // A launcher would keep the nodes in step.
    const barrier = (name: string) =>
      `touch ${name}$NODE; until [ -e ${name}0 -a -e ${name}1 ]; do sleep 0.1; done`
    // The head's supervisor still offers the run of b when the other node begins c.
    const stall =
      's=${RANKZERO_SUPERVISOR%%:*}; [ $NODE = 1 ] || { kill -STOP $s; (sleep 2; kill -CONT $s) & }'
    const stages = [`${BY_HAND} python first.py`, `${JOB} b; ${stall}`, `${JOB} c`]
    await nodes.ok(
      ...nodes.onBoth(wrapped(stages.map((one, n) => `${barrier(`at${n}`)}; ${one}`).join('; '))),
    )
    await nodes.expectRuns(...(who === 'rank 0' ? [{ name: 'a' }] : []), training('b'), training('c'))
  })

  it.for([
    ['a shared directory', 0],
    ['separate disks', 1],
  ] as const)(
    'leave a stage of one node its own run on %s, rank %i late',
    async ([storage, late], context) => {
      const nodes = await TwoNodes.make(context, storage)
      const alone = '[ $NODE = 1 ] || { python job.py a; touch go; }; until [ -e go ]; do sleep 0.1; done'
      await nodes.ok(...nodes.onBoth(wrapped(`${alone}; ${JOB} b --late ${late}; ${JOB} c`)))
      await nodes.expectRuns(training('a', { ranks: [0] }), training('b'), training('c'))
    },
  )

  it('leave the key to the head that they never reach', async (context) => {
    const nodes = await TwoNodes.make(context)
    const script = nodes.write('keyed.py', 'import rankzero\nrankzero.init(key="k").log({"loss": 1})')
    await nodes.ok(nodes.on(1, wrapped(`${BY_HAND} python ${script}`, '--exit-timeout 4')))
    const [status] = await nodes.read<RunStatus>('status --json')
    expect(status).toMatchObject({ key: status?.run, books: { admitted: 1 } })
  })

  it('share them on one host too', async (context) => {
    const nodes = await TwoNodes.make(context)
    await nodes.ok(...[0, 1].map((n) => nodes.on(0, `NODE=${n} ${wrapped(`${JOB} a --then b`)}`)))
    await nodes.expectRuns(training('a'), training('b'))
  })

  it('tell an absent artifact from one that only the head node has', async (context) => {
    const nodes = await TwoNodes.make(context, 'separate disks')
    const script = [
      'import os, time, rankzero',
      'run = rankzero.init()',
      'if run.rank == 0: open(run.artifact("net", b"weights").wait(), "w")',
      'while not os.path.exists("net:1"): time.sleep(0.1)',
      'print(run.use("absent"), bool(run.use("net")))',
    ]
    nodes.write('use.py', script.join('\n'))
    const jobs = nodes.onBoth(wrapped(`${BY_HAND} python use.py`))
    await expect.poll(jobs[1].stderr).toContain('the head node has net:1')
    await nodes.ok(
      nodes.on(0, 'cp -a disk/runs/.assets copy; cd disk-1/runs; rm -rf .assets; mv ../../copy .assets'),
    )
    expect((await nodes.ok(...jobs)).map(({ stdout }) => stdout)).toEqual(['None True\n', 'None True\n'])
  })

  it('resume by a key in the script', async (context) => {
    const nodes = await TwoNodes.make(context)
    await nodes.ok(...nodes.onBoth(wrapped(`${JOB} a --key k --late 0`)))
    const again = await nodes.ok(...nodes.onBoth(wrapped(`${JOB} a --key k --first 4`)))
    expect(again.map(({ stdout }) => stdout)).toEqual(['resumed: True\n', 'resumed: True\n'])
    await nodes.expectRuns(training('a', { steps: 8 }))
  })

  it('keep an own run that has records', async (context) => {
    const nodes = await TwoNodes.make(context)
    await nodes.ok(...nodes.onBoth(wrapped(`[ $NODE = 0 ] || python job.py prepare; ${JOB} a`)))
    await nodes.expectRuns(training('a'), training('prepare', { ranks: [0] }))
  })

  it('never join the job that had their port', async (context) => {
    const nodes = await TwoNodes.make(context, 'separate disks')
    const first = nodes.onBoth(wrapped(`${JOB} a; ${PAUSE}`))
    for (const node of [0, 1]) await appears(nodes, `paused-${node}`)
    const peer = nodes.on(1, wrapped(`${JOB} b`))
    await expect.poll(() => first[1].stderr()).toContain('logs to its run')
    await expect.poll(() => nodes.net.pids(1, '--find-head')).toHaveLength(1)
    await nodes.ok(peer, nodes.on(0, wrapped(`${JOB} b`)))
    nodes.write('go', '')
    await nodes.ok(...first)
    await nodes.expectRuns(training('a'), training('b'))
  })

  it('get their own run at the end if they never reach the head', async (context) => {
    const nodes = await TwoNodes.make(context, 'separate disks without a secret')
    const [, peer] = await nodes.ok(...nodes.onBoth(wrapped(`${JOB} a --then b`)))
    expect(peer!.stderr).toMatch(/RANKZERO_SECRET_FILE[^]*never found/)
    for (const node of [0, 1]) {
      await expect
        .poll(() => nodes.runs(node))
        .toEqual(
          ['a', 'b'].map((name) => ({ ...training(name, { ranks: [node] }), status: expect.any(String) })),
        )
    }
  })

  it('name a crashed rank that never called init()', async (context) => {
    const nodes = await TwoNodes.make(context, 'separate disks')
    nodes.write('crash.py', 'import os, time\ntime.sleep(2)\n1 / (1 - int(os.environ["RANK"]))')
    const [head, peer] = nodes.onBoth(wrapped(`${PAUSE}; ${BY_HAND} python crash.py`))
    for (const node of [0, 1]) await appears(nodes, `paused-${node}`)
    nodes.write('go', '')
    await peer.ended
    expect((await head.ended).stderr).toMatch(/rank 1.*ZeroDivisionError/)
    await nodes.expectRuns({ status: 'failed' })
  })

  it('stay in the run after an elastic restart', async (context) => {
    const nodes = await TwoNodes.make(context)
    const torchrun = 'torchrun --nnodes 2 --max-restarts 1 --rdzv-backend c10d --rdzv-endpoint h0:29400'
    // Rank 0 is still training when the other fails.
    nodes.write('train.sh', `${torchrun} job.py a --fails 1 --pause arrived-a-$((1 - NODE))-1`)
    await nodes.ok(...nodes.onBoth('rankzero run -- bash train.sh'))
    await nodes.expectRuns(training('a'))
  })

  it('find the run again after all daemons were killed', async (context) => {
    const nodes = await TwoNodes.make(context, 'separate disks')
    const jobs = nodes.onBoth(wrapped(`${JOB} a --pause go`, '--exit-timeout 60'))
    await logging(nodes)
    for (const pid of [0, 1].flatMap((node) => nodes.net.pids(node, ' --dir '))) kill(pid)
    nodes.write('go', '')
    await nodes.ok(...jobs)
    await nodes.expectRuns(training('a'))
  })

  it('take over when the head node is lost', async (context) => {
    const nodes = await TwoNodes.make(context)
    const [, peer] = nodes.onBoth(wrapped(`${JOB} a --pause go`))
    const notes = async () => (await nodes.on(1, 'cat disk/runs/*/log/agent*').ended).stdout
    await expect.poll(notes).toContain('will take over')
    // Points that have not left the head node are lost with it.
    await expect
      .poll(() => nodes.runs(1))
      .toContainEqual(expect.objectContaining({ name: 'a', values: [0, 1, 100, 101] }))
    nodes.net.lose(0)
    await expect.poll(notes).toContain('taking over')
    nodes.write('go', '')
    await nodes.ok(peer)
    await expect.poll(() => nodes.runs(1)).toMatchObject([{ values: [0, 1, 100, 101, 102, 103] }])
  })

  it('join from the Node client', async (context) => {
    const nodes = await TwoNodes.make(context)
    nodes.write(
      'job.mjs',
      `import { existsSync } from 'node:fs'
      import { init } from '${join(import.meta.dirname, '../../dist/index.js')}'
      for (const name of 'ab') {
        const run = init({ project: 'p', name })
        for (const step of [0, 1, 2, 3]) run.log({ loss: 100 * run.rank + step }, { step })
        while (!existsSync('go')) await new Promise((done) => setTimeout(done, 50))
        await run.end()
      }`,
    )
    const jobs = nodes.onBoth(wrapped(`${BY_HAND} ${process.execPath} job.mjs`))
    await logging(nodes)
    nodes.write('go', '')
    await nodes.ok(...jobs)
    await nodes.expectRuns(training('a'), training('b'))
  })
})

it.for(['', DECLARED])(
  'a node warns while the head is unreachable, and joins later: %j',
  async (flags, context) => {
    const nodes = await TwoNodes.make(context)
    nodes.net.cut(1, 'silent')
    const jobs = nodes.onBoth(wrapped(`${JOB} a --pause go`, flags))
    await expect.poll(() => jobs[1].stderr(), { timeout: 60_000 }).toContain('keeps its data')
    nodes.net.heal(1)
    await logging(nodes)
    nodes.write('go', '')
    await nodes.ok(...jobs)
    await nodes.expectRuns(training('a'))
  },
)

it.for(['rankzero run -- python', join(BIN, 'python')])(
  'two jobs with one --rdzv-id have a run each: %s',
  async (start, context) => {
    const nodes = await TwoNodes.make(context)
    const python = start === join(BIN, 'python') ? `--no-python ${start}` : ''
    const launch = python ? 'python' : start
    const torchrun = `${launch} -m torch.distributed.run --nnodes 2 --rdzv-id 7 --node-rank $NODE`
    // Each node spells the head's host in its own way.
    const host = `$([ $NODE = 0 ] && echo h0 || echo ${nodes.net.ip(0)})`
    const jobs = ['a', 'b'].flatMap((name, n) =>
      nodes.onBoth(`${torchrun} --rdzv-endpoint ${host}:${29400 + n} ${python} job.py ${name} --pause go`),
    )
    await Promise.all(['a-0-0', 'a-0-1', 'b-0-0', 'b-0-1'].map((one) => appears(nodes, `arrived-${one}`)))
    nodes.write('go', '')
    await nodes.ok(...jobs)
    await nodes.expectRuns(training('a'), training('b'))
  },
)

it('a node finds the run after the head node has finished', async (context) => {
  const nodes = await TwoNodes.make(context, 'separate disks')
  const script = [
    'import rankzero',
    'run = rankzero.init(project="p", name="a")',
    'for step in range(4): run.log({"loss": 100 * run.rank + step}, step=step)',
  ]
  nodes.write('alone.py', script.join('\n'))
  const command = wrapped(`${BY_HAND} python alone.py`, DECLARED)
  const head = nodes.on(0, command)
  await expect.poll(() => nodes.net.pids(0, ' agent ')).not.toEqual([])
  await expect.poll(() => nodes.net.pids(0, ' agent '), { interval: 100 }).toEqual([])
  await nodes.ok(head, nodes.on(1, command))
  await nodes.expectRuns(training('a'))
})

describe('with a key', () => {
  it("get their run's own version, not a newer one of another run", async (context) => {
    const nodes = await TwoNodes.make(context, 'separate disks')
    const init = 'import pathlib, sys, rankzero\nrun = rankzero.init()'
    nodes.write('save.py', `${init}\nrun.artifact("net", sys.argv[1].encode()).wait()`)
    nodes.write('use.py', `${init}\nprint(next(pathlib.Path(run.use("net")).iterdir()).read_text())`)
    for (const key of ['own', 'other'])
      await nodes.ok(nodes.on(0, wrapped(`python save.py ${key}`, `--key ${key}`)))
    await nodes.ok(nodes.on(0, 'mkdir -p disk-1/runs; cp -a disk/runs/.assets disk-1/runs/'))
    const resumed = wrapped(`${BY_HAND} python use.py`, `--key own --resume allow ${DECLARED}`)
    expect((await nodes.ok(...nodes.onBoth(resumed))).map(({ stdout }) => stdout)).toEqual(['own\n', 'own\n'])
  })

  it.for(['--key k', '--key k --resume allow'])(
    'a second job exits before its command: %s',
    async (key, context) => {
      const nodes = await TwoNodes.make(context)
      const jobs = nodes.onBoth(wrapped(`${JOB} a --pause go`, `${key} --project p ${DECLARED}`))
      await logging(nodes)
      const second = (node: number, flags: string) =>
        nodes.on(node, wrapped('echo ran', `${key} --project p ${flags}`)).ended
      const zero = DECLARED.replace('$NODE', '0')
      const refused = await Promise.all([second(0, zero), second(2, zero), second(0, ''), second(2, '')])
      expect(refused.map(({ code, stdout }) => code + stdout)).toEqual(['75', '75', '75', '75'])
      expect(refused[3].stderr).toContain('--nodes N --node-rank I --head HOST')
      nodes.write('go', '')
      await nodes.ok(...jobs)
      await nodes.expectRuns(training('a'))
    },
  )

  it('a node that shares no lock is told to declare its peers', async (context) => {
    const nodes = await TwoNodes.make(context, 'separate disks')
    const [, peer] = await nodes.ok(...nodes.onBoth(wrapped(`${JOB} a`, '--key k')))
    expect(peer!.stderr).toMatch(/separate run.*--nodes N/)
    expect(await nodes.runs(1)).toEqual([training('a', { ranks: [1] })])
  })

  it('the next job of a finished node waits for its own head', async (context) => {
    const nodes = await TwoNodes.make(context)
    const scripts = [`${JOB} a; [ $NODE = 1 ] || { ${PAUSE}; }`, `${JOB} b`]
    const jobs = nodes.onBoth(scripts.map((one) => wrapped(one, `--key k ${DECLARED}`)).join(' && '))
    await expect.poll(async () => (await nodes.on(1, 'grep -r "later job" disk').ended).code).toBe(0)
    nodes.write('go', '')
    await nodes.ok(...jobs)
    await nodes.expectRuns(training('a'), training('b'))
  })

  it('refuses contradictory flags', async (context) => {
    const nodes = await TwoNodes.make(context)
    for (const flags of [
      `${DECLARED} --nproc 2`,
      '--nodes 2',
      '--node-rank 1',
      `${DECLARED} --node-rank 2`,
    ]) {
      expect(await nodes.on(0, wrapped('echo ran', flags)).ended).toMatchObject({ code: 2, stdout: '' })
    }
  })
})
