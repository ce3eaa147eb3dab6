/** Real horovodrun, Gloo and a discovery script, on three hosts. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'vitest'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { TwoNodes } from './two-nodes.ts'

/** On a busy machine, a new worker takes longer to import PyTorch than the 30 s that Gloo waits for it. */
const HOROVODRUN =
  'horovodrun -np 1 --min-np 1 --max-np 4 --network-interface eth0 --gloo-timeout-seconds 180'

/** The losses of each step's last execution. */
function survivingLosses(root: string): number[][] {
  const lines = readFileSync(join(root, 'trained'), 'utf8').trim().split('\n')
  const trained = lines.map((line) => JSON.parse(line) as { step: number; resets: number; loss: number })
  return [...Map.groupBy(trained, ({ step }) => step).values()].map((all) =>
    all.filter(({ resets }) => resets === all.at(-1)?.resets).map(({ loss }) => loss),
  )
}

it.concurrent.for([
  ['steps', 0, 'finished'],
  ['stepless key', 0, 'finished'],
  ['stepless plain', 0, 'finished'],
  ['wandb fails', 1, 'failed'],
] as const)('an elastic job is one run: %s', async ([options, code, status], context) => {
  const [nodes, { expect }] = [await TwoNodes.make(context), context]
  nodes.write('hosts', 'h1:1')
  const discover = nodes.write('discover.sh', `#!/bin/sh\ncat ${nodes.place.root}/hosts`)
  const script = `python ${import.meta.dirname}/elastic_job.py ${options}`
  const ended = await nodes.on(
    0,
    `rankzero run -- ${HOROVODRUN} --host-discovery-script ${discover} ${script}`,
  ).ended
  expect(ended.code, ended.stderr).toBe(code)

  const losses = survivingLosses(nodes.place.root)
  expect(losses.map(({ length }) => length).join('')).toBe('22223333222222223333333322222222')
  const rows = await nodes.read<Record<string, number>>('export --metric loss')
  expect(rows.map(({ sum, count, expected }) => [sum, count, expected])).toEqual(
    losses.map((all) => [all.reduce((sum, loss) => sum + loss), all.length, all.length]),
  )
  if (options !== 'stepless key') expect(rows.map(({ step }) => step)).toEqual([...losses.keys()])
  const [shown] = await nodes.read<RunStatus>('status --json')
  expect(shown?.failed[0]).toMatchObject({ rank: 0, host: 'h1', recovered: code === 0 })
  if (options === 'steps') expect(shown?.findings?.[0]?.message).toMatch(/SIGKILL at step 1[01]\b/)
  await nodes.expectRuns({ status, pending: 0 })
})
