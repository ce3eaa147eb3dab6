import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { partOf, type Part } from '../../lib/launch/selection/core-part.ts'
import { shellCommands, UNKNOWN } from '../../lib/launch/core-shell.ts'
import { headCandidates, identify, type Env, type Facts } from '../../lib/rank/index.ts'

const facts: Facts = { pid: 1, procStart: 7, bootId: 'boot', uid: 1000, ancestors: [] }
const bash = (script: string): string[] => ['bash', '-c', script]
const commands = (script: string, env: Env = {}): string[][] =>
  shellCommands(bash(script), env, (words) => words.length > 0).map(({ words }) => words)
const part = (command: string[], env: Env, supervised = false, of = facts): Part =>
  partOf({ env, facts: of, identity: identify(env, of), command, nproc: null, supervised })

describe('the commands of a shell script', () => {
  test.each<[string, string[][]]>([
    ['a 1; b && c | d\ne', [['a', '1'], ['b'], ['c'], ['d'], ['e']]],
    [`a 'x; $N' "y $N" z\\ z ""`, [['a', 'x; $N', 'y 2', 'z z', '']]],
    ['a \\\n  --n=${N} # b\nc#d', [['a', '--n=2'], ['c#d']]],
    ['export O="-x $N"; P=$O; exec a $P "$P"', [['a', '-x', '2', '-x 2']]],
    ['a ${M:-7} ${N:-7} "\\$N"', [['a', '7', '2', '$N']]],
    ['a $M $(b; c) `d` ${N%x}', [['a', UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN]]],
    ["read S << EOM\nit's\ntorchrun x\nEOM\nb", [['read', 'S'], ['b']]],
  ])('%j', (script, expected) => {
    expect(commands(script, { N: '2' })).toEqual(expected)
  })

  test('only the script of a shell is read', () => {
    expect(shellCommands(['/bin/bash', '-e', '-lc', '--', 'a'], {}, () => true)).toHaveLength(1)
    expect(shellCommands(['python', '-c', 'a'], {}, () => true)).toEqual([])
  })

  test('any text is split without an error, and doubling a variable does not grow it for ever', async () => {
    const unit = fc.constantFrom(...'\'"\\$(){}<#`;=\n aN')
    await fc.assert(fc.property(fc.string({ unit }), (script) => Array.isArray(commands(script))))
    expect(commands(`N=x;${'N=$N$N;'.repeat(100)}a $N`)[0]![1]!.length).toBeLessThan(10_000)
  })
})

describe('torchrun behind a shell or script', () => {
  const trainer = (node: number): Env => ({
    PET_NNODES: '2',
    PET_NPROC_PER_NODE: 'auto',
    PET_NODE_RANK: `${node}`,
    PET_MASTER_ADDR: 'job-node-0-0.job',
    PET_MASTER_PORT: '29500',
  })
  const pytorchJob = (node: number): Env => ({
    ...trainer(node),
    RANK: `${node}`,
    WORLD_SIZE: '2',
    MASTER_ADDR: 'job-node-0-0.job',
    MASTER_PORT: '29500',
  })
  const direct = (node: number): Part => part(['torchrun', 'x.py'], trainer(node))

  test.each([0, 1])('has the part of a direct call on node %i', (node) => {
    expect(direct(node)).toMatchObject({ kind: 'join', supervisors: 2 })
    const scripts = [bash('pip install x; torchrun x.py'), bash('torchrun a.py && torchrun b.py')]
    for (const command of [...scripts, ['./train.sh'], ['accelerate', 'launch', 'x.py']]) {
      expect(part(command, trainer(node))).toEqual(direct(node))
    }
    for (const command of scripts) expect(part(command, pytorchJob(node))).toEqual(direct(node))
    const flags = '--nnodes 2 --node-rank $JOB_COMPLETION_INDEX --master-addr "$HEAD"'
    const jobSet = { JOB_COMPLETION_INDEX: `${node}`, JOB: 'job' }
    expect(part(bash(`HEAD=$JOB-node-0-0.$JOB\ntorchrun ${flags} x.py`), jobSet)).toEqual(direct(node))
  })

  test('falls back to the PET variables if only the shell knows the rendezvous', () => {
    expect(part(bash('torchrun --master-addr $(head) x.py'), trainer(1))).toEqual(direct(1))
    expect(part(bash('torchrun --nnodes $(count) x.py'), trainer(1))).toEqual(direct(1))
  })

  test.each<[string, string[], Env, boolean?]>([
    ['one node', bash('torchrun x.py'), { ...trainer(0), PET_NNODES: '1' }],
    ['--standalone', bash('torchrun --standalone x.py'), trainer(1)],
    ['no address', ['./train.sh'], { PET_NNODES: '2' }],
    ['an unknown address', bash('torchrun --nnodes 2 --master-addr $(head) x.py'), {}],
    ['two nodes on one host', bash('torchrun --nnodes 2 x.py & torchrun --nnodes 2 x.py'), {}],
    ['variables inherited from a supervised job', ['./evaluate.sh'], trainer(1), true],
  ])('starts its own run with %s', (_, command, env, supervised) => {
    expect(part(command, env, supervised)).toEqual({ kind: 'new', wide: false })
  })
})

describe('pods with only the variables of JAX', () => {
  const pod = (id: number, address = 'job-node-0-0.job:29500'): Env => ({
    JAX_PROCESS_ID: `${id}`,
    JAX_NUM_PROCESSES: '2',
    JAX_COORDINATOR_ADDRESS: address,
  })
  const train = ['python', 'x.py']

  test('are the ranks of one run, whose head node is the coordinator', () => {
    const me = identify(pod(1), facts)
    expect(me).toMatchObject({ source: 'jax-env', rank: 1, worldSize: 2, localRank: 0, localWorldSize: null })
    expect(headCandidates(pod(1), me)).toEqual({ candidates: ['job-node-0-0.job'] })
    const head = part(train, pod(0))
    expect(head).toMatchObject({ kind: 'join', head: 'here', wide: true, supervisors: 2 })
    expect(part(train, pod(1), false, { ...facts, bootId: 'other' })).toEqual({
      ...head,
      head: 'away',
      isNodeZero: undefined,
    })
    expect(part(train, pod(0, 'other-node-0-0.other:29500'))).not.toEqual(head)
  })

  test.each(['localhost:1234', '[::1]:1234'])('share one node if the coordinator is %s', (address) => {
    expect(identify(pod(1, address), facts)).toMatchObject({ rank: 1, localRank: 1, localWorldSize: 2 })
  })

  test('need a coordinator', () => {
    expect(identify(pod(1, ''), facts)).toMatchObject({ source: 'single', rejected: [{ source: 'jax-env' }] })
  })
})
