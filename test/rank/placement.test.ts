/** Guarantee 8: which run each launch gets. Both clients replay every log of this file. */
import { expect, it } from 'vitest'
import { identify, namedOf, place, retriableBases, startOf, type Env } from '../../lib/rank/index.ts'
import { python } from '../python/kit.ts'
import { sized } from '../setup/tier.ts'
import { byHand, byMpirun, byTorchrun, FACTS, HOME, JobLog, type Call } from './job-log.ts'
import { generate } from './scripts.ts'
import { firstFault, simulate } from './simulate.ts'

/** What the process does before the next one calls `init()`. By default, it finishes and exits. */
type Step = Call & {
  after?:
    | 'lives'
    | 'fails'
    | 'fails after end()'
    | 'is killed'
    | 'raises'
    | 'trains'
    | 'dies in its second run'
}

const rank = (n: number, more: Step = {}, port = 0): Step => ({ env: byHand(n, 2, port), ...more })
const pair = (more: Step = {}, port = 0): Step[] => [rank(0, more, port), rank(1, more, port)]
const torchrun = (n: number, launcher: number, more: Step = {}, restarts = 0, world = 2): Step => ({
  env: byTorchrun(byHand(n, world, restarts), launcher, restarts),
  ...more,
})
const onNodes = (nodes: number, more: Step = {}): Step => ({ env: byHand(0, nodes, 0, 1), ...more })
const elastic = (n: number, world: number, more: Step = {}, port = 1): Step => {
  const variables = { RANK: n, SIZE: world, LOCAL_SIZE: world, ELASTIC: 1, GLOO_RENDEZVOUS_PORT: port }
  const env = Object.entries(variables).map(([name, value]) => [`HOROVOD_${name}`, `${value}`])
  return { env: Object.fromEntries(env), after: 'lives', ...more }
}
const [X, Y] = [{ config: 'x' }, { config: 'y' }]
const [LIVES, FAILS] = [{ after: 'lives' }, { after: 'fails' }] as const
const TEST = { script: 'test' }
const RESUMED = { resumes: 'job' } as const
const BY_KEY = { code: { key: 1 }, resumes: 'key' } as const
const named = (name: string, more: Step = {}): Step => ({ code: { name }, ...more })
const from = (resume: string, more: Step = {}): Step => ({
  args: ['--resume', resume],
  config: { resume },
  ...more,
})

/** The run of each process as a letter, A being the job's first, and the last verdict that was made. */
const CASES: [what: string, Step[], runs: string, verdict: string][] = [
  ['ranks with different names', [rank(0, { code: { name: 'a' } }), rank(1, Y)], 'AA', 'first'],
  ['two stages on one port', [...pair(X), ...pair(Y)], 'AABB', 'config'],
  ['a rank that is a program ahead', [rank(0, X), rank(0, Y), rank(1, X), rank(1, Y)], 'ABAB', 'config'],
  ['… with equal configs', [rank(0, LIVES), rank(1), rank(1)], 'AAB', 'repeat'],
  ['trials on two ports', [rank(0, LIVES), rank(1, LIVES, 1), rank(1), rank(0, {}, 1)], 'ABAB', 'running'],
  ['a duplicate of a live rank', [...pair(LIVES), rank(1)], 'AAA', 'first'],
  ['rank 0 only, then all ranks', [torchrun(0, 1, X), torchrun(1, 2, Y), torchrun(0, 2, Y)], 'ABB', 'config'],
  ['… by hand', [rank(0, X), ...pair(Y)], 'ABB', 'config'],
  ['a config on rank 0 only', [rank(0, X), rank(1), rank(1), rank(0, Y)], 'AABB', 'config'],
  ['a new script with an equal config', [X, { ...X, ...TEST }], 'AB', 'script'],
  ['… in a resumed job', [X, { ...X, ...TEST, ...RESUMED }], 'AB', 'script'],
  ['… of a later run', [X, Y, { ...Y, ...TEST }], 'ABC', 'config'],
  ['a new script without a config', [{}, TEST], 'AB', 'script'],
  ['other arguments with an equal config', [X, { ...X, args: ['--test'] }], 'AB', 'arguments'],
  ['a command that repeats after a success', [X, X], 'AB', 'repeat'],
  ['… in a resumed job', [X, { ...X, ...RESUMED }], 'AA', 'resume'],
  ['… that fits two runs', [X, X, { ...X, ...RESUMED }], 'ABC', 'repeat'],
  ['… with a resume option', [X, from('a', X)], 'AB', 'arguments'],
  ['… that is in its config', [{}, from('a')], 'AB', 'config'],
  ['a command that repeats after a failure', [FAILS, {}], 'AB', 'failed'],
  ['… of a later run', [X, FAILS, {}], 'ABC', 'failed'],
  ['… and then after a success', [FAILS, {}, {}], 'ABC', 'repeat'],
  ['… and after its retry', [FAILS, from('a'), {}], 'AAB', 'config'],
  ['… with the resume option that it had', [from('a', FAILS), from('a')], 'AB', 'failed'],
  ['… with a key, but no resume', [{ ...FAILS, code: { key: 1 } }, { code: { key: 1 } }], 'AB', 'failed'],
  ['… on one rank, while the other lives', [rank(0, LIVES), rank(1, FAILS), rank(1)], 'AAB', 'failed'],
  ['… in a resumed job', [FAILS, RESUMED], 'AA', 'retry'],
  ['a resume by key', [{ code: { key: 1 } }, X, { ...BY_KEY, ...Y }], 'ABA', 'resume'],
  ['… of another run', [FAILS, BY_KEY], 'AB', 'name'],
  ["a resume by the first run's ID", [X, { ...BY_KEY, resumes: 'first' }], 'AA', 'resume'],
  ['another project', [{}, { code: { project: 'p' } }], 'AB', 'name'],
  ['a name in the environment', [{}, { labels: namedOf({ name: 'b' }) }], 'AB', 'name'],
  ['a variant after a failure', [FAILS, { args: ['--lr', '2'] }], 'AB', 'arguments'],
  ['another config after a failure', [FAILS, Y], 'AB', 'config'],
  ['another name after a failure', [named('a', FAILS), named('b', RESUMED)], 'AB', 'name'],
  ['… with a resume option', [named('a', FAILS), named('b', from('a'))], 'AA', 'retry'],
  ['… that another run has', [named('a', FAILS), named('b'), named('b', from('a'))], 'ABC', 'name'],
  [
    'many retries',
    [FAILS, ...Array.from({ length: 70 }, (_, n) => from(`c${n}`, FAILS))],
    'A'.repeat(71),
    'retry',
  ],
  ['fine-tunes of two checkpoints', [from('a', FAILS), from('b')], 'AB', 'config'],
  ['… which a resumed job takes for one', [from('a', FAILS), from('b', RESUMED)], 'AA', 'retry'],
  ['a new rank, which has no name', [named('a', FAILS), rank(1, RESUMED)], 'AB', 'config'],
  [
    'a training after a retry that was split off',
    [rank(0, { ...X, ...FAILS }), rank(1, FAILS), rank(1), rank(0, X), rank(0, X)],
    'AABBC',
    'repeat',
  ],
  ['a retry after a kill', [{ after: 'is killed' }, RESUMED], 'AA', 'retry'],
  ['a retry of a script that had ended its run', [{ after: 'fails after end()' }, RESUMED], 'AA', 'retry'],
  ['a retry after a test', [{ ...X, ...FAILS }, { ...X, ...TEST }, from('a', X)], 'ABA', 'retry'],
  ['a retry of the first run after another', [FAILS, X, from('a')], 'ABA', 'retry'],
  ['a retry of the newest run', [X, FAILS, { role: 'e' }, from('a')], 'ABAB', 'retry'],
  ['… and of no other', [X, FAILS, Y, from('a')], 'ABCD', 'config'],
  ['a restart by Ray', [named('a', FAILS), named('b', { managed: true })], 'AA', 'restart'],
  [
    'another command after a failure',
    [
      { ...FAILS, args: ['1'] },
      { ...Y, args: ['2'] },
    ],
    'AB',
    'config',
  ],
  [
    'an unknown command after a failure',
    [
      { ...FAILS, command: [] },
      { ...Y, command: [] },
    ],
    'AB',
    'config',
  ],
  ['a retry with another key', [{ ...FAILS, code: { key: 1 } }, { code: { key: 2 } }], 'AB', 'name'],
  ['a retry in another project', [FAILS, { code: { project: 'p' } }], 'AB', 'name'],
  ['a retry after a failure of the other rank', [rank(0), rank(1, FAILS), ...pair(RESUMED)], 'AAAA', 'retry'],
  [
    'a retry of one rank, then the next stage',
    [rank(0, { args: ['a'] }), rank(1, FAILS), rank(1, RESUMED), ...pair({ ...Y, args: ['b'] })],
    'AAABB',
    'config',
  ],
  ['a retry of several runs', [...pair({ after: 'dies in its second run' }), ...pair()], 'AABB', 'several'],
  ['a restart by torchrun', [torchrun(0, 1, LIVES), torchrun(0, 1, Y, 1)], 'AA', 'restart'],
  [
    '… that only another node has counted',
    [torchrun(0, 1, { after: 'is killed', worker: '0 5 1' }), torchrun(0, 1, { worker: '0 6 2' })],
    'AA',
    'restart',
  ],
  [
    '… unlike a repeat by the same worker',
    [torchrun(0, 1, { ...FAILS, worker: '0 5 1' }), torchrun(0, 1, { worker: '0 5 1' })],
    'AB',
    'failed',
  ],
  ['… with another size', [torchrun(0, 1), torchrun(2, 1, Y, 0, 3)], 'AA', 'restart'],
  ['… of a later run', [X, torchrun(0, 1, FAILS), torchrun(0, 1, X, 1)], 'ABB', 'restart'],
  ['… of two programs', [torchrun(0, 1, X), torchrun(0, 1, FAILS), torchrun(0, 1, X, 1)], 'ABC', 'several'],
  ['two programs under one torchrun', [torchrun(0, 1, X, 1), torchrun(0, 1, Y, 1)], 'AB', 'config'],
  ['an init() that raised', [{ after: 'raises' }, Y], 'AA', 'first'],
  ['a drop-in', [{}, { kind: 'drop-in' }], 'AB', 'drop-in'],
  ['… that repeats a failure', [FAILS, { kind: 'drop-in' }], 'AB', 'failed'],
  ['… with a resume option', [FAILS, from('a', { kind: 'drop-in' })], 'AA', 'retry'],
  [
    'a drop-in that resumes an ID',
    [FAILS, { kind: 'id', ...X }, { kind: 'id', ...X, args: ['b'] }],
    'AAA',
    'follows',
  ],
  ['multiprocessing trials', [{ ...FAILS, spawner: 1 }, { spawner: 1 }], 'AB', 'trial'],
  ['… of two ranks', [...pair({ spawner: 1 }), ...pair({ spawner: 1 })], 'AABB', 'trial'],
  [
    'spawned ranks of a retry',
    [...pair({ ...FAILS, spawner: 1 }), rank(0, from('a', { spawner: 2 }))],
    'AAA',
    'retry',
  ],
  [
    'spawned ranks of a test',
    [rank(0, { spawner: 1 }), rank(0, { spawner: 1, kind: 'evaluation' })],
    'AA',
    'follows',
  ],
  [
    '… that another script has spawned',
    [rank(0, { spawner: 1 }), rank(0, { spawner: 2, kind: 'evaluation' })],
    'AB',
    'repeat',
  ],
  [
    "a training after an evaluation, in a logger's ranks",
    [LIVES, ...(['evaluation', 'training'] as const).map((kind) => rank(0, { ...X, under: 'p', kind }))],
    'AAA',
    'follows',
  ],
  ['a training after a preparation', [{}, { ...TEST, kind: 'training' }], 'AB', 'script'],
  ['… after a failure', [FAILS, { kind: 'training', args: ['b'] }], 'AB', 'arguments'],
  ['… after another that has not said so', [{ kind: 'training' }, { kind: 'training' }], 'AB', 'repeat'],
  [
    "an integration's variant after a failure",
    [FAILS, { kind: 'evaluation', args: ['b'] }],
    'AB',
    'arguments',
  ],
  ['… from a checkpoint', [FAILS, { kind: 'continuation', args: ['b'] }], 'AB', 'arguments'],
  ["an integration's retry from a checkpoint", [FAILS, { kind: 'continuation' }], 'AA', 'retry'],
  ['… after a success', [{}, { kind: 'continuation' }], 'AB', 'repeat'],
  [
    '… from which the run began',
    [{ ...FAILS, kind: 'continuation' }, { kind: 'continuation' }],
    'AB',
    'failed',
  ],
  [
    'trainings and their tests',
    [{ after: 'trains' }, { kind: 'evaluation' }, { kind: 'training' }, { kind: 'evaluation' }],
    'ABCD',
    'training',
  ],
  ["a logger's program that runs again", [{ kind: 'side' }, { kind: 'side' }], 'AB', 'trial'],
  [
    "a logger's ranks",
    [LIVES, ...[X, {}, Y].map((one) => rank(0, { under: 'p', ...one }))],
    'AAAB',
    'config',
  ],
  ['two scripts with one key', [X, { ...LIVES, code: { key: 1 } }, { code: { key: 1 } }], 'ABB', 'key'],
  ['evaluations with a role', [X, Y, { role: 'e', ...X }, { role: 'e', ...Y }], 'ABAA', 'follows'],
  ['a role and a pool in a later stage', [X, LIVES, { role: 'e' }, { kind: 'pool' }], 'ABBB', 'first'],
  ['a role that is started again', [{ role: 'e', ...FAILS }, { role: 'e' }], 'AA', 'retry'],
  ['two of a role at once', [{ role: 'e', ...LIVES }, { role: 'e' }], 'AB', 'running'],
  [
    'ranks of a role on two ports',
    [rank(0, { role: 'e', ...LIVES }), rank(1, { role: 'e' }, 1)],
    'AA',
    'first',
  ],
  ['an unwrapped pod', [rank(0, X), rank(0, { ...Y, pinned: true })], 'AA', 'follows'],
  ['stages on the same nodes', [onNodes(2, X), onNodes(2, Y)], 'AB', 'config'],
  ['… with one command', [onNodes(2, X), onNodes(2, X)], 'AB', 'repeat'],
  ['… that may have failed on another node', [onNodes(2), onNodes(2, from('a'))], 'AA', 'retry'],
  ['… on more nodes', [onNodes(2, X), onNodes(3, Y)], 'AA', 'nodes'],
  ['… after a stage on one node', [X, onNodes(2, Y), onNodes(2)], 'AAB', 'config'],
  [
    '… that only rank 0 has seen',
    [0, 1].map((n) => ({ env: byHand(n, 4, n, 2), config: `${n}` })),
    'AA',
    'nodes',
  ],
  ['… on undeclared nodes', [X, onNodes(2, { ...Y, undeclared: true })], 'AB', 'config'],
  ['… on a peer, which follows its head', [X, onNodes(2, { ...Y, root: 'head' })], 'AA', 'first'],
  ['an elastic job that grows', [elastic(0, 2), elastic(1, 2), elastic(2, 3)], 'AAA', 'first'],
  ['… from one worker', [elastic(0, 1), elastic(1, 2)], 'AA', 'first'],
  ['… and replaces a worker', [elastic(0, 2, FAILS), elastic(1, 2), elastic(1, 2)], 'AAA', 'first'],
  ['… and the next one', [elastic(0, 1, { after: undefined }), elastic(0, 1, Y, 2)], 'AB', 'config'],
  ['… over ssh', [1, 2].map((n) => ({ env: byMpirun(0, 2, n, 1), config: `${n}` })), 'AA', 'nodes'],
]

function play(steps: Step[]): JobLog {
  const log = new JobLog()
  for (const { after, ...call } of steps) {
    const placed = log.init(call, after !== 'raises')
    if (after === 'trains') log.events.push({ trained: placed.base })
    if (after === 'dies in its second run') log.exit({ ...placed, nth: 1 }, 1)
    else if (after === 'fails after end()') log.exit(placed, 0, { failed: true })
    else if (after === 'is killed' || after === 'raises') log.exit(placed, null)
    else if (after !== 'lives') log.exit(placed, after === 'fails' ? 1 : 0)
  }
  return log
}

it.each(CASES)('%s', (_, steps, runs, verdict) => {
  const placed = [...place(play(steps).events).values()]
  const bases = [...new Set([HOME, ...placed.map(({ base }) => base)])]
  expect(placed.map(({ base }) => 'ABCD'[bases.indexOf(base)]).join('')).toBe(runs)
  expect(placed.findLast((one) => one.verdict !== 'joins')?.verdict).toBe(verdict)
})

it('tells all ranks of a later program, and none of the first, that the run holds a training', () => {
  const { events } = play([
    ...pair({ after: 'trains', spawner: 1 }),
    ...pair({ kind: 'evaluation', spawner: 1 }),
  ])
  expect([...place(events).values()].map((one) => one.followsTraining)).toEqual([false, false, true, true])
})

it('names the run that an earlier launch has given the key, but not that of its own launch', () => {
  const [, first, peer, next] = place(play([X, ...pair(BY_KEY), BY_KEY]).events).values()
  expect([first, peer, next].map((one) => one?.earlier)).toEqual(['', '', first?.base])
})

it('keeps a run open for a retry that is still in init() when a newer run begins', () => {
  const log = play([X, FAILS])
  const [retry, newer] = [log.init(RESUMED, false), log.init(Y)]
  expect(retriableBases(log.events)).toEqual(new Set([retry.base, newer.base]))
  log.exit(retry, 1)
  expect(retriableBases(log.events)).toEqual(new Set([newer.base]))
})

it('keeps the trainings of random launch scripts whole and apart', () => {
  expect(firstFault(200)).toBeNull()
})

const PYTHON = `
import json, sys
from rankzero._base.process import Facts
from rankzero._rank.claim import start_of
from rankzero._rank.detect import identify
from rankzero._rank.placement import place
logs, envs = json.load(sys.stdin)
facts = Facts(9, 0, "", 0, ())
placed = [list(place(events).values()) for events in logs]
print(json.dumps([placed, [start_of(env, facts, identify(env, facts), True) for env in envs]]))`

it('the Python client gives the same answers', () => {
  const scripts = Array.from({ length: sized({ quick: 200, full: 5000 }) }, (_, seed) => generate(seed))
  const logs = [
    ...CASES.map(([, steps]) => play(steps)),
    ...scripts.flatMap((script, seed) => simulate(script, seed).logs),
  ].map(({ events }) => events)
  const envs: Env[] = [
    ...CASES.flatMap(([, steps]) => steps.map(({ env = {} }) => env)),
    { SLURM_JOB_ID: '7', SLURM_STEP_ID: '1', SLURM_PROCID: '1', SLURM_STEP_NUM_TASKS: '4' },
    { RANK: '0', WORLD_SIZE: '2', MASTER_ADDR: 'localhost', MASTER_PORT: '1', RANKZERO_SECRET_FILE: 's' },
    { JAX_PROCESS_ID: '1', JAX_NUM_PROCESSES: '2', JAX_COORDINATOR_ADDRESS: 'pod:1' },
  ]
  expect(JSON.parse(python(PYTHON, JSON.stringify([logs, envs])))).toEqual([
    logs.map((events) => [...place(events).values()].map((one) => Object.values(one))),
    envs.map((env) => startOf(env, FACTS, identify(env, FACTS), true)),
  ])
})
