/** One `rankzero run` around a script of several `srun` steps, with a real Slurm on two nodes. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { training, TwoNodes } from './two-nodes.ts'

const [BOTH, ALONE] = ['srun --overlap python job.py', { ranks: [0] }]
const on = (node: number) => `srun -N1 -w h${node} python job.py`
const RETRIED = `${BOTH} b --fails 1 || ${BOTH} b --fails 1 --resume`

it.for([
  ['only rank 0 names the stages', `${BOTH} a --naming rank-0; ${BOTH} b --naming rank-0 --late 0`, 'ab', ''],
  ['each node has a seed', `${on(0)} a & ${on(1)} b; wait`, 'ab', 'ab'],
  ['a stage has more nodes than the last', `${on(1)} a; ${BOTH} b --late 1`, 'ab', 'a'],
  ['two steps share their nodes', `${BOTH} a --late 0 & ${BOTH} b --late 1; wait`, 'ab', ''],
  ['the first step trains nothing', `srun true; ${BOTH} a`, 'a', ''],
  ['a command is repeated', `${BOTH} a; ${BOTH} a`, 'aa', ''],
  ['a later stage fails on one node, and is retried', `${BOTH} a; ${RETRIED}`, 'ab', ''],
] as const)('gives each training one run if %s', async ([, script, names, alone], context) => {
  const nodes = await TwoNodes.make(context)
  nodes.write('stages.sh', script)
  const [job] = await nodes.ok(await nodes.inSlurm('rankzero run -- bash stages.sh'))
  expect(job!.stderr).not.toMatch(/overwrite|cannot agree/)
  await nodes.expectRuns(...names.split('').map((name) => training(name, alone.includes(name) ? ALONE : {})))
})

it('keeps the first step whole if it reaches a node while a later step is being decided', async (context) => {
  const nodes = await TwoNodes.make(context)
  const held = nodes.write(
    'held',
    `#!/bin/sh
    case $2 in --step=*)
      cd ${nodes.place.root} && touch asked-$SLURM_STEP_ID
      until [ -e asked-0 -o -e arrived-a-0-1 ]; do sleep 0.05; done
    esac
    exec env -u RANKZERO_CLI rankzero "$@"`,
  )
  nodes.write(
    'stages.sh',
    `export RANKZERO_CLI=${held}
    ${BOTH} a --late 1 --after asked-1 &
    until [ -e arrived-a-0-0 ]; do sleep 0.05; done
    ${BOTH} b --late 0; wait`,
  )
  await nodes.ok(await nodes.inSlurm('rankzero run -- bash stages.sh'))
  await nodes.expectRuns(training('a'), training('b'))
})

it('decides for the Node client too', async (context) => {
  const nodes = await TwoNodes.make(context)
  nodes.write(
    'job.mjs',
    `import { init } from '${join(import.meta.dirname, '../../dist/index.js')}'
    const run = init({ project: 'p', name: process.argv[2] })
    for (const step of [0, 1, 2, 3]) run.log({ loss: 100 * run.rank + step }, { step })`,
  )
  nodes.write(
    'stages.sh',
    `srun -N1 -w h1 ${process.execPath} job.mjs a; srun -n4 ${process.execPath} job.mjs b`,
  )
  await nodes.ok(await nodes.inSlurm('rankzero run -- bash stages.sh'))
  await nodes.expectRuns(training('a', ALONE), training('b', { ranks: [0, 1, 2, 3] }))
})

it('advises one wrapper per srun without a shared directory', async (context) => {
  const nodes = await TwoNodes.make(context, 'separate disks')
  nodes.write('stages.sh', `${BOTH} a; ${BOTH} b`)
  const [job] = await nodes.ok(await nodes.inSlurm('rankzero run -- bash stages.sh'))
  expect(job!.stderr).toContain('in front of each srun')
  await nodes.expectRuns(training('a'), training('b'))
})

it('trains and warns if the decision never comes', async (context) => {
  const nodes = await TwoNodes.make(context)
  const hanging = nodes.write('hanging', '#!/bin/sh\n[ $1 = attach ] && exec sleep 600; exec rankzero "$@"')
  nodes.write('stages.sh', `${BOTH} a; RANKZERO_CLI=${hanging} ${BOTH} b`)
  const [job] = await nodes.ok(await nodes.inSlurm('rankzero run -- bash stages.sh'))
  expect(job!.stderr).toContain('did not respond')
  await nodes.expectRuns(training('a'), training('b'))
})

it('prints no warning about the rank under srun torchrun', async (context) => {
  const nodes = await TwoNodes.make(context)
  const torchrun = 'torchrun --nnodes 2 --nproc-per-node 2 --rdzv-backend c10d --rdzv-endpoint h0:29400'
  const [job] = await nodes.ok(await nodes.inSlurm(`rankzero run -- srun ${torchrun} job.py a`))
  expect(job!.stderr.match(/^rankzero: .*/gm)).toEqual([expect.stringMatching(/^rankzero: run /)])
  await nodes.expectRuns(training('a', { ranks: [0, 1, 2, 3] }))
})
