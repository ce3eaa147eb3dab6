import { expect, it } from 'vitest'
import { Offer } from '../../lib/aggregator/selection/core-offer.ts'
import { identify, nodeClaimOf, type Env } from '../../lib/rank/index.ts'
import { byHand, byMpirun, byTorchrun, FACTS } from './job-log.ts'

function claimOf(own: Env, isMasterHere = false) {
  const env = { RANKZERO_UNDECLARED: 'none', RANKZERO_SUPERVISOR: '5:1:boot', ...own }
  const facts = { ...FACTS, bootId: 'boot', ancestors: [{ pid: 5, start: 1, name: 'node' }] }
  return nodeClaimOf(env, facts, identify(env, facts), () => isMasterHere)
}

const torchrun = (rank: number, port = 0, id = 'none') => byTorchrun(byHand(rank, 4, port, 2), 0, 0, id)
const bare = { RANK: '1', WORLD_SIZE: '2', MASTER_ADDR: 'node0', MASTER_PORT: '1' }

it.each([
  ['a rank beside rank 0', claimOf(torchrun(1)), true],
  ['a rank on another node', claimOf(torchrun(2)), false],
  ['a rank without a launcher, on the master', claimOf(bare, true), true],
  ['a rank without a launcher, elsewhere', claimOf(bare), false],
  ['a launch on one node', claimOf(byHand(1, 2)), undefined],
  ['declared nodes', claimOf({ ...torchrun(2), RANKZERO_UNDECLARED: undefined }), undefined],
  ['srun below the wrapper', claimOf({ ...torchrun(2), SLURM_STEP_ID: '0' }), undefined],
  ['Open MPI below the wrapper', claimOf({ ...torchrun(2), ...byMpirun(1, 2, 0, 1) }), true],
  ['MPICH below the wrapper', claimOf({ ...torchrun(2), PMI_RANK: '1' }), undefined],
  ['ssh below the wrapper', claimOf({ ...torchrun(2), RANKZERO_SUPERVISOR: '55:1:boot' }), undefined],
  ['the same PID on another host', claimOf({ ...torchrun(2), RANKZERO_SUPERVISOR: '5:1:other' }), undefined],
])('tells whether its node is the head: %s', (_, claim, isHead) => {
  expect(claim?.isHead).toBe(isHead)
})

it('gives the nodes of a launch one rendezvous ID, and other launches another', () => {
  const others = [torchrun(0, 1, 'a'), torchrun(0, 0, 'b'), { ...torchrun(0, 0, 'a'), MASTER_ADDR: 'node7' }]
  const [head, ...rest] = [torchrun(0, 0, 'a'), torchrun(3, 0, 'a'), ...others].map((env) => claimOf(env)!)
  expect(rest.map(({ rendezvous }) => rendezvous === head!.rendezvous)).toEqual([true, false, false, false])
})

const peer = { job: 'a', seat: 2, ranks: 2, startedAgo: 0, endedAgo: 0 }
const launch = () => Object.assign(new Offer(10_000, 10_000), { until: 20_000, missing: 2 })

it.each([
  ['a node that asks after the end', { startedAgo: 15_000, endedAgo: 5000 }, true],
  ['the next job on that port', { startedAgo: 4000 }, false],
  ['the previous job, which still looks for its head', { startedAgo: 24_000, endedAgo: 16_000 }, false],
])('admits only ranks that lived with its own: %s', (_, times, isAdmitted) => {
  expect(launch().admits('h1', { ...peer, ...times }, 25_000)).toBe(isAdmitted)
})

it('refuses the next job of a node that has finished before rank 0', () => {
  const offer = launch()
  expect(['a', 'a', 'b'].map((job) => offer.admits('h1', { ...peer, job }, 15_000))).toEqual([
    true,
    true,
    false,
  ])
})

it('keeps the run open briefly for a missing node, and until an admitted one has joined', () => {
  const offer = launch()
  expect([20_500, 25_000].map((now) => offer.awaitsPeers(now, new Set()))).toEqual([true, false])
  offer.admits('h1', peer, 19_000)
  expect([[], ['h1']].map((hosts) => offer.awaitsPeers(25_000, new Set(hosts)))).toEqual([true, false])
})
