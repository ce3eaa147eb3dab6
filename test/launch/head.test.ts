/** How `--head` reaches the agent and the command: "Finding the aggregator" in docs/reference/ranks.md. */
import { expect, it } from 'vitest'
import { listJournals, openReader, shmDir } from '../../lib/journal/index.ts'
import { childEnv } from '../../lib/launch/command.ts'
import { partOf } from '../../lib/launch/selection/core-part.ts'
import { EventLog } from '../../lib/launch/events.ts'
import { openAs } from '../../lib/launch/open.ts'
import { identify, type Env, type Facts } from '../../lib/rank/index.ts'
import { scratch } from '../journal/helpers.ts'

const TORCHRUN = 'torchrun --nnodes 2 --node-rank 1 --master-addr master x.py'
const TASK = { RANK: '1', WORLD_SIZE: '2', LOCAL_RANK: '0', MASTER_ADDR: 'master', MASTER_PORT: '29500' }
const FACTS: Facts = { pid: 100, procStart: 7, bootId: 'boot', uid: 1000, ancestors: [] }

/** What a supervisor on another node than the head tells its agent and its command. Connects to nothing. */
async function handedOn(line: string, given: Env) {
  const dir = scratch()
  const env = { ...given, RANKZERO_SHM_DIR: dir }
  const identity = identify(env, FACTS)
  const command = line.split(' ')
  const part = partOf({ env, facts: FACTS, identity, command, nproc: null, supervised: false })
  const place = { cli: [], dir, lockDirs: [dir], env }
  const opening = { resume: null, sessionArgs: [], key: null }
  const { run, meeting, head, guest } = (await openAs(part, place, opening, new AbortController().signal))!
  const common = { run, meeting, head, dir, cli: [] }
  const log = new EventLog({
    ...common,
    env,
    guest,
    job: meeting,
    nproc: null,
    overflowCap: 1 << 20,
    launch: null,
    supervisors: 2,
    sizes: identity,
  })
  log.end(0)
  const reader = openReader(listJournals(shmDir(env))[0]!)
  const { origin } = reader
  reader.close()
  const child = childEnv(env, {
    ...common,
    supervisor: '1:2:boot',
    passKeys: false,
    secrets: [],
    python: null,
    taker: null,
  })
  return { agent: origin.head, command: child['RANKZERO_HEAD'], candidates: origin.candidates }
}

it.each([
  ['head', 'head'],
  ['head:5000', 'head'],
])('passes on %s instead of MASTER_ADDR', async (head, host) => {
  const expected = { agent: host, command: head }
  expect(await handedOn(TORCHRUN, { RANKZERO_HEAD: head })).toMatchObject(expected)
  expect(await handedOn('python x.py', { ...TASK, RANKZERO_HEAD: head })).toMatchObject(expected)
})

it.each([undefined, '', ' '])("uses torchrun's master if RANKZERO_HEAD is %j", async (head) => {
  expect(await handedOn(TORCHRUN, { RANKZERO_HEAD: head })).toMatchObject({
    agent: 'master',
    command: 'master',
  })
})

it('leaves the search to the agent if no head is known', async () => {
  expect(await handedOn('python x.py', TASK)).toEqual({ candidates: ['master'] })
})
