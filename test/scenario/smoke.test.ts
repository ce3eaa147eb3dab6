/** One short real job for each main path, so that `npm test` notices when the parts stop fitting. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { RunsAnswer } from '../../lib/ui/types.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { kill, Place, TRAINER, until } from './harness.ts'
import { valueOf } from './value.js'

const WAIT_MS = 45_000
const NODE_JOB = ['run', '--nproc', '2', '--', process.execPath, TRAINER]

let place: Place
beforeEach(() => {
  place = new Place({ T_METRICS: '1' })
})
afterEach(() => place.dispose())

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

async function succeeds(args: string[], env: NodeJS.ProcessEnv = {}): Promise<void> {
  const { code, stderr } = await place.run(args, env)
  expect(code, stderr).toBe(0)
}

it('merges the values of two Python ranks', async () => {
  const trainer = script(
    place,
    `import rankzero
run = rankzero.init(project="first")
for step in range(20):
    run.log({"loss": step + run.rank}, step=step, weight=1 + 2 * run.rank)
run.end()`,
  )
  await succeeds(['run', '--nproc', '2', '--', PYTHON, trainer], envOf(place))
  expect(place.rows('latest', '--metric', 'loss')).toMatchObject(
    upTo(20).map((step) => ({ step, mean: step + 0.75, min: step, max: step + 1, count: 2 })),
  )
  expect(place.picture()).toMatchObject({ status: 'finished', project: 'first', ranks: 2 })
})

it('stores every point of two Node ranks once', async () => {
  await succeeds(NODE_JOB, { T_STEPS: '20' })
  const points = place.points().sort((a, b) => a.rank - b.rank || a.step - b.step)
  expect(points).toMatchObject(
    [0, 1].flatMap((rank) => upTo(20).map((step) => ({ rank, step, value: valueOf(rank, step, 0) }))),
  )
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
})

it('resumes a run on fewer ranks, and replaces the steps after the checkpoint', async () => {
  const trainer = script(
    place,
    `import sys, rankzero
first, end, value = map(int, sys.argv[1:])
run = rankzero.init()
if first: run.resume(step=first)
for step in range(first, end):
    run.log({"loss": value}, step=step)
run.end()`,
  )
  const resume = ['run', '--key', 'k', '--resume', 'allow']
  await succeeds([...resume, '--nproc', '2', '--', PYTHON, trainer, '0', '8', '1'], envOf(place))
  await succeeds([...resume, '--nproc', '1', '--', PYTHON, trainer, '4', '6', '2'], envOf(place))
  expect(place.runs()).toHaveLength(1)
  expect(place.rows('latest', '--metric', 'loss').map(({ mean }) => mean)).toEqual([1, 1, 1, 1, 2, 2])
})

it('lists a run on the dashboard, only with the token', async () => {
  const server = place.start(['ui', '--port', '0'])
  await succeeds(NODE_JOB, { T_STEPS: '5' })
  const link = new URL(await until('the link', WAIT_MS, () => /open (http\S+)\s/.exec(server.stderr())?.[1]))
  const runs = new URL('/api/run-changes', link)
  expect((await fetch(runs)).status).toBe(403)
  const headers = { cookie: `rankzero-${link.port}=${link.searchParams.get('token')}` }
  expect(await (await fetch(new URL('/', link), { headers })).text()).toContain('<script')
  const answer = (await (await fetch(runs, { headers })).json()) as RunsAnswer
  expect(answer.runs).toMatchObject([{ run: place.runs()[0], status: 'finished' }])
})

it('keeps every logged point when the aggregator and then a rank are killed', async () => {
  const job = place.start(NODE_JOB, { ...place.endless, T_RATE: '200' })
  await until('stored points', WAIT_MS, () => (place.picture()?.metrics.length ?? 0) > 0)
  kill(place.picture()!.processes.find(({ role }) => role === 'aggregator')!.pid)
  const before = [0, 1].map((rank) => place.steps(rank))
  await until('more steps', WAIT_MS, () => before.every((steps, rank) => place.steps(rank) > steps + 10))
  kill(place.picture()!.members[0]!.pid)
  await job.ended
  const points = place.points()
  for (const rank of [0, 1]) {
    const values = points.filter((point) => point.rank === rank).map(({ value }) => value)
    // A rank can die between log() and its own note of the step.
    expect(values.length - place.steps(rank)).toBeOneOf([0, 1])
    expect(values).toEqual(upTo(values.length).map((step) => valueOf(rank, step, 0)))
  }
  expect(place.picture()).toMatchObject({ status: 'failed', failed: [{ signal: 'SIGKILL' }] })
})
