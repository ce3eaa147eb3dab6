/** A node of another release is refused with a warning, and `sync` delivers its data after an upgrade. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'vitest'
import { PROTOCOL_VERSION } from '../../lib/wire/index.ts'
import { SITE } from '../packages/wheel.ts'
import { BY_HAND, training, TwoNodes } from './two-nodes.ts'

const AGENT = readdirSync(SITE, { recursive: true, encoding: 'utf8' })
  .map((path) => join(SITE, path))
  .find((path) => path.endsWith('/cli/agent/index.js'))!
const WARNING = 'this job mixes releases of rankzero'

it('a node of another release is refused, and keeps its data for sync', async (context) => {
  const { expect } = context
  const nodes = await TwoNodes.make(context)
  const version = new RegExp(`(?<=bytes\\[0\\] = |if \\(version !== )${PROTOCOL_VERSION}\\b`, 'g')
  const other = nodes.write('agent.js', readFileSync(AGENT, 'utf8').replace(version, '200'))
  await nodes.ok(nodes.on(1, `mount --bind ${other} ${AGENT}`))

  const run = 'rankzero run --nodes 2 --node-rank $NODE --head h0 --key k'
  const jobs = nodes.onBoth(`${BY_HAND} ${run} -- python job.py model --pause refused`)
  for (const job of jobs) await expect.poll(() => job.stderr()).toContain(WARNING)
  nodes.write('refused', '')
  await nodes.ok(...jobs)
  await expect.poll(() => [0, 1].flatMap((node) => nodes.net.pids(node, ' --dir '))).toEqual([])
  expect(await nodes.runs()).toMatchObject([{ ...training('model', { ranks: [0] }), status: 'partial' }])

  await nodes.ok(nodes.on(1, `umount ${AGENT} && rankzero sync --all`))
  await nodes.expectRuns(training('model'))
})
