/** Jobs that continue a run by its key or after a Slurm requeue, and jobs that join one with a role. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { elect, headLockName } from '../../lib/lock/election.ts'
import { meetingOfRun } from '../../lib/rank/index.ts'
import type { RunSummary } from '../../lib/reader/run-summary.ts'
import { Place, until, type Ended } from './harness.ts'

let place: Place
beforeEach(() => {
  place = new Place({ PYTHONPATH: resolve(import.meta.dirname, '../../lib/python') })
  place.env['RANKZERO_CLI'] = JSON.stringify([process.execPath, place.cli])
  writeFileSync(join(place.root, 'train.py'), SCRIPT)
})
afterEach(() => place.dispose())

const SCRIPT = `import json, os, time, rankzero
run = rankzero.init(**json.loads(os.environ.get("INIT", "{}")))
os.write(1, b"%r %r\\n" % (run.resumed, run.last_step))
metric = os.environ.get("METRIC", "loss")
run.log({metric: 1})
run.log({metric: 2})
while "UNTIL" in os.environ and not os.path.exists(os.environ["UNTIL"]):
    time.sleep(0.05)
if "UNTIL" in os.environ:
    run.log({metric: 3})
`
const TRAIN = ['/usr/bin/env', 'python3', 'train.py']
const KEYED = ['run', '--key', 'k', '--resume', 'allow']
const INIT = { INIT: '{"key": "k", "resume": "allow"}' }

async function printed(job: Promise<Ended>): Promise<string> {
  const { code, stdout, stderr } = await job
  expect(code, stderr).toBe(0)
  return stdout.trim()
}
const steps = (metric: string): number[] =>
  place
    .rows('k')
    .filter((row) => row.metric === metric)
    .map(({ step }) => step)
const live = (count: number): Promise<boolean> =>
  until(
    `${count} live ranks`,
    60_000,
    () =>
      place.picture()?.members.filter(({ state, lastStep }) => state === 'live' && lastStep).length === count,
  )

it('continues one run by key, from flags and from init(), with and without a supervisor', async () => {
  expect(await printed(place.run([...KEYED, '--', ...TRAIN]))).toBe('False None')
  expect(await printed(place.run(TRAIN, INIT))).toBe('True 1')
  expect(await printed(place.run(['run', '--', ...TRAIN], INIT))).toBe('True 3')
  const two = [...KEYED, '--nproc', '2', '--console', 'raw', '--', ...TRAIN]
  expect(await printed(place.run(two))).toBe('True 5\nTrue 5')
  expect(place.runs()).toHaveLength(1)
  expect(steps('loss')).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
  expect((await place.run(['run', '--key', 'k', '--resume', 'never', '--', 'true'])).code).toBe(75)
  expect((await place.run(['run', '--key', 'other', '--resume', 'must', '--', 'true'])).code).toBe(3)
  expect((await place.run(['run', '--resume', 'allow', '--', 'true'])).code).toBe(2)
}, 120_000)

const inProject = (project: string | null, more = {}): NodeJS.ProcessEnv => ({
  INIT: JSON.stringify({ project }),
  ...more,
})
const byProject = (): Record<string, unknown> =>
  Object.fromEntries(
    place.runs().map((run) => {
      const { project, key, name, status } = place.picture(run)!
      return [project, { key, name, status, rows: place.rows(run).length }]
    }),
  )

it.each([
  ['digits', 'speech'],
  [null, 'speech'],
  ['digits', null],
])(
  'keeps a key within the project that only the script names (%s, then %s)',
  async (one, other) => {
    const job = (project: string | null, then = 'true'): Promise<Ended> =>
      place.run(
        [...KEYED, '--name', 'n', '--', 'sh', '-c', `${TRAIN.join(' ')}; ${then}`],
        inProject(project),
      )
    expect((await job(one, 'exit 1')).stdout).toBe('False None\n')
    const { run, endedAt } = place.picture()!
    const second = await job(other)
    expect([second.stdout, second.stderr]).toEqual([
      'False None\n',
      expect.stringContaining('is not continued'),
    ])
    expect(place.picture(run)).toMatchObject({ status: 'failed', endedAt })
    expect([await printed(job(one)), await printed(job(other))]).toEqual(['True 1', 'True 1'])
    const whole = { key: 'k', name: 'n', status: 'finished', rows: 4 }
    expect(byProject()).toEqual({ [one ?? 'default']: whole, [other ?? 'default']: whole })
    expect(place.runs()).toHaveLength(2)
  },
  120_000,
)

it("never sends another project's run to the backend of a job with the same key", async () => {
  const job = (project: string, ...flags: string[]): Promise<string> =>
    printed(place.run([...KEYED, ...flags, '--', ...TRAIN], inProject(project)))
  const backendsOf = (run: string): string[] => place.picture(run)!.backends.map(({ name }) => name)
  await job('digits')
  const { run } = place.picture()!
  expect(await job('speech', '--backend', 'jsonl')).toBe('False None')
  expect(place.runs().map(backendsOf)).toEqual([['local'], ['local', 'jsonl']])
  expect(existsSync(join(place.dir, run, 'rows.jsonl'))).toBe(false)
}, 120_000)

it('adds a backend to the run that its script resumes', async () => {
  await printed(place.run([...KEYED, '--', ...TRAIN], inProject('digits')))
  const job = place.run([...KEYED, '--backend', 'jsonl', '--', ...TRAIN], inProject('digits'))
  expect(await printed(job)).toBe('True 1')
  expect(place.runs()).toHaveLength(1)
  expect(place.picture()!.backends).toMatchObject([{ name: 'local' }, { name: 'jsonl', pending: 0 }])
}, 120_000)

it('shares its key with a live job only in another project', { timeout: 120_000 }, async () => {
  const live1 = place.run([...KEYED, '--', ...TRAIN], inProject('digits', { UNTIL: 'done' }))
  await live(1)
  expect((await place.run([...KEYED, '--', ...TRAIN], inProject('digits'))).code).toBe(75)
  expect(await printed(place.run([...KEYED, '--', ...TRAIN, 'b'], inProject('speech')))).toBe('False None')
  // A job that fails before init() must not become the newest run of the key.
  expect((await place.run([...KEYED, '--', 'false'], { RANKZERO_KEY: 'k' })).code).toBe(1)
  expect(place.picture()!.key).not.toBe('k')
  writeFileSync(join(place.root, 'done'), '')
  await printed(live1)
  expect(byProject()).toMatchObject({ digits: { key: 'k', rows: 3 }, speech: { key: 'k', rows: 2 } })
})

it('does not count the time between two jobs as duration', async () => {
  await printed(place.run([...KEYED, '--', ...TRAIN]))
  await sleep(1000)
  await printed(place.run([...KEYED, '--', ...TRAIN]))
  const { startedAt, endedAt, durationMs } = place.json<RunSummary>(['runs', '--json'])
  expect(durationMs).toBeGreaterThan(0)
  expect(durationMs).toBeLessThanOrEqual(endedAt! - startedAt! - 1000)
}, 120_000)

it('continues each line of a requeued batch script in its own run', async () => {
  const line = (argv: string[], restarts: number): Promise<string> =>
    printed(place.run(argv, { SLURM_JOB_ID: '7', SLURM_RESTART_COUNT: `${restarts}` }))
  const [first, second] = [
    ['run', '--', ...TRAIN, 'a'],
    ['run', '--', ...TRAIN, 'b'],
  ]
  await line(first, 0)
  await line(second, 0)
  expect(await line(second, 1)).toBe('True 1')
  expect(place.runs().map((run) => place.rows(run).length)).toEqual([2, 4])
}, 120_000)

it('lets an evaluation job outlive the training, which is then resumed while it holds the run', async () => {
  const stop = (name: string): void => writeFileSync(join(place.root, name), '')
  const training = place.run([...KEYED, '--', ...TRAIN], { UNTIL: 'trained' })
  await live(1)
  const evaluation = place.run([...KEYED, '--role', 'eval', '--', ...TRAIN], { UNTIL: 'done', METRIC: 'acc' })
  await live(2)
  expect((await place.run([...KEYED, '--', ...TRAIN])).code).toBe(75)
  stop('trained')
  expect((await training).stderr).toContain('another job is still logging')
  // The batch system ends the training's daemons with its job.
  process.kill(await place.one('aggregator'), 'SIGKILL')
  await until('the takeover', 60_000, () => place.picture()?.term === 2)
  expect(await printed(place.run(TRAIN, INIT))).toBe('True 2')
  stop('done')
  expect(await printed(evaluation)).toBe('True None')
  expect(place.runs()).toHaveLength(1)
  expect([steps('loss'), steps('acc')]).toEqual([
    [0, 1, 2, 3, 4],
    [0, 1, 2],
  ])
  expect(place.picture()).toMatchObject({ state: 'ended', status: 'finished', ranks: 1 })
}, 120_000)

it('keeps the status and world size of an ended run when an evaluation job fails', async () => {
  await printed(place.run([...KEYED, '--nproc', '2', '--', ...TRAIN]))
  const failing = ['sh', '-c', 'python3 train.py; exit 1']
  expect((await place.run([...KEYED, '--role', 'eval', '--', ...failing], { METRIC: 'acc' })).code).toBe(1)
  expect(steps('acc')).toEqual([0, 1])
  expect(place.picture()).toMatchObject({ state: 'ended', status: 'finished', ranks: 2 })
}, 120_000)

it('runs two jobs that start at the same moment one after the other', async () => {
  const job = (): Promise<string> => printed(place.run([...KEYED, '--on-collision', 'wait', '--', ...TRAIN]))
  expect((await Promise.all([job(), job()])).sort()).toEqual(['False None', 'True 1'])
  expect(place.runs()).toHaveLength(1)
  expect(steps('loss')).toEqual([0, 1, 2, 3])
}, 120_000)

it('waits for its own data when the previous aggregator is still exiting', async () => {
  await printed(place.run([...KEYED, '--', ...TRAIN]))
  // An exiting aggregator gives up the run first, and its election last.
  const name = headLockName(meetingOfRun(place.runs()[0]!, process.getuid!()))
  const election = await until('the election', 60_000, () => elect(place.locks, name))
  const second = place.run([...KEYED, '--', 'sh', '-c', 'python3 train.py; touch trained'])
  await until('the training', 60_000, () => existsSync(join(place.root, 'trained')))
  expect(await Promise.race([second, sleep(1000, 'waiting')])).toBe('waiting')
  election.release()
  expect(await printed(second)).toBe('True 1')
  expect(steps('loss')).toEqual([0, 1, 2, 3])
}, 120_000)

it('delivers the journal of a killed job before it takes the last step', async () => {
  const killed = place.start([...KEYED, '--', ...TRAIN], { UNTIL: 'go' })
  await live(1)
  const { processes, members } = place.picture()!
  for (const { pid } of processes) process.kill(pid, 'SIGSTOP')
  writeFileSync(join(place.root, 'go'), '')
  // Its stopped supervisor cannot reap it.
  await until('the exit', 60_000, () =>
    readFileSync(`/proc/${members[0]!.pid}/stat`, 'utf8').includes(') Z '),
  )
  for (const { pid } of processes) process.kill(pid, 'SIGKILL')
  await killed.ended
  expect(await printed(place.run([...KEYED, '--', ...TRAIN]))).toBe('True 2')
  expect(steps('loss')).toEqual([0, 1, 2, 3, 4])
}, 120_000)

it('continues the steps when torchrun restarts the ranks', async () => {
  const attempts = 'python3 train.py; TORCHELASTIC_RESTART_COUNT=1 python3 train.py'
  expect(
    await printed(place.run(['run', '--', 'sh', '-c', attempts], { TORCHELASTIC_MAX_RESTARTS: '1' })),
  ).toBe('False None\nTrue 1')
  expect(place.rows().map(({ step }) => step)).toEqual([0, 1, 2, 3])
}, 120_000)

it('keeps the console output of each role apart, also when the script chooses the run', async () => {
  const launch = ['--nproc', '1', '--', ...TRAIN]
  await printed(place.run([...KEYED, ...launch]))
  await printed(place.run([...KEYED, '--role', 'eval', ...launch]))
  await printed(place.run(['run', ...launch], INIT))
  expect(place.runs()).toHaveLength(1)
  const log = (name: string): string =>
    readFileSync(join(place.dir, place.runs()[0]!, 'console', name), 'utf8')
  expect(log('rank-0.log')).toMatch(/^False None\nrankzero: resuming run .*\nTrue 1\n$/)
  expect(log('role-eval/rank-0.log')).toBe('True None\n')
  expect(await printed(place.run(['console', '--role', 'eval']))).toMatch(/^eval.*: True None$/)
}, 120_000)
