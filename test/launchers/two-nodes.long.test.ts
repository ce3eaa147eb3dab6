/** One job on two nodes is one run, for every pair of the ways to start, name, key and store it. */
import { expect, it } from 'vitest'
import { STORAGES, training, TwoNodes } from './two-nodes.ts'

const STATIC = 'torchrun --nnodes 2 --node-rank $NODE --master-addr h0 --master-port 29500'
const MACHINES = '--num_machines 2 --machine_rank $NODE --main_process_ip h0 --main_process_port 29500'

const STARTS = [
  { start: 'static torchrun', command: STATIC },
  { start: 'c10d torchrun', command: 'torchrun --nnodes 2 --rdzv-backend c10d --rdzv-endpoint h0:29400' },
  { start: 'a shell script', command: 'bash train.sh', isOpaque: true },
  {
    start: 'accelerate',
    command: `accelerate launch --multi_gpu --num_processes 2 ${MACHINES}`,
    isOpaque: true,
  },
  { start: 'srun', command: 'srun python', isOnce: true },
  {
    start: 'mpirun',
    command: 'mpirun.openmpi -H h0,h1 -x RANKZERO_RUN -x PYTHONPATH python',
    isOnce: true,
  },
  {
    start: 'horovodrun',
    command: 'horovodrun --gloo -np 2 -H h0:1,h1:1 --network-interface eth0 python',
    isOnce: true,
  },
]
const NAMINGS = { flags: '--project p --name model', all: '', 'rank-0': '', take: '--take wandb' }
const KEYS = ['no key', 'a new key', 'a resume']

const JOBS = STARTS.flatMap((start, i) =>
  Object.entries(NAMINGS).map(([naming, flags], j) => ({
    ...start,
    naming,
    flags,
    key: KEYS[(i + j) % 3]!,
    storage: STORAGES[(i + 2 * j + 1) % 3]!,
    last: (i + j + 1) % 2,
  })),
)

it('covers every pair of choices', () => {
  const sizes = { start: 7, naming: 4, key: 3, storage: 3, last: 2 }
  const choices = Object.keys(sizes) as (keyof typeof sizes)[]
  for (const [i, a] of choices.entries()) {
    for (const b of choices.slice(i + 1)) {
      expect(new Set(JOBS.map((job) => `${job[a]} ${job[b]}`)).size, `${a}, ${b}`).toBe(sizes[a] * sizes[b])
    }
  }
})

for (const { start, command, isOpaque, isOnce, naming, flags, key, storage, last } of JOBS) {
  it(`${start}, named by ${naming}, with ${key}, on ${storage}, node ${last} last`, async (context) => {
    const nodes = await TwoNodes.make(context, storage)
    nodes.write('train.sh', `${STATIC} "$@"`)
    const declared = isOpaque ? '--nodes 2 --node-rank $NODE --head h0' : ''
    const run = `rankzero run ${flags} ${key === 'no key' ? '' : `--key k --resume allow ${declared}`}`
    const firsts = key === 'a resume' ? [0, 4] : [0]
    for (const first of firsts) {
      const line = `${run} -- ${command} job.py model --naming ${naming} --late ${last} --first ${first}`
      if (isOnce) await nodes.ok(start === 'srun' ? await nodes.inSlurm(line) : nodes.on(0, line))
      else {
        const early = nodes.on(1 - last, line)
        await expect.poll(() => nodes.net.pids(1 - last, 'job.py').length).toBeGreaterThan(1)
        await nodes.ok(early, nodes.on(last, line))
      }
    }
    await nodes.expectRuns(training('model', { steps: 4 * firsts.length }))
  })
}
