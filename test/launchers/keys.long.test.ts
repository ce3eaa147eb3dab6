/** One key is one run on two nodes, wherever it is given and whichever node starts first. */
import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { HEAD_WAIT_MS } from '../../lib/logger/limits.ts'
import { BIN } from '../packages/wheel.ts'
import type { Started } from '../scenario/harness.ts'
import { BY_HAND, training, TwoNodes } from './two-nodes.ts'

const DECLARED = '--nodes 2 --node-rank $NODE --head h0'
const KEYS = {
  'a flag': { flags: '--project p --key k --resume allow' },
  'a variable': { variables: 'RANKZERO_PROJECT=p RANKZERO_KEY=k RANKZERO_RESUME=allow' },
  'init()': { options: '--key k' },
} as Record<string, { flags?: string; variables?: string; options?: string }>
const WRAPPERS = {
  'one wrapper': (flags: string) => `rankzero run ${flags} -- mpirun.openmpi -H h0,h1 -x PYTHONPATH python`,
  'a wrapper per node': (flags: string) => `rankzero run ${flags} ${DECLARED} -- env ${BY_HAND} python`,
  'undeclared nodes': () => `rankzero run -- bash -c '${BY_HAND} python "$@"' -`,
  'no wrapper': () => `env ${BY_HAND} ${join(BIN, 'python')}`,
}

/** The node that starts first in each of three jobs. */
const ORDERS = ['001', '011', '100', '110']

const CELLS = Object.entries(KEYS).flatMap(([key, { flags = '', variables = '', options = '' }]) =>
  Object.entries(WRAPPERS)
    // A flag needs a wrapper, and a wrapper that knows the key needs to know its nodes.
    .filter(([wrapper]) => wrapper !== 'no wrapper' || flags === '')
    .filter(([wrapper]) => wrapper !== 'undeclared nodes' || options !== '')
    .flatMap(([wrapper, start]) =>
      (['a shared directory', 'a bucket'] as const).flatMap((storage) =>
        ORDERS.map((order) => {
          const command = `${variables} ${start(flags)} job.py model ${options}`
          return { key, wrapper, storage, order, command }
        }),
      ),
    ),
)

const arrivals = (nodes: TwoNodes): number =>
  readdirSync(nodes.place.root).filter((name) => name.startsWith('arrived-')).length

/** Starts a node, and waits until its rank has returned from `init()` or looks for its run there. */
async function startEarly(nodes: TwoNodes, node: number, command: string): Promise<Started> {
  const before = arrivals(nodes)
  const job = nodes.on(node, command)
  const isWaiting = (): boolean =>
    node > 0 && ['--rank=1 ', '--find-head'].some((flag) => nodes.net.pids(node, flag).length > 0)
  await expect.poll(() => arrivals(nodes) > before || isWaiting()).toBe(true)
  return job
}

for (const { key, wrapper, storage, order, command } of CELLS) {
  it(`the key in ${key}, with ${wrapper}, in ${storage}, nodes ${order} first`, async (context) => {
    const nodes = await TwoNodes.make(context, storage)
    for (const [job, first] of [...order].map(Number).entries()) {
      const step = 4 * job
      const line = `${command} --first ${step}`
      const jobs =
        wrapper === 'one wrapper'
          ? [nodes.on(0, `${line} --late ${1 - first}`)]
          : [await startEarly(nodes, first, line), nodes.on(1 - first, line)]
      const printed = (await nodes.ok(...jobs)).map(({ stdout }) => stdout).join('')
      expect(printed.match(/(?<=resumed: )\w+/g)).toEqual(step === 0 ? ['False', 'False'] : ['True', 'True'])
    }
    await nodes.expectRuns(training('model', { steps: 12 }))
  })
}

it.for(['a shared directory', 'a bucket'] as const)(
  'init() stops waiting for a late head node, and still resumes in %s',
  async (storage, context) => {
    const nodes = await TwoNodes.make(context, storage)
    const command = `${WRAPPERS['a wrapper per node']('')} job.py model --key k`
    await nodes.ok(...nodes.onBoth(command))
    const early = nodes.on(1, `${command} --first 4`)
    await expect.poll(() => arrivals(nodes), { timeout: 2 * HEAD_WAIT_MS }).toBe(3)
    expect(early.stderr()).toContain('the head node has not answered within 30 s')
    await nodes.ok(early, nodes.on(0, `${command} --first 4`))
    await nodes.expectRuns(training('model', { steps: 8 }))
  },
)

it('a late rank does not resume the run that its own job has just created', async (context) => {
  const nodes = await TwoNodes.make(context, 'a bucket')
  const start = WRAPPERS['a wrapper per node']('--project p --key k --resume allow')
  const command = `${start} job.py model --key k --late 1 --after go`
  const early = nodes.on(1, command)
  await expect.poll(() => nodes.net.pids(1, 'job.py').length).toBeGreaterThan(1)
  const head = nodes.on(0, command)
  await expect.poll(() => nodes.read('runs --json', 2)).toHaveLength(1)
  nodes.write('go', '')
  expect((await nodes.ok(head, early)).map(({ stdout }) => stdout)).toEqual(Array(2).fill('resumed: False\n'))
  await nodes.expectRuns(training('model'))
})

it('a rank that joined before the key was known resumes in the next job', async (context) => {
  const nodes = await TwoNodes.make(context)
  // With a secret, a node that finds no run does not wait for the head node.
  const secret = nodes.write('secret', randomBytes(32).toString('base64'))
  const command = `RANKZERO_SECRET_FILE=${secret} ${WRAPPERS['a wrapper per node']('')} job.py model --key k`
  const first = `${command} --late 0 --after go`
  const early = nodes.on(1, first)
  await expect.poll(() => arrivals(nodes)).toBe(1)
  const head = nodes.on(0, first)
  await expect.poll(() => nodes.read('status --json')).toMatchObject([{ members: [{ rank: 1 }] }])
  nodes.write('go', '')
  await nodes.ok(early, head)
  const next = `${command} --first 4`
  const ended = await nodes.ok(await startEarly(nodes, 1, next), nodes.on(0, next))
  expect(ended.map(({ stdout }) => stdout)).toEqual(Array(2).fill('resumed: True\n'))
  await nodes.expectRuns(training('model', { steps: 8 }))
})

describe('sync', () => {
  /** An evaluation on node 1 cannot reach the training's aggregator, and leaves its points in the spool. */
  async function strandEvaluation(nodes: TwoNodes): Promise<void> {
    const job = 'rankzero run --project p --key k --resume allow'
    const trainer = nodes.on(0, `${job} -- python job.py model --pause go`)
    await expect.poll(() => arrivals(nodes)).toBe(1)
    nodes.net.cut(1, 'silent')
    nodes.write('score.py', 'import rankzero\nrankzero.init().log({"score": 7}, step=0)')
    await nodes.ok(nodes.on(1, `${job} --role eval --exit-timeout 1 -- python score.py`))
    for (const pid of nodes.net.pids(1, ' agent ')) process.kill(pid, 'SIGTERM')
    await expect.poll(() => nodes.net.pids(1, ' --dir ')).toEqual([])
    nodes.write('go', '')
    await nodes.ok(trainer)
    await expect.poll(() => nodes.net.pids(0, ' --dir ')).toEqual([])
  }

  it.for(['k', '--all'])('%s delivers what another job of the run has left', async (target, context) => {
    const nodes = await TwoNodes.make(context)
    await strandEvaluation(nodes)
    expect(await nodes.read(`sync ${target} --json`, 1)).toMatchObject([{ delivered: 1, pending: 0 }])
    expect(await nodes.read('export k --metric score')).toMatchObject([{ value: 7 }])
    await nodes.expectRuns(training('model', { ranks: [0] }))
  })

  it('names the data that it cannot deliver, and fails', async (context) => {
    const nodes = await TwoNodes.make(context)
    await strandEvaluation(nodes)
    const { stdout: meeting } = await nodes.on(1, 'ls disk/runs/.pending').ended
    const holder = `RANKZERO_MEETING=${meeting.trim()} ${join(BIN, 'python')} job.py other --pause never`
    nodes.on(1, `RANKZERO_CLI=/bin/false ${holder}`)
    await expect.poll(() => arrivals(nodes)).toBe(2)
    const { code, stdout } = await nodes.on(1, 'rankzero sync k').ended
    expect(stdout).toMatch(new RegExp(`1 pending.*remains in /.*/\\.pending/${meeting.trim()}`))
    expect(code).toBe(4)
  })
})
