/** Several groups of processes, and pools, in one run. */
import { existsSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import { kill, Place, until } from './harness.ts'

let place: Place
afterEach(() => place.dispose())

const PYTHONPATH = resolve(import.meta.dirname, '../../lib/python')
/** Its arguments are the options of init() as JSON, and code to run. */
const WORKER =
  'import json, os, sys, time, rankzero; run = rankzero.init(**json.loads(sys.argv[1])); ' +
  'exec(sys.argv[2])'

const python = (options: object, code: string): string =>
  `python3 -c '${WORKER}' '${JSON.stringify(options)}' '${code}'`
const together = (commands: readonly string[]): string[] => [
  '/bin/sh',
  '-c',
  `${commands.map((command) => `${command} &`).join(' ')} wait`,
]
const group = (role: string, size: number, code: string): string[] =>
  Array.from({ length: size }, (_, rank) => python({ role, rank, world_size: size }, code))

it('merges trainers and rollout workers separately', async () => {
  place = new Place({ PYTHONPATH })
  const code = 'for step in range(10): run.log({"x": run.rank}, step=step)'
  const job = together([...group('trainer', 2, code), ...group('rollout', 3, code)])
  const { stderr } = await place.run(['run', '--', ...job])
  expect(place.status(), stderr).toMatchObject({ status: 'finished', books: { merged: 50, rejected: 0 } })
  for (const [role, size, value] of [
    ['trainer', 2, 0.5],
    ['rollout', 3, 1],
  ] as const) {
    expect(place.rows('latest', '--role', role)).toMatchObject(
      Array.from({ length: 10 }, () => ({ role, value, count: size, expected: size })),
    )
  }
  expect((await place.run(['status'])).stdout).toMatch(/rollout: 3 of 3, finished\n +trainer: 2 of 2/)
  const read = 'import rankzero; print(set(rankzero.read().points(role="trainer")["role"]))'
  expect((await place.run(['/usr/bin/env', 'python3', '-c', read])).stdout).toBe("{'trainer'}\n")
})

it.each([true, false])('warns about a live rank conflict (supervised: %s)', async (supervised) => {
  place = new Place({ PYTHONPATH })
  const code = 'while not os.path.exists("stop"): run.log({"x": 1}); time.sleep(0.1)'
  const worker = python(supervised ? { rank: 0, world_size: 2 } : {}, code)
  const job = together([worker, worker])
  const started = supervised
    ? place.start(['run', '--', ...job])
    : place.start(job, {
        RANK: '0',
        WORLD_SIZE: '2',
        LOCAL_WORLD_SIZE: '2',
        MASTER_ADDR: '127.0.0.1',
        MASTER_PORT: '29517',
      })
  await until('the warning', 60_000, () => started.stderr().includes('rank conflict'))
  expect(started.stderr()).toContain('role=')
  place.stop()
  if (supervised) expect((await started.ended).stderr).toContain('two live processes log as rank 0')
})

it('merges the values of pool workers, and finishes although one is killed', async () => {
  place = new Place({ PYTHONPATH })
  const logs = (reward: number): string => `run.log({"reward": ${reward}}, step=0)`
  const workers = [0, 1, 2].map((reward) => python({ rank: 'auto' }, logs(reward)))
  const victim = python({ rank: 'auto' }, `${logs(3)}; time.sleep(600)`)
  const started = place.start(['run', '--', ...together([...workers, victim])])
  const last = await until('one worker to be left', 60_000, () => {
    const members = place.picture()?.members ?? []
    const live = members.filter(({ state }) => state === 'live')
    return members.length === 4 && live.length === 1 && live[0]!.admitted === 1 && live[0]
  })
  kill(last.pid)
  await started.ended
  expect(place.rows()).toMatchObject([{ value: 1.5, count: 4, expected: 4 }])
  expect(place.status()).toMatchObject({ status: 'finished', failed: [{ pid: last.pid, tolerated: true }] })
})

it('lists a pool worker that is killed before the agent has found it', async () => {
  place = new Place({ PYTHONPATH })
  const trainer = python({ rank: 0, world_size: 1 }, 'while not os.path.exists("stop"): time.sleep(0.05)')
  const victim = python({ role: 'rollout', rank: 'auto' }, 'run.log({"x": 1}); os.kill(os.getpid(), 9)')
  const script = `${trainer} & until [ -e go ]; do sleep 0.05; done; ${victim}; touch gone; wait`
  const started = place.start(['run', '--', '/bin/sh', '-c', script])
  await until('the trainer', 60_000, () => place.picture()?.members.length === 1)
  const agent = await place.one('agent')
  process.kill(agent, 'SIGSTOP')
  writeFileSync(join(place.root, 'go'), '')
  await until('the kill', 60_000, () => existsSync(join(place.root, 'gone')))
  process.kill(agent, 'SIGCONT')
  place.stop()
  expect((await started.ended).stderr).toMatch(/rollout rank 0 .* exited with an unknown status/)
  expect(place.status()).toMatchObject({
    status: 'finished',
    failed: [{ role: 'rollout', cause: 'unknown', lastStep: 0, tolerated: true }],
  })
})

it('keeps the artifacts, histograms, texts and audits of two roles apart', async () => {
  place = new Place({ PYTHONPATH })
  const code =
    'shard = "%s-%d" % (run.role, run.rank); open(shard, "w").write(shard); ' +
    'run.artifact("ckpt", shard, step=1, sharded=True); run.histogram("h", [len(run.role)], step=1); ' +
    'run.text("text of " + shard); run.log({"x": len(run.role)}, step=1)'
  await place.run(['run', '--', ...together([...group('actor', 2, code), ...group('learner', 1, code)])])
  const printed = async (...args: string[]): Promise<string> => (await place.run(args)).stdout
  expect(
    place
      .status()
      .artifacts?.newest.map(({ files }) => files)
      .sort(),
  ).toEqual([1, 2])
  const run = read('latest', { dir: place.dir })
  const histograms = ['h', 'h/role/actor', 'h/role/learner'].flatMap((name) => [...run.histograms(name)])
  expect(histograms.map(({ ranks }) => ranks.join()).sort()).toEqual(['0', '0,1'])
  expect(await printed('console', '--role', 'learner')).toBe('learner rank 0: text of learner-0\n')
  expect(await printed('runs')).toMatch(/actor 2, learner 1 .*(x\/role\/learner 7|x\/role\/actor 5)/)
  expect((await printed('audit')).match(/^\w+ +\d(?= +1 +ended)/gm)?.map((line) => line.split(/ +/))).toEqual(
    [
      ['actor', '0'],
      ['actor', '1'],
      ['learner', '0'],
    ],
  )
})

/** A Node process that calls init() with these options, and then runs the code. */
function node(options: object, code: string): string {
  const program =
    `import * as fs from "node:fs"; import { init } from "${resolve(place.cli, '../../index.js')}"; ` +
    `const run = init(${JSON.stringify(options)}); ${code}`
  return `${process.execPath} --input-type=module -e '${program}'`
}

it('puts unrelated Node and Python pool processes into the run with their key', async () => {
  place = new Place({ PYTHONPATH })
  const env = { RANKZERO_CLI: place.cli, RANKZERO_EXIT_TIMEOUT: '60' }
  const pool = { key: 'k', role: 'rollout', rank: 'auto' }
  const done = await Promise.all(
    [
      node({ key: 'k', resume: 'allow', role: 'trainer' }, 'run.log({ x: 10 }, { step: 0 })'),
      node(pool, 'run.log({ x: 1 }, { step: 0 })'),
      node(pool, 'run.log({ x: 2 }, { step: 0 })'),
      python(pool, 'run.log({"x": 6}, step=0)'),
    ].map((command) => place.run(['/bin/sh', '-c', command], env)),
  )
  expect(done.map(({ code, stderr }) => [code, stderr])).toEqual(Array.from({ length: 4 }, () => [0, '']))
  await until('the run has ended', 60_000, () => place.picture()?.state === 'ended')
  expect(place.runs()).toHaveLength(1)
  expect(
    place
      .rows()
      .map(({ role, value, count }) => [role, value, count])
      .sort(([a], [b]) => String(a).localeCompare(String(b))),
  ).toEqual([
    ['rollout', 3, 3],
    ['trainer', 10, 1],
  ])
})

it('warns a Node process about a live rank conflict', async () => {
  place = new Place()
  const worker = node(
    { rank: 0, worldSize: 2 },
    'setInterval(() => fs.existsSync("stop") ? process.exit() : run.log({ x: 1 }), 100)',
  )
  const started = place.start(['run', '--', ...together([worker, worker])])
  await until('the warning', 60_000, () => started.stderr().includes('rank conflict: another live process'))
  place.stop()
  expect((await started.ended).stderr.match(/rank conflict: another live process/g)).toHaveLength(1)
})

it('lets a pool of rankzero run outlive a worker with --on-failure continue', async () => {
  place = new Place({ PYTHONPATH })
  const code =
    'run.log({"x": 1}, step=0); assert os.environ["RANK"] != "0"\n' +
    'while not os.path.exists("stop"): time.sleep(0.05)'
  const started = place.start([
    'run',
    '--role',
    'rollout',
    '--nproc',
    '2',
    '--on-failure',
    'continue',
    '--',
    'python3',
    '-c',
    WORKER,
    '{"rank": "auto"}',
    code,
  ])
  await until('the failure', 60_000, () => Boolean(place.picture()?.failed.length))
  place.stop()
  expect((await started.ended).code).toBe(1)
  expect(place.rows()).toMatchObject([{ role: 'rollout', count: 2 }])
  expect(place.status()).toMatchObject({ status: 'finished', failed: [{ tolerated: true }] })
})

it('reports the failure of a pool worker once, not again after a resume', async () => {
  place = new Place({ PYTHONPATH })
  const trainer = python({ role: 'trainer' }, 'run.log({"x": 1})')
  const worker = python({ role: 'rollout', rank: 'auto' }, 'run.log({"x": 1}); sys.exit(3)')
  const run = ['run', '--key', 'k', '--resume', 'allow', '--']
  const first = await place.run([...run, '/bin/sh', '-c', `${worker}; ${trainer}`])
  expect(first.stderr).toContain('first failure')
  const second = await place.run([...run, '/bin/sh', '-c', trainer])
  expect(second.stderr).not.toContain('first failure')
  expect(place.status()).toMatchObject({ status: 'finished', failed: [{ role: 'rollout', tolerated: true }] })
})
