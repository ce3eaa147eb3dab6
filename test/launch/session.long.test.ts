/** Sessions that this process opens, as a launcher does. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { openSession, RankzeroError, type Session } from '../../lib/launch.ts'
import { read, type RunEvent } from '../../lib/read.ts'
import { CLIENT, envOf, PYTHON, script } from '../python/kit.ts'
import { applied, byKey } from '../query/followed.ts'
import { kill, Place, until } from '../scenario/harness.ts'
import { TwoHosts } from '../scenario/two-hosts.ts'

let place: Place
beforeEach(() => {
  place = new Place()
  for (const [name, value] of Object.entries({ ...place.env, RANKZERO_CLI: place.cli }))
    vi.stubEnv(name, value)
})
afterEach(() => {
  vi.unstubAllEnvs()
  place.dispose()
})

const INIT = 'import os, sys, time, rankzero; run = rankzero.init(config={"at": os.environ["MASTER_PORT"]})'
const WAIT = 'while not os.path.exists("stop"): time.sleep(0.05)'

const work = (session: Session, ranks: number[], code: string) =>
  Promise.all(
    ranks.map(async (rank) => {
      const worker = spawn(PYTHON, ['-c', code], { env: session.env(rank), cwd: place.root })
      await once(worker, 'exit')
      session.exited(rank, worker)
    }),
  )

async function collect(run: string, events: RunEvent[] = []): Promise<RunEvent[]> {
  for await (const event of read(run).follow({ cursor: events.at(-1)?.cursor })) events.push(event)
  return events
}

it('holds its key, continues its run at other sizes, and leaves the process as it was', async () => {
  const seen = () => [
    { ...process.env },
    process.eventNames().map((name) => [name, process.listenerCount(name)]),
  ]
  const before = seen()
  const options = { key: 'k', resume: 'allow', worldSize: 3 }
  const session = await openSession(options)
  const following = Array.fromAsync(session.follow())
  await expect(openSession(options)).rejects.toMatchObject({ code: 'COLLISION' })
  await work(session, [0, 1, 2], 'raise SystemExit(7)')
  await session.restart()
  await work(session, [0, 1, 2], `${INIT}\nfor i in range(6): run.log({"loss": 1}, i)`)
  await expect(session.restart({ worldSize: 0 })).rejects.toThrow(RankzeroError)
  await session.restart({ worldSize: 2 })
  expect(() => session.env(2)).toThrow('RANK cannot be 2')
  await work(session, [0, 1], `${INIT}\nrun.resume(2); run.log({"loss": 2}, 3)`)
  const run = { id: session.id, status: 'finished' }
  expect(await session.end()).toEqual({ ...run, runs: [{ ...run, links: {}, pending: [] }] })
  expect(seen()).toEqual(before)
  expect(place.rows().map(({ value, count }) => `${value}/${count}`)).toEqual(['1/3', '1/3', '1/3', '2/2'])
  const events = await following
  expect([applied(events), events.at(-1)]).toMatchObject([byKey(place.rows()), { status: 'finished' }])

  const next = await openSession({ ...options, worldSize: 1 })
  await work(next, [0], `${INIT}\nrun.resume(1); sys.exit(3)`)
  const failed = { id: session.id, status: 'failed' }
  expect([await next.end(), place.runs()]).toMatchObject([{ ...failed, runs: [failed] }, [session.id]])
  const printed = await place.run(['export', '--follow', '--cursor', events.at(-1)!.cursor])
  const later = (await collect(session.dir, events.slice(-1))).slice(1)
  expect(
    printed.stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toEqual(later)
  expect(later[0]).toMatchObject({ removed: [{ metric: 'loss', ranges: [[2, 3]] }] })
})

it.each([
  { nproc: 2 },
  { onHang: 'panic' },
  { backend: 'paper' },
  { worldSize: 1.5 },
  { nodes: 2, worldSize: 2 },
])('rejects %j', async (options) => {
  await expect(openSession(options as never)).rejects.toMatchObject({ name: 'RankzeroError', code: 'USAGE' })
  expect(place.runs()).toEqual([])
})

it('takes over wandb, delivers to a backend, and can be disabled', async () => {
  const code = 'import wandb; wandb.init().log({"loss": 1})'
  for (const mode of ['disabled', 'enabled'] as const) {
    await using session = await openSession({ mode, take: ['wandb'], backend: 'jsonl', exitTimeout: 60 })
    await work(session, [0], code)
  }
  expect([place.runs().length, place.rows()]).toMatchObject([1, [{ value: 1 }]])
  expect(place.status().backends).toContainEqual(expect.objectContaining({ name: 'jsonl', pending: 0 }))
})

it('keeps the key of a killed launcher until its workers exit, also before their init()', async () => {
  const worker = script(place, `import os, time\n${WAIT}\n${INIT}\nrun.log({"loss": 1})`)
  const launcher = `
import os, subprocess, sys
from rankzero.launch import open_session
subprocess.Popen([sys.executable, "${worker}"], env=open_session(key="k").env(0))
os.kill(os.getpid(), 9)`
  await once(place.start([PYTHON, '-c', launcher], envOf(place)).child, 'exit')
  await expect(openSession({ key: 'k' })).rejects.toMatchObject({ code: 'COLLISION' })
  place.stop()
  expect(await collect('k')).toMatchObject([
    { type: 'config' },
    { row: { value: 1 } },
    { status: 'finished' },
  ])
  await until('every process to exit', 60_000, () => place.processes().length === 0)
})

it('a follower outlasts an aggregator that dies before it knows any other process', async () => {
  const session = await openSession()
  const aggregator = await place.one('aggregator')
  kill(aggregator)
  await until('its exit', 60_000, () => !place.processes().includes(aggregator))
  const following = collect(session.dir)
  await work(session, [0], `${INIT}\nrun.log({"loss": 1})`)
  await session.end()
  expect(await following).toMatchObject([{ type: 'config' }, { row: { value: 1 } }, { status: 'finished' }])
})

it('a follower can be aborted, outlasts a killed aggregator, and sees an interruption', async () => {
  const session = await openSession()
  const working = work(session, [0], `${INIT}\nwhile True: run.log({"loss": 1}); time.sleep(0.02)`)
  const idle = read(session.dir).follow({ metrics: [], signal: AbortSignal.timeout(50) })
  await expect(idle.next()).rejects.toMatchObject({ name: 'TimeoutError' })
  const events: RunEvent[] = []
  const following = collect(session.dir, events)
  await until('rows', 60_000, () => events.length > 0)
  kill(await place.one('aggregator'))
  await until('a successor', 60_000, () => place.picture()?.term === 2)
  await expect.poll(() => events.length).toBeGreaterThan(events.length)
  for (const signal of ['SIGSTOP', 'SIGKILL'] as const) for (const pid of place.processes()) kill(pid, signal)
  await Promise.all([working, following])
  expect([applied(events), events.at(-1)]).toMatchObject([byKey(place.rows()), { status: 'interrupted' }])
  await expect(session.end()).rejects.toThrow("the session's supervisor has exited")
})

it.each([true, false])(
  'two nodes make one run of two attempts; they share a directory: %s',
  async (shared) => {
    const two = await TwoHosts.make({ shared, metrics: 1, steps: 0, rate: 0 })
    onTestFinished(() => two.dispose())
    // The files stand for the workers' rendezvous.
    const worker = script(
      place,
      `${INIT}
import glob
attempt = "${place.root}/met-%d-" % run.world_size
open(attempt + str(run.rank), "w")
while len(glob.glob(attempt + "*")) < run.world_size: time.sleep(0.05)
run.log({"loss": run.rank}, 4 - run.world_size)
sys.exit(run.world_size - 2)`,
    )
    const launcher = `
import subprocess, sys
from rankzero.launch import open_session
node = int(sys.argv[1])
with open_session(key="k", resume="allow", head="h0", nodes=2, node_rank=node, world_size=4) as session:
    for local in (2, 1):
        ranks = range(node * local, (node + 1) * local)
        workers = [subprocess.Popen([sys.executable, "${worker}"], env=session.env(rank)) for rank in ranks]
        for rank, each in zip(ranks, workers): session.exited(rank, each.wait(), each.pid)
        if local == 2: session.restart(2)
print(*session.end()[:2])`
    const ended = await Promise.all(
      [1, 0].map(
        (node) =>
          two.net.start(node, [PYTHON, '-c', launcher, `${node}`], { ...two.envOf(node), PYTHONPATH: CLIENT })
            .ended,
      ),
    )
    const run = two.place.runs().join()
    expect(ended).toMatchObject([{ stdout: `${run} None\n` }, { stdout: `${run} finished\n` }])
    expect(two.place.rows()).toMatchObject([
      { value: 1.5, count: 4 },
      { value: 0.5, count: 2 },
    ])
  },
)
