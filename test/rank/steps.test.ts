import { expect, it } from 'vitest'
import { needsDecision } from '../../lib/logger/selection/decision.ts'
import { identify, startOf, stepOf, unexplainedConflicts } from '../../lib/rank/index.ts'
import { byHand, byMpirun, byTorchrun, FACTS, HOME, JobLog } from './job-log.ts'
import { faultsOf, generate } from './scripts.ts'
import { nodesOfSteps, simulate } from './simulate.ts'

const task = (rank: number, tasks: number, nodes: number, step = 3) => ({
  SLURM_JOB_ID: '7',
  SLURM_STEP_ID: `${step}`,
  SLURM_PROCID: `${rank}`,
  SLURM_LOCALID: '0',
  SLURM_NODEID: `${rank % nodes}`,
  SLURM_STEP_NUM_TASKS: `${tasks}`,
  SLURM_STEP_NUM_NODES: `${nodes}`,
  SLURM_STEP_TASKS_PER_NODE: `${tasks / nodes}(x${nodes})`,
})

it('keeps trainings whole and apart, whichever nodes their steps get', () => {
  const scripts = Array.from({ length: 600 }, (_, seed) => generate(seed)).filter(
    ({ nodes, parent, lines }) => nodes === 1 && !parent && lines.every(({ role }) => !role),
  )
  expect(scripts.length).toBeGreaterThan(200)
  for (const [seed, script] of scripts.entries()) {
    const { runs } = simulate(script, seed, (line, rank) => ((seed >> line) + rank) % 2)
    expect(faultsOf(script, runs), `${seed}: ${JSON.stringify(script)}`).toEqual([])
  }
})

it.each([
  ['continues its run, if only the other node has failed', [0, 1], true],
  ['starts a new run, if no supervisor has kept its run open', [1], false],
])('the retry of a later step %s', (_, nodes, isContinued) => {
  const logs = nodesOfSteps((node) => node === 0)
  const [first, failed, retry] = ['pretrain', 'finetune', 'finetune'].map((name, step) => {
    const call = { code: { name }, step: `${step}`, args: step === 2 ? ['--resume'] : [] }
    const ranks = nodes.map((node, n) =>
      logs[node]!.init({ ...call, env: task(n, nodes.length, nodes.length, step) }),
    )
    for (const [n, node] of nodes.entries()) logs[node]!.exit(ranks[n]!, Number(step === 1 && node === 1))
    return [...new Set(ranks.map(({ base }) => base))].join()
  })
  expect([first, failed!.length, failed === HOME, retry === failed]).toEqual([HOME, 32, false, isContinued])
})

it.each([
  ['0 0', [false, false]],
  ['1 0 0', [true, true]],
  ['0 1 0', [false, false]],
  ['0 0 1', [false, false]],
])('the ranks of step 0 on a node all wait for a decision, or none does: steps %s', (order, waits) => {
  const log = new JobLog()
  const ranks = order.split(' ').map((step, n) => {
    const env = { ...task(n, 4, 2, Number(step)), SLURM_JOB_NUM_NODES: '2' }
    return { env, step, ...log.init({ env, step }, false) }
  })
  const claims = log.events.filter((event) => 'home' in event)
  const answers = ranks.flatMap(({ env, step, launchId }, n) =>
    step === '0' ? needsDecision(env, claims[n]!, launchId, log.events) : [],
  )
  expect(answers).toEqual(waits)
})

it.each([
  ['srun', task(1, 2, 2), '3'],
  ['srun -N1', task(0, 1, 1), '3'],
  ['srun torchrun', { ...task(1, 2, 2), ...byTorchrun(byHand(2, 4, 0, 2), 0) }, '3'],
  ['one srun for each node of a torchrun', { ...task(0, 1, 1), ...byTorchrun(byHand(2, 4, 0, 2), 0) }, ''],
  ["mpirun's step for the other nodes", { ...task(0, 2, 2), ...byMpirun(2, 6, 0, 2) }, ''],
  ['the step of the supervisor itself', { ...task(0, 1, 1), RANKZERO_UNDECLARED: '3' }, ''],
])('finds the step that has a whole launch: %s', (_, own, step) => {
  const env = { RANKZERO_STEPS: '/steps', RANKZERO_UNDECLARED: 'none', ...own }
  const identity = identify(env, FACTS)
  expect(stepOf(env, identity, startOf(env, FACTS, identity, false))).toBe(step)
})

it.each([
  ['one task per node', task(0, 2, 2), byHand(0, 4, 0, 2), 0],
  ['one task per node, in another order', task(1, 2, 2), byHand(0, 2, 0, 1), 0],
  ['nodes of different sizes', task(0, 2, 2), { ...byHand(0, 3, 0, 2), GROUP_WORLD_SIZE: '2' }, 0],
  ['one node', task(0, 1, 1), byHand(0, 4), 0],
  ['one task per GPU', task(1, 4, 2), byHand(0, 4, 0, 2), 1],
])('warns about the rank under srun torchrun only if it is doubtful: %s', (_, outer, inner, warnings) => {
  const env = { ...outer, ...byTorchrun(inner, 0) }
  expect(unexplainedConflicts(env, identify(env, FACTS))).toHaveLength(warnings)
})
