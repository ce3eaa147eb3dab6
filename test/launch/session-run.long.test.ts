/** `session.run()` ends like `rankzero run --nproc`, and `env()` alone never turns a failure into success. */
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { TwoNodes } from '../launchers/two-nodes.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, Place } from '../scenario/harness.ts'

const INIT = 'import os, sys, time, rankzero; run = rankzero.init(); run.log({"loss": 1}, 0)'
/** Rank 1 goes on once rank 0 has logged, which then sleeps. */
const ON_RANK_1 = `${INIT}
if run.rank == 0: open("logged", "w"), time.sleep(600)
while not os.path.exists("logged"): time.sleep(0.05)`
const READY = `${ON_RANK_1}\nprint("ready", flush=True); time.sleep(600)`

function newPlace(code: string): Place {
  const place = new Place()
  onTestFinished(() => place.dispose())
  script(place, code)
  return place
}

/** In a process group of its own, as in a terminal. */
const start = (place: Place, ...argv: string[]) => place.start(['/usr/bin/setsid', ...argv], envOf(place))

function inNode(place: Place, body: string) {
  const code = `import { spawnSync } from 'node:child_process'
import { openSession } from '${join(CLI, '../../launch.js')}'
const [session, train] = [await openSession({ worldSize: 2 }), ['${PYTHON}', 'train.py']]
const spawn = (rank) => spawnSync(train[0], ['train.py'], { env: session.env(rank) })
${body}`
  return start(place, process.execPath, script(place, code, 'launch.mjs'))
}

const IN_PYTHON = `import json, sys, rankzero.launch
with rankzero.launch.open_session(world_size=2) as session:
    print(json.dumps(session.run([sys.executable, "train.py"]), separators=",:"), file=sys.stderr)`

const LAUNCHERS = [
  (place: Place) => start(place, ...place.command, 'run', '--nproc', '2', '--', PYTHON, 'train.py'),
  (place: Place) =>
    inNode(place, 'console.error(JSON.stringify(await session.run(train))); await session.end()'),
  (place: Place) => start(place, PYTHON, '-c', IN_PYTHON),
]

describe('session.run()', () => {
  it.each([
    ['success', `${INIT}\nif run.rank: print("done")`, 'finished', /\[\]/],
    [
      'an import error',
      'import os\nif os.environ["RANK"] == "1": import absent',
      'failed',
      /"ModuleNotFoundError"/,
    ],
    ['an exception', `${ON_RANK_1}\n1 / 0`, 'failed', /"ZeroDivisionError"/],
    ['a killed worker', `${ON_RANK_1}\nos.kill(os.getpid(), 9)`, 'failed', /"SIGKILL"/],
    ['much output', `${INIT}\nfor i in range(10_000 * run.rank): print(i, "x" * 100)`, 'finished', /\[\]/],
    ['Ctrl-C', READY, 'killed', /0–1: KeyboardInterrupt/],
  ])('ends like --nproc after %s', async (_, code, status, result) => {
    const seen: object[] = []
    for (const launch of LAUNCHERS) {
      const place = newPlace(code)
      const job = launch(place)
      if (code === READY) await expect.poll(job.stdout).toContain('ready')
      if (code === READY) process.kill(-job.child.pid!, 'SIGINT')
      const { stdout, stderr } = await job.ended
      if (launch !== LAUNCHERS[0]) expect(stderr).toMatch(result)
      const { findings = [], status: own } = place.status()
      seen.push({ stdout, status: own, findings: findings.map(({ kind, ranks }) => [kind, ranks]) })
    }
    expect(seen).toEqual(LAUNCHERS.map(() => Object.assign({}, seen[0], { status })))
  })

  it('stops its workers when the launcher is killed', async () => {
    const place = newPlace(READY)
    const job = inNode(place, 'await session.run(train)')
    await expect.poll(job.stdout).toContain('ready')
    job.child.kill('SIGKILL')
    await expect.poll(() => place.processes()).toEqual([])
    expect(place.status().status).toBe('killed')
  })

  it('rejects a missing program, and places each call like a line of a script', async () => {
    const place = newPlace(
      'import os, rankzero; rankzero.init(name=os.environ["N"] + os.getcwd()).log({"x": 1})',
    )
    const { stdout } = await inNode(
      place,
      `await session.run(['absent']).catch(({ code }) => console.log(code))
      const command = [train[0], process.cwd() + '/train.py']
      for (const N of 'ab') await session.run(command, { cwd: '/', env: { N, PYTHONPATH: 'other' } })
      await session.end()`,
    ).ended
    expect([stdout, ...place.runs().map((run) => place.picture(run))]).toMatchObject([
      'NOT_FOUND\n',
      { name: 'a/', status: 'finished' },
      { name: 'b/', status: 'finished' },
    ])
  })
})

const BOTH = 'spawn(0), spawn(1)'
const FIRST_ATTEMPT = 'import os\nis_first = os.environ["TORCHELASTIC_RESTART_COUNT"] == "0"'
const TWICE = `${BOTH}; await session.restart(); ${BOTH}`

it.each([
  ['no worker', '', '', {}, 'lost'],
  ['no worker and exit code 0', '', '', { exitCode: 0 }, 'finished'],
  ['an import error and exit code 0', 'import absent', BOTH, { exitCode: 0 }, 'failed'],
  ['an exit before init()', 'exit(2)', BOTH, {}, /lost|failed/],
  ['an exit after end()', `${INIT}; run.end(); sys.exit(2)`, BOTH, {}, 'failed'],
  [
    'a silent second attempt',
    `${FIRST_ATTEMPT}\nif not is_first: os._exit(1)\n${INIT}`,
    TWICE,
    {},
    /lost|failed/,
  ],
  [
    'a recovery and exit code 1',
    `${FIRST_ATTEMPT}\n${INIT}; assert not is_first`,
    TWICE,
    { exitCode: 1 },
    'failed',
  ],
  ['a recovery', `${FIRST_ATTEMPT}\n${INIT}; assert not is_first`, TWICE, {}, 'finished'],
  ['logging on rank 0 only', INIT, 'spawn(0)', {}, 'finished'],
  [
    'a signal that spawnSync saw',
    `${INIT}; run.end(); os.abort()`,
    'session.exited(0, spawn(0))',
    {},
    'failed',
  ],
])('a launcher that spawns ends as it should after %s', async (_, code, body, outcome, status) => {
  const end = `console.log((await session.end(${JSON.stringify(outcome)})).status)`
  expect((await inNode(newPlace(code), `${body}\n${end}`).ended).stdout).toMatch(status)
})

it('names the run that the script has resumed, and can abort a wait for the key', async () => {
  const place = newPlace('import rankzero; rankzero.init(key="k", resume="allow").log({"x": 1})')
  const { stdout } = await inNode(
    place,
    `await session.run(train)
    const signal = AbortSignal.timeout(2000)
    const holder = await openSession({ key: 'held', dir: 'other' })
    await openSession({ key: 'held', dir: 'other', onCollision: 'wait', signal })
      .catch(({ name }) => console.log(name))
    await Promise.all([session.end(), holder.end()])
    const next = await openSession()
    await next.run(train)
    console.log(...Object.values(await next.end()), next.dir === session.dir)`,
  ).ended
  expect(stdout).toBe(`TimeoutError\n${place.runs().join()} finished true\n`)
})

it.for([
  ['in a container', '', 'unshare -pmf --mount-proc sh inside.sh'],
  ['on another host', 'head="h0"', 'ssh h1'],
])('delivers the data of a worker %s', async ([, head, prefix], context) => {
  const nodes = await TwoNodes.make(context)
  nodes.write('inside.sh', 'mount -t tmpfs none /dev/shm; mount -t tmpfs none ~/.rankzero; eval "exec $*"')
  nodes.write(
    'launch.py',
    `import shlex, subprocess, rankzero.launch
with rankzero.launch.open_session(${head}) as session:
    variables = map("=".join, session.variables(0).items())
    command = shlex.join(["env", *variables, "python", "-c", '${INIT}'])
    session.exited(0, subprocess.call([*"${prefix}".split(), command]))`,
  )
  await nodes.ok(nodes.on(0, `${join(nodes.place.command[0]!, '../python')} launch.py`))
  await nodes.expectRuns({ status: 'finished', values: [1] })
})
