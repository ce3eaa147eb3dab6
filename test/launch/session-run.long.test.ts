/** `session.run()` ends like `rankzero run --nproc`, and `env()` alone never turns a failure into success. */
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { TwoNodes } from '../launchers/two-nodes.ts'
import { envOf, PYTHON, script, VENV_PYTHON } from '../python/kit.ts'
import { CLI, Place } from '../scenario/harness.ts'

const INIT = 'import os, sys, time, rankzero; run = rankzero.init(); run.log({"loss": 1}, 0)'
/** Rank 1 continues once rank 0 has logged, which then sleeps. */
const ON_RANK_1 = `${INIT}
if run.rank == 0: open("logged", "w"), time.sleep(600)
while not os.path.exists("logged"): time.sleep(0.05)`
const READY = `${ON_RANK_1}\nprint("ready", flush=True); time.sleep(600)`
const HANG = `${INIT}
import torch, torch.distributed as dist
dist.init_process_group("gloo")
for step in range(1, 9):
    if (step, run.rank) == (5, 1): time.sleep(600)
    dist.all_reduce(torch.ones(1)), run.log({"loss": 1}, step)`

function newPlace(code: string): Place {
  const place = new Place()
  onTestFinished(() => place.dispose())
  script(place, code)
  return place
}

/** In a process group of its own, as in a terminal. */
const start = (place: Place, ...argv: string[]) =>
  place.start(['/usr/bin/setsid', ...argv], {
    ...envOf(place),
    RANKZERO_ON_HANG: 'abort',
    RANKZERO_WEBHOOK_TOKEN: 'hidden-token',
  })

function inNode(place: Place, body: string, python = PYTHON) {
  const code = `import { spawnSync } from 'node:child_process'
import { openSession } from '${join(CLI, '../../launch.js')}'
const [session, train] = [await openSession({ worldSize: 2 }), ['${python}', 'train.py']]
const spawn = (rank) => spawnSync(train[0], ['train.py'], { env: session.env(rank) })
${body}`
  return start(place, process.execPath, script(place, code, 'launch.mjs'))
}

const IN_PYTHON = `import json, sys, rankzero.launch
with rankzero.launch.open_session(world_size=2) as session:
    print(json.dumps(session.run([sys.executable, "train.py"]), separators=",:"), file=sys.stderr)`

const LAUNCHERS = [
  (place: Place, python: string) =>
    start(place, ...place.command, 'run', '--nproc', '2', '--', python, 'train.py'),
  (place: Place, python: string) =>
    inNode(place, 'console.error(JSON.stringify(await session.run(train))); await session.end()', python),
  (place: Place, python: string) => start(place, python, '-c', IN_PYTHON),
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
    [
      '100 MB of output',
      `${INIT}\nfor i in range(100_000 * run.rank): print(i, "x" * 999)`,
      'finished',
      /\[\]/,
    ],
    ['a hang', HANG, 'failed', /"SIG(KILL|TERM|ABRT)"/],
    ['Ctrl-C', READY, 'killed', /0–1: KeyboardInterrupt/],
  ])('ends like --nproc after %s', async (_, code, status, result) => {
    const seen: object[] = []
    for (const launch of LAUNCHERS) {
      const place = newPlace(code)
      const job = launch(place, code === HANG ? VENV_PYTHON : PYTHON)
      if (code === READY) await expect.poll(job.stdout).toContain('ready')
      if (code === READY) process.kill(-job.child.pid!, 'SIGINT')
      const { stdout, stderr } = await job.ended
      if (launch !== LAUNCHERS[0]) expect(stderr).toMatch(result)
      const { findings = [], status: own } = place.status()
      seen.push({
        stdout: createHash('sha1').update(stdout).digest('hex'),
        status: own,
        findings: findings.map(({ kind, ranks }) => [kind, ranks]),
      })
    }
    expect(seen).toEqual(LAUNCHERS.map(() => Object.assign({}, seen[0], { status })))
  })

  it('refuses a missing program like --nproc', async () => {
    const [cli, node] = [newPlace(''), newPlace('')]
    const wrapped = await start(cli, ...cli.command, 'run', '--nproc', '2', '--', 'absent').ended
    const { stdout } = await inNode(
      node,
      `await session.run(['absent']).catch(({ message }) => console.log(message)); await session.end()`,
    ).ended
    expect([wrapped.code, stdout]).toEqual([127, expect.stringContaining('absent')])
    expect(wrapped.stderr).toContain(stdout.trim())
    // The command checks before it opens a run. The session has one already.
    expect([cli.runs(), node.status().status]).toEqual([[], 'failed'])
  })

  it('can be aborted in Python', async () => {
    const place = newPlace(READY)
    const code = `import os, signal, sys, threading, rankzero.launch
abort = threading.Event()
signal.signal(signal.SIGUSR1, lambda *_: abort.set())
with rankzero.launch.open_session(world_size=2) as session:
    print(*session.run([sys.executable, "train.py"], abort=abort)[:2], session.end().status)`
    const job = start(place, PYTHON, '-c', code)
    await expect.poll(job.stdout).toContain('ready')
    job.child.kill('SIGUSR1')
    expect((await job.ended).stdout).toContain('[] True killed')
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
    console.log(...Object.values(await next.end()).slice(0, 2), next.dir === session.dir)`,
  ).ended
  expect(stdout).toBe(`TimeoutError\n${place.runs().join()} finished true\n`)
})

it('reports a crash that follows the death of a launcher that spawns', async () => {
  const place = newPlace(`${INIT}\nos.kill(os.getppid(), 9); time.sleep(2); 1 / 0`)
  await inNode(place, 'spawn(0)').ended
  await expect.poll(() => place.processes()).toEqual([])
  expect(place.status()).toMatchObject({ status: 'failed', findings: [{ kind: 'crash', ranks: [0] }] })
})

it.each([
  [0, 'finished'],
  [1, 'failed'],
])('keeps the status after exit code %i if the next session starts no worker', async (exit, status) => {
  const code = `import subprocess, sys, rankzero.launch
for has_work in (True, False):
    with rankzero.launch.open_session(key="k", resume="allow") as session:
        if has_work: session.end(subprocess.run([sys.executable, "train.py"], env=session.env(0)))
    print(session.end().status)`
  const { stdout } = await start(newPlace(`${INIT}; sys.exit(${exit})`), PYTHON, '-c', code).ended
  expect(stdout).toBe(`${status}\n${status}\n`)
})

it('keeps secrets out of variables()', async () => {
  const body = `const own = await openSession({ passKeys: true })
    console.log([own.env(0), own.variables(0)].map((env) => JSON.stringify(env).includes('hidden-token')))
    await Promise.all([own.end(), session.end()])`
  expect((await inNode(newPlace(''), body).ended).stdout).toBe('[ true, false ]\n')
})

it('lets elastic_launch() assign the ranks', async () => {
  const place = newPlace(INIT)
  const code = `import os, sys, rankzero.launch
from torch.distributed.launcher import LaunchConfig, elastic_launch
with rankzero.launch.open_session() as session:
    os.environ.update(session.env())
    config = LaunchConfig(1, 1, 2, rdzv_backend="c10d", rdzv_endpoint="localhost:0")
    elastic_launch(config, sys.executable)("train.py")`
  await start(place, VENV_PYTHON, '-c', code).ended
  expect([place.status(), ...place.rows()]).toMatchObject([{ status: 'finished' }, { count: 2 }])
})

it('has followers that wait for a run', async () => {
  const place = newPlace('import rankzero; rankzero.init(key="k").log({"x": 1})')
  const inJs = `import { waitForRun } from '${join(CLI, '../../read.js')}'
    await waitForRun('k', { signal: AbortSignal.timeout(3000) }).catch(({ name }) => console.error(name))
    for await (const event of (await waitForRun('k')).follow()) console.log(JSON.stringify(event))`
  const inPython =
    'import json, rankzero\nfor e in rankzero.read("k", wait=True).follow(): print(json.dumps(e))'
  const followers = [
    start(place, process.execPath, script(place, inJs, 'follow.mjs')),
    start(place, PYTHON, '-c', inPython),
    start(place, ...place.command, 'export', 'k', '--follow', '--wait'),
  ]
  await expect.poll(followers[0]!.stderr).toBe('TimeoutError\n')
  await start(place, PYTHON, 'train.py').ended
  for (const { ended } of followers) {
    const events = (await ended).stdout.match(/.+/g)?.map((line): unknown => JSON.parse(line))
    expect(events).toMatchObject([{ row: { value: 1 } }, { status: 'finished' }])
  }
})

const launchWith = (nodes: TwoNodes) => `${join(nodes.place.command[0]!, '../python')} launch.py`

it('runs on two nodes, and restarts on one', async (context) => {
  const nodes = await TwoNodes.make(context)
  nodes.write(
    'train.py',
    `import glob, sys, time, rankzero
run = rankzero.init()
run.log({"loss": 10 * run.world_size + run.rank}, 2 - run.world_size)
open("met-%d" % run.rank, "w")
while len(glob.glob("met-*")) < 2: time.sleep(0.05)
sys.exit(run.world_size - 1)`,
  )
  nodes.write(
    'launch.py',
    `import os, rankzero.launch
node = int(os.environ["NODE"])
with rankzero.launch.open_session(key="k", head="h0", nodes=2, node_rank=node, world_size=2) as session:
    assert session.run(["python", "train.py"]).failures[0].rank == node
    if node == 0: session.restart(1, nodes=1), session.run(["python", "train.py"])`,
  )
  await nodes.ok(...nodes.onBoth(launchWith(nodes)))
  await nodes.expectRuns({ status: 'finished', values: [10, 20, 21] })
})

it.concurrent.for([0, 1])('has rank %i warn while it cannot reach the session', async (rank, context) => {
  const nodes = await TwoNodes.make(context, 'separate disks without a secret')
  nodes.write('train.py', `${INIT}\nwhile True: run.log({"loss": 1}), time.sleep(0.2)`)
  nodes.write(
    'launch.py',
    `import os, shlex, subprocess, rankzero.launch
variables = map("=".join, (session := rankzero.launch.open_session(world_size=2)).variables(${rank}).items())
subprocess.call(["ssh", "h1", shlex.join(["env", *variables, "python", os.path.abspath("train.py")])])`,
  )
  const job = nodes.on(0, launchWith(nodes))
  await context.expect.poll(job.stderr).toContain('cannot reach the head node')
  expect(job.child.exitCode).toBeNull()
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
  await nodes.ok(nodes.on(0, launchWith(nodes)))
  await nodes.expectRuns({ status: 'finished', values: [1] })
})

it.each([
  [2, 1],
  [1, 0],
])('after restart(), seed %i replaces seed 1 with %i warnings', async (seed, warnings) => {
  // Both ranks log before one fails, because a restarted rank would fill a vacancy in the first launch.
  const place = newPlace(`import glob, os, sys, time, rankzero
rankzero.init(config={"seed": sys.argv[1]}).log({"loss": 1}, 0)
open("logged-%s-%d" % (sys.argv[2], os.getpid()), "w").close()
while len(glob.glob("logged-%s-*" % sys.argv[2])) < 2: time.sleep(0.05)
sys.exit(int(sys.argv[2]))`)
  const body = `await session.run([...train, '1', '1'])
await session.restart()
await session.run([...train, '${seed}', '0'])
await session.end()`
  const { stderr } = await inNode(place, body).ended
  expect(stderr.match(/launch 2 replaced the values of 'loss'/g) ?? [], stderr).toHaveLength(warnings)
})
